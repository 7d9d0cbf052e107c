"""Read refs and reflogs cheaply, whether the repository stores them as files or in a reftable.

The files backend is read directly, without starting a process. With reftable we run Git, and cache its answer until the
list of tables changes. Every function may then raise `git.GitFailed` or `git.GitTimeout`.
"""

import os
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple
lazy import glob

from synapse_git.base import files, layout
from synapse_git.base.layout import common_dir as common_dir
from synapse_git.repo import git

_MAX_LINE_BYTES = 8192
_MAX_FILE_BYTES = 1 << 30
_BRANCHES = "refs/heads/"
_TABLES = "reftable/tables.list"
# These pseudo-refs are plain files under both backends.
_ALWAYS_FILES = ("MERGE_HEAD", "FETCH_HEAD")
# The time of a reflog entry is in whole seconds, and is taken when the command starts. So it can be a little early.
_REFLOG_PRECISION_S = 2.0

# A cache for `head_moved_at`. It maps a git dir to the newest entries of HEAD's reflog, and the time of their writing.
_last_moves: dict[str, tuple[list[LogEntry], float]] = {}


class LogEntry(NamedTuple):
    """One entry of a reflog. ``at`` is its time in Unix seconds."""

    commit: str
    at: int
    message: str


def uses_reftable(git_dir: str) -> bool:
    return os.path.isdir(git_dir + "/reftable")


def stamp(git_dir: str) -> tuple[object, ...]:
    """Return a value that changes whenever HEAD moves or switches branches. This starts no process.

    The value may also change for other reasons.
    """
    shared = common_dir(git_dir)
    if uses_reftable(git_dir):
        return tuple(_content(f"{directory}/{_TABLES}") for directory in sorted({git_dir, shared}))
    current = f"{shared}/{_BRANCHES}{branch(git_dir)}"
    return tuple(map(_file_stamp, (git_dir + "/HEAD", git_dir + "/logs/HEAD", current, shared + "/packed-refs")))


def branches_stamp(shared_dir: str) -> tuple[object, ...]:
    """Return a value that changes when a local branch or a branch of origin moves. This starts no process.

    The value may also change for other reasons. It may miss a branch with a slash in its name.
    """
    names = (_TABLES, "packed-refs", "refs/heads", "refs/remotes/origin")
    return tuple(_file_stamp(f"{shared_dir}/{name}") for name in names)


def all_refs_stamp(shared_dir: str) -> list[object]:
    """Return a value that changes with any ref, worktree's HEAD, upstream or fetch. This starts no process.

    Git renames a file into place to move a ref, which changes the folder of that file.
    """
    folders = [folder for folder, _, _ in os.walk(f"{shared_dir}/refs")]
    paths = [*folders, f"{shared_dir}/packed-refs", f"{shared_dir}/config"]
    names = ("HEAD", "FETCH_HEAD", _TABLES, "rebase-merge", "rebase-apply", "sequencer")
    for git_dir in (shared_dir, *glob.glob(f"{glob.escape(shared_dir)}/worktrees/*")):
        paths += [f"{git_dir}/{name}" for name in names]
    return [*map(_file_stamp, paths)]


def branch(git_dir: str) -> str:
    """Return the branch that is checked out, or '' for a detached HEAD."""
    if uses_reftable(git_dir):
        target = _ask(git_dir, "symbolic-ref", "--quiet", "HEAD").removesuffix("\n")
    else:
        target = layout.first_line(git_dir + "/HEAD").removeprefix("ref: ")
    return target.removeprefix(_BRANCHES) if target.startswith(_BRANCHES) else ""


def head(git_dir: str) -> str:
    """Return the commit of HEAD, or '' before the first commit."""
    if uses_reftable(git_dir):
        return _root_refs(git_dir).get("HEAD", "")
    value = layout.first_line(git_dir + "/HEAD")
    for _ in range(5):  # Git's limit on symbolic refs
        if not value.startswith("ref: "):
            return value
        value = commit_of(git_dir, value.removeprefix("ref: "))
    return ""


def commit_of(git_dir: str, name: str) -> str:
    """Return the commit of a branch, or '' if there is none. ``name`` is a full name such as ``refs/heads/main``."""
    if uses_reftable(git_dir):
        return _ask(git_dir, "rev-parse", "--verify", "--quiet", name).strip()
    shared = common_dir(git_dir)
    return layout.first_line(f"{shared}/{name}") or _packed_ref(shared, name)


