"""Read a checkout's reflog to find out how ``HEAD`` has moved since the last check.

The reflog shows every commit, even one that skipped the hooks, so no post-commit hook is needed. Git keeps the reflog
in a text file or in its "reftable" format. Start at `HeadMoves.new_moves`.
"""

import os
import re
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.repo import refs

_NULL_ID = "0" * 40
_COMMITTING = ("commit", "cherry-pick", "revert", "am", "rebase", "merge", "pull")
# Steps of a rebase that only move HEAD.
_MOVING_STEPS = ("start", "finish", "abort", "reset")
# How many reflog entries to read at a time from a reftable.
_WINDOW_ENTRIES = 200
_LAST_ENTRIES = 25


class ReflogMessage(NamedTuple):
    """A parsed reflog message of the form ``VERB ARGUMENTS (STEP): DETAIL``.

    The detail is often a commit's subject, so it can be any text.
    """

    verb: str
    step: str = ""
    detail: str = ""

    @classmethod
    def parse(cls, message: str) -> ReflogMessage:
        command, _, detail = message.partition(": ")
        # Matches the end of `rebase (pick)`, `rebase finished` and `am --abort`.
        step = re.search(r" \((\w[\w -]*)\)$| (finish)ed$| --(abort)$", command)
        return cls(command.partition(" ")[0], step[step.lastindex or 0] if step else "", detail)

    @property
    def commits(self) -> bool:
        """True if the command created a commit, and did not just move HEAD to an existing or fetched one."""
        return self.verb in _COMMITTING and self.step not in _MOVING_STEPS and not self._fast_forwards

    @property
    def merges(self) -> bool:
        """True if the command merged or pulled another branch."""
        return self.verb in ("merge", "pull") or self.step == "merge"

    @property
    def rebases(self) -> bool:
        return self.verb == "rebase" or (self.verb == "pull" and bool(self.step))

    @property
    def _fast_forwards(self) -> bool:
        if self.step:
            return False
        if self.merges:
            return self.detail.lower().startswith("fast-forward")
        return self.verb in ("cherry-pick", "rebase") and self.detail == "fast-forward"


class ReflogMove(NamedTuple):
    """A move of ``HEAD`` from the commit ``old`` to ``new``.

    Attributes:
        how: the reflog message.
        at: the entry's position, which is the size of the reflog before the move.
    """

    old: str
    new: str
    how: str
    at: int = 0

    @property
    def action(self) -> ReflogMessage:
        return ReflogMessage.parse(self.how)

    @property
    def commits(self) -> bool:
        return self.action.commits


class _LogPosition(NamedTuple):
    """How far a reflog has been read.

    Attributes:
        stamp: the result of `refs.stamp` at that time, which changes when HEAD moves.
        head: the commit that HEAD was at.
        size: the size of the reflog: bytes for a text file, entries for a reftable.
        recent: for a reftable, the last entries, newest first.
    """

    stamp: object
    head: str
    size: int = 0
    inode: int = 0
    recent: Sequence[refs.LogEntry] = ()


class HeadMoves:
    """A reader that remembers how far it has read the reflog of each git dir.

    The first call of `new_moves` for a git dir only notes the position, and returns no moves. With a reftable,
    `log_size` and `new_moves` run Git and may raise CheckoutError.
    """

    def __init__(self) -> None:
        self._seen: dict[str, _LogPosition] = {}

    def log_size(self, git_dir: str) -> int:
        """Return the position that the next move will have as `ReflogMove.at`."""
        if git_dir not in self._seen:
            self.new_moves(git_dir)
        if refs.uses_reftable(git_dir):
            seen = self._seen[git_dir]
            return seen.size + _count_new(refs.head_log(git_dir, _WINDOW_ENTRIES), seen.recent)
        return files.size(git_dir + "/logs/HEAD")

    def stand_still(self, git_dir: str) -> bool:
        """Return true if `new_moves` is certain to find nothing. This starts no process."""
        seen = self._seen.get(git_dir)
        return seen is not None and seen.stamp == refs.stamp(git_dir)

    def new_moves(self, git_dir: str) -> list[ReflogMove]:
        """Return the moves since the last call, oldest first."""
        read = _read_tables if refs.uses_reftable(git_dir) else _read_file
        seen, moves = read(git_dir, self._seen.get(git_dir))
        # Git logs a move before it updates HEAD. A caller that acted in between would compare the files with the old
        # commit. So leave these moves for a later call.
        if moves and os.path.exists(f"{git_dir}/HEAD.lock") and refs.head(git_dir) != moves[-1].new:
            return []
        self._seen[git_dir] = seen
        return moves


