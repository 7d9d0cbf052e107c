"""Reject wildcards that the shell has not expanded. Taken literally, they would name a file that nobody claims."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.repo import git

_WILDCARDS = re.compile(r"(\*+|\?|\[[\w!^.-]+\]|\{[\w./*-]*,[\w./*,-]*\})")
# These are wildcards even if nothing matches. Brackets are common in real names, such as pages/[id].tsx.
_CERTAIN = re.compile(r"\*|\{[^{}]*,[^{}]*\}")


def refuse(verb: str, given: str, directory: str, options: Sequence[str] = (), prefix: str = "") -> None:
    """Raises: UsageError, if ``given``, an argument of ``verb``, is a pattern rather than the name of a file.

    The suggested commands have ``options``, and their paths begin with the directory ``prefix``.
    """
    if not _is_pattern(given, directory):
        return
    parts = _WILDCARDS.split(f"./{given}" if given.startswith("-") else given)
    parts[0] = os.path.join(prefix, parts[0])
    command = " ".join(["synapse-git", verb, *map(texts.shell, options)])
    unquoted = "".join(part if number % 2 else part and texts.shell(part) for number, part in enumerate(parts))
    above = texts.shell_path(os.path.dirname(parts[0]))
    raise UsageError(
        f"{repo_paths.show(given)} is a pattern, and {verb} takes files and directories. Nothing was {verb}ed. "
        f"Let the shell expand it, without quotes: {command} {unquoted}    "
        f"Or {verb} the directory: {command} {above}"
    )


def _is_pattern(given: str, directory: str) -> bool:
    if not (any(sign in given for sign in "*?[") or _CERTAIN.search(given)) or os.path.lexists(
        os.path.join(directory, given)
    ):
        return False
    import glob  # few arguments need it

    if not (_CERTAIN.search(given) or next(glob.iglob(given, root_dir=directory), None)):
        return False
    # It may be the real name of a file that was deleted. Git exits with 128 for a path outside of the worktree.
    return not git.output(directory, "--literal-pathspecs", "ls-files", "--", given, ok=(0, 128))
