"""Turn the paths that somebody has named into the paths that a claim must list to protect them.

A "claim" reserves paths for one holder. The commands and the hub (our background server) both use `claimable`, so a
claim over HTTP protects the same paths as a claim on the command line.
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
_CERTAIN_WILDCARD = re.compile(r"\*|\{[^{}]*,[^{}]*\}")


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
    file, line_range = match.groups()
    if os.path.isfile(os.path.join(directory, file)):
        raise UsageError(f"{verb} takes whole files, not lines. Repeat your command without {line_range}")


def is_pattern(given: str, directory: str) -> bool:
    """Return true if ``given`` has wildcards, and is not the name of an existing or tracked file.

    ``?`` and ``[...]`` count as wildcards only if the pattern matches a file or directory.
    """
    has_certain_wildcard = _CERTAIN_WILDCARD.search(given) is not None
    has_possible_wildcard = "?" in given or "[" in given
    if not has_certain_wildcard and not has_possible_wildcard:
        return False
    if os.path.lexists(os.path.join(directory, given)):
        return False
    if not has_certain_wildcard and not _matches_anything(given, directory):
        return False
    # It may be the real name of a file that was deleted.
    return not _is_tracked(given, directory)


def _matches_anything(pattern: str, directory: str) -> bool:
    return any(glob.iglob(pattern, root_dir=directory))


def _is_tracked(path: str, directory: str) -> bool:
    # Git exits with 128 for a path outside of the worktree.
    return bool(git.output(directory, "--literal-pathspecs", "ls-files", "--", path, ok=(0, 128)))
