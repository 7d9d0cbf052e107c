"""How ``HEAD`` of a checkout has moved since the last look, by the log that Git keeps of it.

So every commit is seen, also one that no hook was asked about, and nobody has to wait for a hook after it.
"""

from __future__ import annotations

import os
from typing import NamedTuple

from synapse_git import git

_NONE = "0" * 40
# The first word of what Git writes down for commits that were made right here.
_COMMITS = ("commit", "cherry-pick", "revert", "am", "rebase", "merge", "pull")
_MOVES_ONLY = ("(start)", "(finish)", "(abort)", "(reset)", "Fast-forward", "fast-forward")


class Move(NamedTuple):
    """``HEAD`` went from commit ``old`` to ``new``. ``how``: Git's own words, '' where it keeps no log.

    ``at``: how long the log was before.
    """

    old: str
    new: str
    how: str
    at: int = 0

    @property
    def commits(self) -> bool:
        """Was something committed here, and not only brought or gone to?"""
        return self.how.startswith(_COMMITS) and not any(word in self.how for word in _MOVES_ONLY)


class _Seen(NamedTuple):
    inode: int
    size: int
    head: str


class HeadMoves:
    """Knows of each git dir how far its log was read. The first look finds nothing."""

    def __init__(self) -> None:
        self._seen: dict[str, _Seen] = {}

    def log_size(self, git_dir: str) -> int:
        """How long the log is now, 0 where there is none. What comes later is a move to `look` for."""
        if git_dir not in self._seen:
            self.look(git_dir)
        try:
            return os.stat(git_dir + "/logs/HEAD").st_size
        except OSError:
            return 0

    def stand_still(self, git_dir: str) -> bool:
        """Is the log what it was at the last look?"""
        seen = self._seen.get(git_dir)
        try:
            found = os.stat(git_dir + "/logs/HEAD")
        except OSError:
            return False
        return seen is not None and (found.st_ino, found.st_size) == (seen.inode, seen.size)

    def look(self, git_dir: str) -> list[Move]:
        """The moves since the last look, oldest first."""
        seen = self._seen.get(git_dir)
        try:
            with open(git_dir + "/logs/HEAD", "rb") as log:
                found = os.fstat(log.fileno())
                whole = seen is not None and found.st_ino == seen.inode and found.st_size >= seen.size
                start = seen.size if seen and whole else max(0, found.st_size - 4096)
                log.seek(start)
                moves = _parsed(log.read(), start)
        except OSError:
            return self._without_log(git_dir, seen)
        head = moves[-1].new if moves else seen.head if seen else _NONE
        self._seen[git_dir] = _Seen(found.st_ino, found.st_size, head)
        if seen is None or whole:
            return moves if whole else []
        # A log that was written anew holds what was read before as well.
        return [Move(seen.head, head, moves[-1].how if moves else "")] if seen.head != head else []

    def _without_log(self, git_dir: str, seen: _Seen | None) -> list[Move]:
        asked = ["--git-dir", git_dir, "rev-parse", "--quiet", "--verify", "HEAD"]
        head = git.ask(asked, git.scrubbed(os.environ))[1].decode("ascii", "replace").strip() or _NONE
        self._seen[git_dir] = _Seen(0, 0, head)
        return [Move(seen.head, head, "commit")] if seen and seen.head != head else []


def _parsed(lines: bytes, at: int) -> list[Move]:
    """Of ``OLD NEW NAME <MAIL> TIME ZONE<TAB>MESSAGE`` lines, the first of which begins ``at`` there; no half ones."""
    moves = []
    for line in lines.splitlines(keepends=True):
        fields, _, how = line.decode("utf-8", "replace").partition("\t")
        old, new, *_ = [*fields.split(" ", 2), ""]
        if len(old) == len(new) >= len(_NONE):
            moves.append(Move(old, new, how.rstrip("\n"), at))
        at += len(line)
    return moves
