"""Read refs and reflogs cheaply, whichever way the repository stores them.

The files backend is read directly, without starting a process. For reftable Git is asked, and its answer is cached
until the list of tables changes. There every function may raise `git.GitFailed` or `git.GitTimeout`.
"""

from __future__ import annotations

import os
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.layout import common_dir as common_dir
from synapse_git.repo import git

_MAX_LINE_BYTES = 8192
_MAX_FILE_BYTES = 1 << 30
_BRANCHES = "refs/heads/"
_TABLES = "reftable/tables.list"
# Plain files under both backends.
_ALWAYS_FILES = ("MERGE_HEAD", "FETCH_HEAD")
# A reflog has whole seconds, taken when the command started.
_REFLOG_PRECISION_S = 2.0

# By git dir: the newest entries of HEAD's reflog, and when they were written.
_last_moves: dict[str, tuple[list[LogEntry], float]] = {}


class LogEntry(NamedTuple):
    """One entry of a reflog. ``at``: Unix seconds."""

    commit: str
    at: int
    message: str


def uses_reftable(git_dir: str) -> bool:
    return os.path.isdir(git_dir + "/reftable")


def stamp(git_dir: str) -> tuple[object, ...]:
    """A value that changes whenever HEAD moves or switches branches, and may change otherwise. Starts no process."""
    shared = common_dir(git_dir)
    if uses_reftable(git_dir):
        return tuple(_content(f"{directory}/{_TABLES}") for directory in sorted({git_dir, shared}))
    current = f"{shared}/{_BRANCHES}{branch(git_dir)}"
    return tuple(map(_identity, (git_dir + "/HEAD", git_dir + "/logs/HEAD", current, shared + "/packed-refs")))


def branches_stamp(shared_dir: str) -> tuple[object, ...]:
    """Like `stamp`, for local branches and those of origin. It may miss a branch with a slash in its name."""
    names = (_TABLES, "packed-refs", "refs/heads", "refs/remotes/origin")
    return tuple(_identity(f"{shared_dir}/{name}") for name in names)


def branch(git_dir: str) -> str:
    """The branch that is checked out, '' for a detached HEAD."""
    if uses_reftable(git_dir):
        target = _ask(git_dir, "symbolic-ref", "--quiet", "HEAD").removesuffix("\n")
    else:
        target = _line(git_dir + "/HEAD").removeprefix("ref: ")
    return target.removeprefix(_BRANCHES) if target.startswith(_BRANCHES) else ""


def head(git_dir: str) -> str:
    """The commit of HEAD, '' before the first commit."""
    if uses_reftable(git_dir):
        return _root_refs(git_dir).get("HEAD", "")
    shared = common_dir(git_dir)
    value = _line(git_dir + "/HEAD")
    for _ in range(5):  # Git's limit on symbolic refs
        if not value.startswith("ref: "):
            return value
        name = value.removeprefix("ref: ")
        value = _line(f"{shared}/{name}") or _packed(shared, name)
    return ""


def head_moved_at(git_dir: str) -> float:
    """When HEAD's reflog got its last entry, in Unix seconds; 0.0 if there is no reflog."""
    if not uses_reftable(git_dir):
        return files.written_at(git_dir + "/logs/HEAD")
    newest = head_log(git_dir, 3)
    if not newest:
        return 0.0
    known = _last_moves.get(git_dir)
    if known and known[0] == newest:
        return known[1]
    # Other refs share the tables, so their time is that of the move only when the move is new.
    moved_at = files.written_at(f"{git_dir}/{_TABLES}")
    if not known:
        moved_at = min(moved_at, newest[0].at + _REFLOG_PRECISION_S)
    _last_moves[git_dir] = (newest, moved_at)
    return moved_at


def head_log(git_dir: str, limit: int) -> list[LogEntry]:
    """The last ``limit`` entries of HEAD's reflog, newest first. Git is asked under both backends."""
    return _log(git_dir, "HEAD", f"--max-count={limit}") if head(git_dir) else []