def last_moves(git_dir: str) -> list[ReflogMove]:
    """Return roughly the last 25 entries of HEAD's reflog, oldest first.

    With a reftable this runs Git, and `ReflogMove.at` is the entry's Unix time.

    Raises: CheckoutError.
    """
    if refs.uses_reftable(git_dir):
        moves, old = [], _NULL_ID
        for entry in reversed(refs.head_log(git_dir, _LAST_ENTRIES)):
            moves.append(ReflogMove(old, entry.commit, entry.message, entry.at))
            old = entry.commit
        return moves
    try:
        with open(git_dir + "/logs/HEAD", "rb") as file:
            start = file.seek(max(0, os.fstat(file.fileno()).st_size - 4096))
            return _parse_log(file.read(), start)
    except OSError:
        return []


def last_move(git_dir: str) -> ReflogMove | None:
    """Return the newest entry of HEAD's reflog, if there is one. Raises: CheckoutError."""
    moves = last_moves(git_dir)
    return moves[-1] if moves else None


def _read_file(git_dir: str, seen: _LogPosition | None) -> tuple[_LogPosition, list[ReflogMove]]:
    """Read a reflog that is a text file. Return the new position, and the moves after ``seen``."""
    stamp = refs.stamp(git_dir)
    try:
        with open(git_dir + "/logs/HEAD", "rb") as log:
            stat = os.fstat(log.fileno())
            is_same_log = seen is not None and stat.st_ino == seen.inode and stat.st_size >= seen.size
            start = seen.size if seen and is_same_log else max(0, stat.st_size - 4096)
            log.seek(start)
            moves = _parse_log(log.read(stat.st_size - start), start)
    except OSError:
        return _without_log(git_dir, seen, stamp)
    previous_head = seen.head if seen else _NULL_ID
    head = moves[-1].new if moves else previous_head
    position = _LogPosition(stamp, head, stat.st_size, stat.st_ino)
    if is_same_log:
        return position, moves
    if not seen or seen.head == head:
        return position, []
    # The reflog was rewritten, so `moves` may include entries that were read before. Report one move instead, from the
    # last known commit to the present one.
    return position, [ReflogMove(seen.head, head, moves[-1].how if moves else "")]


def _read_tables(git_dir: str, seen: _LogPosition | None) -> tuple[_LogPosition, list[ReflogMove]]:
    """Read a reflog that is in a reftable. Return the new position, and the moves after ``seen``."""
    stamp = refs.stamp(git_dir)
    recent = refs.head_log(git_dir, _WINDOW_ENTRIES)
    if not recent:
        return _without_log(git_dir, seen, stamp)
    if seen is None:
        return _LogPosition(stamp, recent[0].commit, recent=recent), []
    moves = []
    old = seen.head
    for position, entry in enumerate(reversed(recent[: _count_new(recent, seen.recent)]), seen.size):
        moves.append(ReflogMove(old, entry.commit, entry.message, position))
        old = entry.commit
    return _LogPosition(stamp, recent[0].commit, seen.size + len(moves), recent=recent), moves


def _count_new(recent: Sequence[refs.LogEntry], known: Sequence[refs.LogEntry]) -> int:
    """Return how many entries of ``recent`` were added after ``known`` was read.

    Both lists are newest first, and either may have lost old entries.
    """
    # Without any known entries, all of `recent` is new.
    for count in range(len(recent) if known else 0):
        rest = iter(known)
        # The old part of `recent` begins where its next three entries all occur in `known`, in the same order. They
        # need not be adjacent there, since an entry between them may have expired. `in` consumes the iterator, which
        # checks the order.
        if all(entry in rest for entry in recent[count : count + 3][: len(known)]):
            return count
    return len(recent)


def _without_log(git_dir: str, seen: _LogPosition | None, stamp: object) -> tuple[_LogPosition, list[ReflogMove]]:
    """Handle a checkout without a reflog: return the new position, and report a changed HEAD as one commit."""
    head = refs.head(git_dir) or _NULL_ID
    return _LogPosition(stamp, head), [ReflogMove(seen.head, head, "commit")] if seen and seen.head != head else []


def _parse_log(lines: bytes, at: int) -> list[ReflogMove]:
    """Parse reflog lines of the form ``OLD NEW NAME <MAIL> TIME ZONE<TAB>MESSAGE``.

    ``at`` is the offset of ``lines`` in the file. A line that does not begin with two whole ids is skipped, since
    reading may have started in the middle of a line.
    """
    moves = []
    for line in lines.splitlines(keepends=True):
        fields, _, how = line.decode("utf-8", "replace").partition("\t")
        old, new, *_ = [*fields.split(" ", 2), ""]
        if len(old) == len(new) >= len(_NULL_ID):
            moves.append(ReflogMove(old, new, how.rstrip("\n"), at))
        at += len(line)
    return moves