def head_moved_at(git_dir: str) -> float:
    """Return when HEAD's reflog got its last entry, in Unix seconds, or 0.0 if there is no reflog."""
    if not uses_reftable(git_dir):
        return files.written_at(git_dir + "/logs/HEAD")
    newest = head_log(git_dir, 3)
    if not newest:
        return 0.0
    cached = _last_moves.get(git_dir)
    if cached and cached[0] == newest:
        return cached[1]
    # Other refs are written to the same tables. So the tables' modification time is the time of HEAD's move only just
    # after that move, and we cache it. On the first call the move may be old, so the entry's own time is a limit.
    moved_at = files.written_at(f"{git_dir}/{_TABLES}")
    if not cached:
        moved_at = min(moved_at, newest[0].at + _REFLOG_PRECISION_S)
    _last_moves[git_dir] = (newest, moved_at)
    return moved_at


def head_log(git_dir: str, limit: int) -> list[LogEntry]:
    """Return the last ``limit`` entries of HEAD's reflog, newest first. This runs Git under both backends."""
    return _log(git_dir, "HEAD", f"--max-count={limit}") if head(git_dir) else []


def stash(shared_dir: str) -> list[str]:
    """Return the commits of the stash's entries, newest first."""
    if uses_reftable(shared_dir):
        return [entry.commit for entry in _log(shared_dir, "refs/stash", "--ignore-missing")]
    rows = [line.split(b" ", 2) for line in _content(shared_dir + "/logs/refs/stash").split(b"\n")]
    return [os.fsdecode(row[1]) for row in reversed(rows) if len(row) == 3]


def stash_stamp(shared_dir: str) -> tuple[object, ...]:
    """Return a value that changes whenever the stash changes.

    With the files backend, the value also changes if an entry was pushed and then dropped again.
    """
    if uses_reftable(shared_dir):
        return tuple(stash(shared_dir))
    # Git deletes the stash's log when the last entry is dropped. That deletion changes the stamp of the folder.
    return _file_stamp(shared_dir + "/logs/refs/stash") or _file_stamp(shared_dir + "/logs/refs")


def pseudo_ref(git_dir: str, name: str) -> str:
    """Return the object that a ref such as MERGE_HEAD, CHERRY_PICK_HEAD or AUTO_MERGE names, or '' if absent."""
    if name in _ALWAYS_FILES or not uses_reftable(git_dir):
        return layout.first_line(f"{git_dir}/{name}").partition("\t")[0]
    return _root_refs(git_dir).get(name, "")


def pseudo_ref_written_at(git_dir: str, name: str) -> float:
    """Return when an operation stopped and left the ref ``name``, in Unix seconds, or 0.0 if the ref is absent."""
    if name in _ALWAYS_FILES or not uses_reftable(git_dir):
        return files.written_at(f"{git_dir}/{name}")
    if not pseudo_ref(git_dir, name):
        return 0.0
    # A reftable stores no time for a ref. But Git writes one of these files at the same moment as the ref.
    times = (files.written_at(f"{git_dir}/{file}") for file in ("rebase-merge/stopped-sha", "MERGE_MSG", _TABLES))
    return next(filter(None, times), 0.0)


def exists(git_dir: str, name: str) -> bool:
    """Return true if there is a pseudo-ref, file or directory of this name, such as REVERT_HEAD or rebase-merge."""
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
    """Run Git, or reuse its earlier output if `stamp` has not changed."""
    return _cached_output(git_dir, stamp(git_dir), arguments)


@lru_cache(maxsize=512)
def _cached_output(git_dir: str, _stamp: object, arguments: tuple[str, ...]) -> str:
    return os.fsdecode(git.run(["--git-dir", git_dir, *arguments], git.scrubbed(os.environ), ok=(0, 1)))


def _packed_ref(shared_dir: str, name: str) -> str:
    before, found, _ = _content(shared_dir + "/packed-refs").partition(b" " + os.fsencode(name) + b"\n")
    return os.fsdecode(before.rpartition(b"\n")[2]) if found else ""


def _content(path: str) -> bytes:
    with suppress(OSError):
        return files.read(path, min(os.stat(path).st_size + _MAX_LINE_BYTES, _MAX_FILE_BYTES))
    return b""


def _file_stamp(path: str) -> tuple[int, ...]:
    found = files.stat_or_none(path)
    return (found.st_ino, found.st_size, found.st_mtime_ns) if found else ()