def stash(shared_dir: str) -> list[str]:
    """The commits of the stash's entries, newest first."""
    if uses_reftable(shared_dir):
        return [entry.commit for entry in _log(shared_dir, "refs/stash", "--ignore-missing")]
    rows = [line.split(b" ", 2) for line in _content(shared_dir + "/logs/refs/stash").split(b"\n")]
    return [os.fsdecode(row[1]) for row in reversed(rows) if len(row) == 3]


def stash_stamp(shared_dir: str) -> tuple[object, ...]:
    """A value that changes with the stash. Except with reftable, it also does if an entry has come and gone."""
    if uses_reftable(shared_dir):
        return tuple(stash(shared_dir))
    # Git deletes the log with its last entry, which changes the folder.
    return _identity(shared_dir + "/logs/refs/stash") or _identity(shared_dir + "/logs/refs")


def pseudo_ref(git_dir: str, name: str) -> str:
    """The object that a ref such as MERGE_HEAD, CHERRY_PICK_HEAD or AUTO_MERGE names, '' if it does not exist."""
    if name in _ALWAYS_FILES or not uses_reftable(git_dir):
        return _line(f"{git_dir}/{name}").partition("\t")[0]
    return _root_refs(git_dir).get(name, "")


def pseudo_ref_written_at(git_dir: str, name: str) -> float:
    """When an operation stopped and left that ref, in Unix seconds; 0.0 if it does not exist."""
    if name in _ALWAYS_FILES or not uses_reftable(git_dir):
        return files.written_at(f"{git_dir}/{name}")
    if not pseudo_ref(git_dir, name):
        return 0.0
    # A table keeps no time for a ref. Git writes one of these files at the same moment.
    times = (files.written_at(f"{git_dir}/{file}") for file in ("rebase-merge/stopped-sha", "MERGE_MSG", _TABLES))
    return next(filter(None, times), 0.0)


def exists(git_dir: str, name: str) -> bool:
    """Is there a pseudo-ref, file or directory of this name, such as REVERT_HEAD or rebase-merge?"""
    if os.path.lexists(f"{git_dir}/{name}"):
        return True
    return name.endswith("_HEAD") and bool(pseudo_ref(git_dir, name))


def _root_refs(git_dir: str) -> dict[str, str]:
    listed = _ask(git_dir, "for-each-ref", "--include-root-refs", "--format=%(refname) %(objectname)", "[A-Z]*")
    return {name: value for name, _, value in (line.partition(" ") for line in listed.splitlines())}


def _log(git_dir: str, ref: str, option: str) -> list[LogEntry]:
    form = ("--date=unix", "--format=%H %gd %gs", "-z")
    entries = []
    for line in _ask(git_dir, *git.LOG, "--walk-reflogs", *form, option, ref, "--").split("\0")[:-1]:
        commit, selector, message = line.split(" ", 2)
        entries.append(LogEntry(commit, int(selector.rpartition("{")[2].removesuffix("}")), message))
    return entries


def _ask(git_dir: str, *arguments: str) -> str:
    return _answer(git_dir, stamp(git_dir), arguments)


@lru_cache(maxsize=512)
def _answer(git_dir: str, _stamp: object, arguments: tuple[str, ...]) -> str:
    return os.fsdecode(git.run(["--git-dir", git_dir, *arguments], git.scrubbed(os.environ), ok=(0, 1)))


def _packed(shared_dir: str, name: str) -> str:
    before, found, _ = _content(shared_dir + "/packed-refs").partition(b" " + os.fsencode(name) + b"\n")
    return os.fsdecode(before.rpartition(b"\n")[2]) if found else ""


def _content(path: str) -> bytes:
    with suppress(OSError):
        return files.read(path, min(os.stat(path).st_size + _MAX_LINE_BYTES, _MAX_FILE_BYTES))
    return b""


def _line(path: str) -> str:
    with suppress(OSError):
        return os.fsdecode(files.read(path, _MAX_LINE_BYTES).partition(b"\n")[0].removesuffix(b"\r"))
    return ""


def _identity(path: str) -> tuple[int, ...]:
    with suppress(OSError):
        found = os.stat(path)
        return found.st_ino, found.st_size, found.st_mtime_ns
    return ()
