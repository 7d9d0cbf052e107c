"""Detect an index that was not updated when its branch moved, so that the next commit would revert the move.

For example, ``git update-ref`` moves the current branch to a commit that adds a.py. The index lacks a.py, so the next
commit would delete that file. Start at `reverted`.

From the index alone, this looks like a deliberate ``git rm --cached a.py``. So an index counts as stale only right
after a move that bypassed it. There are two kinds of such moves. The reflog reveals a move by a plumbing command or
from outside this checkout. A commit from a private index (``GIT_INDEX_FILE``) is recorded in the "note", a file in the
git dir that names the commit before the move.
"""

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
# Tools that commit from a private index update the real index right afterwards. Check for that after this time.
_CATCH_UP_S = 2.0
_MAX_NOTE_BYTES = 128
# A reflog message that begins with one of these words comes from a command that keeps the index up to date.
_PORCELAIN = "am branch checkout cherry-pick clone commit initial merge pull rebase reset revert synapse-git"


class Stale(NamedTuple):
    """The files whose index entries are still as they were before the branch moved.

    Attributes:
        behind: the files that are outdated both in the index and on the disk.
        staged: the files that are outdated only in the index.
    """

    behind: list[str]
    staged: list[str]


class _Move(NamedTuple):
    """A move of HEAD away from the commit ``old``, at the Unix time ``at``."""

    old: str
    at: float


def note_private_commit(git_dir: str) -> None:
    """Record that a commit is about to be made from an index other than the checkout's own."""
    if _read_note(git_dir) or not (head := refs.head(git_dir)):
        return
    _write_note(git_dir, head)
    timer = threading.Timer(_CATCH_UP_S, _forget_if_caught_up, [git_dir], {"pending": True})
    timer.daemon = True
    timer.start()


def remember(git_dir: str) -> None:
    """Write the note if the last move bypassed the index. After the next commit, the reflog would not reveal that.

    Raises: CheckoutError.
    """
    if not _read_note(git_dir) and (move := _move_bypassing_index(git_dir)):
        _write_note(git_dir, move.old)
        _forget_if_caught_up(git_dir)


def reverted(root: str, git_dir: str, env: Mapping[str, str]) -> Stale | None:
    """Return the files that a commit of the index in ``env`` would revert by accident, or None.

    If the last move of HEAD came from an ordinary command, this starts no Git process.

    Raises: CheckoutError.
    """
    _forget_if_caught_up(git_dir)
    move = _read_note(git_dir) or _move_bypassing_index(git_dir)
    moved = _moved_paths(move.old, env) if move else set()
    if not move or not moved:
        return None
    unlike_head = changed_paths.staged_since(env, "HEAD")
    # These files have changed in the move, and are still staged as they were before it.
    outdated = sorted(moved & unlike_head - changed_paths.staged_since(env, move.old))
    arguments = ["-C", root, "ls-files", "-z", "--modified", "--others", "--", *uncommitted.specs(outdated)]
    unlike_disk = set(repo_paths.from_bytes(git.run(arguments, env)).split("\0")) if outdated else set()
    # If a file was written after the move, somebody has put its old version back on purpose.
    behind = [path for path in outdated if path not in unlike_disk and files.written_at(f"{root}/{path}") <= move.at]
    # If the index has some of the moved files as HEAD has them, the move did reach the index, and the other files were
    # put back on purpose. This does not apply while there is a note.
    is_accidental = _read_note(git_dir) or moved <= unlike_head
    stale = Stale(behind if is_accidental else [], [path for path in outdated if path in unlike_disk])
    return stale if stale.behind or stale.staged else None


def _move_bypassing_index(git_dir: str) -> _Move | None:
    """Return the last move of HEAD if a plumbing command made it, or a command outside this checkout."""
    last = head_moves.last_move(git_dir)
    if last is None:
        return None
    # Only commands in this checkout write to its reflog. If the reflog ends at another commit than HEAD, the branch was
    # moved from elsewhere.
    if last.new != refs.head(git_dir):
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
    # The move's time is taken from the newest reflog file. An id of all zeros means that there was no earlier commit.
    return _Move(old, max(map(files.written_at, logs))) if old.strip("0") else None


def _moved_paths(old: str, env: Mapping[str, str]) -> set[str]:
    """Return the paths that have changed from ``old`` to HEAD.

    The result is empty if HEAD has gone back to an ancestor of ``old``, as with ``git reset --soft HEAD~``.
    """
    if ancestry.contains(git.Access(env), old, "HEAD", if_missing=True):
        return set()
    return set(changed_paths.between(env, old, "HEAD"))


def _forget_if_caught_up(git_dir: str, *, pending: bool = False) -> None:
    """Delete the note if the index has caught up with the move.

    If ``pending``, the commit from the private index may still be to come, so keep the note while HEAD has not moved.
    """
    move = _read_note(git_dir)
    env = git.env_for(git_dir)
    with suppress(OSError, CheckoutError):
        if not move or (pending and move.old == refs.head(git_dir)):
            return
        moved = _moved_paths(move.old, env)
        # The index has caught up if it no longer has the old version of any moved file.
        if not moved or moved <= changed_paths.staged_since(env, move.old):
            os.unlink(f"{git_dir}/{_NOTE}")


def _write_note(git_dir: str, old: str) -> None:
    with suppress(OSError):
        files.make_folder(os.path.dirname(f"{git_dir}/{_NOTE}"))
        files.write(f"{git_dir}/{_NOTE}", old.encode(), 0o600)


def _read_note(git_dir: str) -> _Move | None:
    """Return the move that the note records, or None if there is no valid note."""
    with suppress(OSError, UnicodeDecodeError):
        old = files.read(f"{git_dir}/{_NOTE}", _MAX_NOTE_BYTES).decode("ascii")
        return _Move(old, files.written_at(f"{git_dir}/{_NOTE}")) if old.isalnum() else None
    return None
