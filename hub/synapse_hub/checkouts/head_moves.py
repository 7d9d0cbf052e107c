"""How ``HEAD`` of a checkout has moved since the last look, according to its reflog.

This sees every commit, also one that skipped the hooks, and needs no hook after a commit.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.repo import refs

_NONE = "0" * 40
_COMMITTING = ("commit", "cherry-pick", "revert", "am", "rebase", "merge", "pull")
# Steps of a rebase that only move HEAD.
_MOVING_STEPS = ("start", "finish", "abort", "reset")
# How much of a reflog in reftable is read at a time.
_WINDOW_ENTRIES = 200
_LAST_ENTRIES = 25


class ReflogMessage(NamedTuple):
    """A reflog message ``VERB ARGUMENTS (STEP): DETAIL``. The detail is often a commit's subject, so any text."""

    verb: str
    step: str = ""
    detail: str = ""

    @classmethod
    def parse(cls, message: str) -> ReflogMessage:
        command, _, detail = message.partition(": ")
        step = re.search(r" \((\w[\w -]*)\)$| (finish)ed$| --(abort)$", command)
        return cls(command.partition(" ")[0], step[step.lastindex or 0] if step else "", detail)

    @property
    def commits(self) -> bool:
        """Was a commit made here, rather than fetched or moved to?"""
        return self.verb in _COMMITTING and self.step not in _MOVING_STEPS and not self._fast_forwards

    @property
    def merges(self) -> bool:
        """Was another branch taken in?"""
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
    """``HEAD`` went from commit ``old`` to ``new``. ``how``: the reflog message. ``at``: the log's size before."""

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


class _Seen(NamedTuple):
    """``size``: in bytes of a log file, in entries for reftable, where ``recent`` has the last ones, newest first."""

    stamp: object
    head: str
    size: int = 0
    inode: int = 0
    recent: Sequence[refs.LogEntry] = ()


class HeadMoves:
    """Remembers how far the reflog of each git dir was read. The first look finds nothing.

    With reftable, `log_size` and `new_moves` ask Git and may raise CheckoutError.
    """

    def __init__(self) -> None:
        self._seen: dict[str, _Seen] = {}

    def log_size(self, git_dir: str) -> int:
        """The position that the next move will have as `ReflogMove.at`."""
        if git_dir not in self._seen:
            self.new_moves(git_dir)
        if refs.uses_reftable(git_dir):
            seen = self._seen[git_dir]
            return seen.size + _count_new(refs.head_log(git_dir, _WINDOW_ENTRIES), seen.recent)
        try:
            return os.stat(git_dir + "/logs/HEAD").st_size
        except OSError:
            return 0

    def stand_still(self, git_dir: str) -> bool:
        """Is it certain that `new_moves` would find nothing? Starts no process."""
        seen = self._seen.get(git_dir)
        return seen is not None and seen.stamp == refs.stamp(git_dir)

    def new_moves(self, git_dir: str) -> list[ReflogMove]:
        """The moves since the last look, oldest first."""
        read = _read_tables if refs.uses_reftable(git_dir) else _read_file
        seen, moves = read(git_dir, self._seen.get(git_dir))
        # Git logs a move before it makes it. Until then, the files would be compared with the old commit.
        if moves and os.path.exists(f"{git_dir}/HEAD.lock") and refs.head(git_dir) != moves[-1].new:
            return []
        self._seen[git_dir] = seen
        return moves


def last_moves(git_dir: str) -> list[ReflogMove]:
    """About the last 25 entries of HEAD's reflog, oldest first. Raises: CheckoutError.

    With reftable, Git is asked, and `ReflogMove.at` is the entry's Unix time.
    """
    if refs.uses_reftable(git_dir):
        moves, old = [], _NONE
        for entry in reversed(refs.head_log(git_dir, _LAST_ENTRIES)):
            moves.append(ReflogMove(old, entry.commit, entry.message, entry.at))
            old = entry.commit
        return moves
    try:
        with open(git_dir + "/logs/HEAD", "rb") as file:
            start = file.seek(max(0, os.fstat(file.fileno()).st_size - 4096))
            return _parsed(file.read(), start)
    except OSError:
        return []


def last_move(git_dir: str) -> ReflogMove | None:
    """The newest entry of HEAD's reflog, if there is one. Raises: CheckoutError."""
    moves = last_moves(git_dir)
    return moves[-1] if moves else None


def _read_file(git_dir: str, seen: _Seen | None) -> tuple[_Seen, list[ReflogMove]]:
    stamp = refs.stamp(git_dir)
    try:
        with open(git_dir + "/logs/HEAD", "rb") as log:
            found = os.fstat(log.fileno())
            whole = seen is not None and found.st_ino == seen.inode and found.st_size >= seen.size
            start = seen.size if seen and whole else max(0, found.st_size - 4096)
            log.seek(start)
            moves = _parsed(log.read(found.st_size - start), start)
    except OSError:
        return _without_log(git_dir, seen, stamp)
    head = moves[-1].new if moves else seen.head if seen else _NONE
    now = _Seen(stamp, head, found.st_size, found.st_ino)
    if whole:
        return now, moves
    # A log that was rewritten also holds what was read before.
    return now, [ReflogMove(seen.head, head, moves[-1].how if moves else "")] if seen and seen.head != head else []


def _read_tables(git_dir: str, seen: _Seen | None) -> tuple[_Seen, list[ReflogMove]]:
    stamp = refs.stamp(git_dir)
    recent = refs.head_log(git_dir, _WINDOW_ENTRIES)
    if not recent:
        return _without_log(git_dir, seen, stamp)
    if seen is None:
        return _Seen(stamp, recent[0].commit, recent=recent), []
    moves = []
    old = seen.head
    for position, entry in enumerate(reversed(recent[: _count_new(recent, seen.recent)]), seen.size):
        moves.append(ReflogMove(old, entry.commit, entry.message, position))
        old = entry.commit
    return _Seen(stamp, recent[0].commit, seen.size + len(moves), recent=recent), moves


def _count_new(recent: Sequence[refs.LogEntry], known: Sequence[refs.LogEntry]) -> int:
    """How many entries precede the ``known`` ones. Both lists are newest first, and may have lost old entries."""
    for count in range(len(recent) if known else 0):
        rest = iter(known)
        # An entry in the middle may have expired, but the order is kept.
        if all(entry in rest for entry in recent[count : count + 3][: len(known)]):
            return count
    return len(recent)


def _without_log(git_dir: str, seen: _Seen | None, stamp: object) -> tuple[_Seen, list[ReflogMove]]:
    head = refs.head(git_dir) or _NONE
    return _Seen(stamp, head), [ReflogMove(seen.head, head, "commit")] if seen and seen.head != head else []


def _parsed(lines: bytes, at: int) -> list[ReflogMove]:
    """Of ``OLD NEW NAME <MAIL> TIME ZONE<TAB>MESSAGE`` lines, the first of which begins ``at`` there; no half ones."""
    moves = []
    for line in lines.splitlines(keepends=True):
        fields, _, how = line.decode("utf-8", "replace").partition("\t")
        old, new, *_ = [*fields.split(" ", 2), ""]
        if len(old) == len(new) >= len(_NONE):
            moves.append(ReflogMove(old, new, how.rstrip("\n"), at))
        at += len(line)
    return moves
