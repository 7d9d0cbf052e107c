"""Notice an index that a move of its branch has left behind, so that the next commit would revert that move.

From the index alone that looks like a deliberate ``git rm --cached``. So it counts only right after a move that did not
go through the index: one by plumbing or from elsewhere, which the reflog tells, or a commit from a private index, which
is noted in the git dir.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import ancestry, git, refs, uncommitted
from synapse_hub.checkouts import changed_paths, head_moves

_NOTE = "synapse/index-behind"
# Tools that commit from a private index bring the real one up to date right afterwards.
_CATCH_UP_S = 2.0
_MAX_NOTE_BYTES = 128
# The first words in the reflog of commands that take care of the index.
_PORCELAIN = "am branch checkout cherry-pick clone commit initial merge pull rebase reset revert synapse-git"


class Stale(NamedTuple):
    """``behind``: files that are as old on the disk as in the index; ``staged``: those that are old only in it."""

    behind: list[str]
    staged: list[str]


class _Move(NamedTuple):
    """HEAD has left the commit ``old`` at the Unix time ``at``."""

    old: str
    at: float


def note_private_commit(git_dir: str) -> None:
    """A commit is about to be made from another index than the checkout's."""
    if _noted(git_dir) or not (head := refs.head(git_dir)):
        return
    _write_note(git_dir, head)
    timer = threading.Timer(_CATCH_UP_S, _forget_if_caught_up, [git_dir], {"pending": True})
    timer.daemon = True
    timer.start()


def remember(git_dir: str) -> None:
    """Note a move by plumbing, which the reflog stops telling with the next commit. Raises: CheckoutError."""
    if not _noted(git_dir) and (move := _by_plumbing(git_dir)):
        _write_note(git_dir, move.old)
        _forget_if_caught_up(git_dir)


def reverted(root: str, git_dir: str, env: Mapping[str, str]) -> Stale | None:
    """What a commit of the index in ``env`` would revert unawares. It starts no Git after ordinary commands.

    Raises: CheckoutError.
    """
    _forget_if_caught_up(git_dir)
    move = _noted(git_dir) or _by_plumbing(git_dir)
    moved = _moved_paths(move.old, env) if move else set()
    if not move or not moved:
        return None
    not_as_now = changed_paths.staged_since(env, "HEAD")
    old = sorted(moved & not_as_now - changed_paths.staged_since(env, move.old))
    asked = ["-C", root, "ls-files", "-z", "--modified", "--others", "--", *uncommitted.specs(old)]
    differing = set(repo_paths.from_bytes(git.run(asked, env)).split("\0")) if old else set()
    # It is on purpose if a file was put back after the move, or if the move has reached other files.
    behind = [path for path in old if path not in differing and files.written_at(f"{root}/{path}") <= move.at]
    stale = Stale(behind if _noted(git_dir) or moved <= not_as_now else [], [path for path in old if path in differing])
    return stale if stale.behind or stale.staged else None


def _by_plumbing(git_dir: str) -> _Move | None:
    last = head_moves.last_move(git_dir)
    if last is None:
        return None
    if last.new != refs.head(git_dir):  # only commands in this checkout write to its reflog
        old = last.new
    elif last.action.verb.lower() not in _PORCELAIN.split():
        old = last.old
    else:
        return None
    shared = refs.common_dir(git_dir)
    logs = (
        f"{shared}/logs/refs/heads/{refs.branch(git_dir)}",
        f"{git_dir}/logs/HEAD",
        f"{shared}/reftable/tables.list",
    )
    return _Move(old, max(map(files.written_at, logs))) if old.strip("0") else None


def _moved_paths(old: str, env: Mapping[str, str]) -> set[str]:
    """What HEAD has gained since ``old``. Nothing for a step back, as ``git reset --soft`` takes it."""
    if ancestry.contains(git.Access(env), old, "HEAD", if_missing=True):
        return set()
    return set(changed_paths.between(env, old, "HEAD"))


def _forget_if_caught_up(git_dir: str, *, pending: bool = False) -> None:
    """``pending``: the private commit may be still to come."""
    move = _noted(git_dir)
    env = git.scrubbed(os.environ) | {"GIT_DIR": git_dir}
    with suppress(OSError, CheckoutError):
        if not move or (pending and move.old == refs.head(git_dir)):
            return
        moved = _moved_paths(move.old, env)
        if not moved or moved <= changed_paths.staged_since(env, move.old):
            os.unlink(f"{git_dir}/{_NOTE}")


def _write_note(git_dir: str, old: str) -> None:
    with suppress(OSError):
        files.make_folder(os.path.dirname(f"{git_dir}/{_NOTE}"))
        files.write(f"{git_dir}/{_NOTE}", old.encode(), 0o600)


def _noted(git_dir: str) -> _Move | None:
    with suppress(OSError, UnicodeDecodeError):
        old = files.read(f"{git_dir}/{_NOTE}", _MAX_NOTE_BYTES).decode("ascii")
        return _Move(old, files.written_at(f"{git_dir}/{_NOTE}")) if old.isalnum() else None
    return None
