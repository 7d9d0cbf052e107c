"""Turn the paths that somebody has named into the paths that a claim must list to protect them.

The commands and the hub both use `claimable`, so a claim over HTTP protects what the command's claim does.
"""

import os
import re
from collections.abc import Sequence
lazy import glob

from synapse_git.base import repo_paths
from synapse_git.base.errors import UsageError
from synapse_git.repo import git, links
from synapse_git.repo.checkout import Checkout

# `*` and `{a,b}` count as wildcards even if nothing matches. Brackets do not, because they are common in real names,
# such as pages/[id].tsx.
_CERTAIN = re.compile(r"\*|\{[^{}]*,[^{}]*\}")


def claimable(here: Checkout, verb: str, paths: Sequence[str], directory: str) -> list[str]:
    """Convert ``paths``, which are relative to ``directory``, into the form in which claims compare them.

    A symbolic link stands for itself and for its target. Patterns and ranges of lines are rejected: taken literally,
    they would name a file that nobody changes. ``verb`` is the command's name, for the error.

    Raises: UsageError, CheckoutError.
    """
    for given in paths:
        if is_pattern(given, directory):
            raise UsageError(f"{repo_paths.show(given)} is a pattern, and {verb} takes files and directories")
        _refuse_line_range(verb, given, directory)
    return [here.locate(given, directory) for given in paths] + links.targets(here, paths, directory)


def _refuse_line_range(verb: str, given: str, directory: str) -> None:
    """Reject ``FILE:10-20`` and the like, which would name a file that does not exist. Raises: UsageError."""
    match = re.fullmatch(r"(.+?)([:#]L?[0-9]+(?:[-:,]L?[0-9]*)*)", given)
    if not match or os.path.lexists(os.path.join(directory, given)):
        return
    if os.path.isfile(os.path.join(directory, match[1])):
        raise UsageError(f"{verb} takes whole files, not lines. Repeat your command without {match[2]}")


def is_pattern(given: str, directory: str) -> bool:
    """Return true if ``given`` has wildcards, and is not the name of an existing or tracked file.

    ``?`` and ``[...]`` count as wildcards only if the pattern matches a file or directory.
    """
    may_have_wildcards = any(sign in given for sign in "*?[") or _CERTAIN.search(given)
    if not may_have_wildcards or os.path.lexists(os.path.join(directory, given)):
        return False
    if not (_CERTAIN.search(given) or next(glob.iglob(given, root_dir=directory), None)):
        return False
    # It may be the real name of a file that was deleted. Git exits with 128 for a path outside of the worktree.
    return not git.output(directory, "--literal-pathspecs", "ls-files", "--", given, ok=(0, 128))
