"""Remember who wrote the lines of each commit, in case a reset makes them uncommitted again.

Lines are stored as checksums, so the record holds no text.
"""

from __future__ import annotations

import hashlib
import time
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, takewhile

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import PERSON, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.store import Store

# A change of the record's form needs another kind.
_KIND = "committed-lines-1"
# Limits for each file. The newest commit is always kept.
_MAX_COMMITS = 30
_MAX_LINES = 20_000


class _Hunk(msgspec.Struct, frozen=True, array_like=True):
    owners: Writers
    added: tuple[int, ...]
    removed: tuple[int, ...]


class Committed(msgspec.Struct, frozen=True):
    """One file's part of a commit, seen at the Unix time ``at``. ``base``: the new version, as in `FileState`.

    ``whole``: the owners of a change that is not by lines.
    """

    at: float
    base: str
    hunks: tuple[_Hunk, ...]
    whole: Writers

    @property
    def owners(self) -> Writers:
        return self.whole.union(*(hunk.owners for hunk in self.hunks))

    def take(self, added: Counter[bytes], removed: Counter[bytes]) -> Iterator[Undone]:
        """Take this commit's lines out of the fingerprints ``added`` and ``removed``, and yield them by owner."""
        added_texts, removed_texts = ({zlib.crc32(text): text for text in side} for side in (added, removed))
        for hunk in self.hunks:
            lines = _taken(hunk.added, added_texts, added), _taken(hunk.removed, removed_texts, removed)
            if any(lines):
                yield Undone(hunk.owners, *lines)


def record(store: Store, path: str, base: str, before: Owned, after: Owned | None) -> None:
    """HEAD's version of ``path`` has become ``base``. ``after``: what is still uncommitted, None for nothing."""
    earlier = _read(store, path)
    if not earlier and not any(owner.agents for owner in before.owners):
        return  # unknown lines are the person's anyway
    remaining = after.lines if after else None
    hunks = []
    for hunk in _hunks(before.lines or (), remaining or ()):
        # A rebase passes each commit through the files. Its lines stay with those who first committed them.
        if typists := _typists(hunk.owners):
            hunks.append(replace(hunk, owners=typists))
    whole = before.whole - after.whole if after else before.whole
    committed = Committed(time.time(), base, tuple(hunks), _typists(whole))
    if committed.owners:
        store.put_fact(_KIND, _key(path), msgspec.msgpack.encode([committed, *_within_limits(earlier)]))


def since(store: Store, path: str, base: str) -> list[Committed]:
    """The recorded commits of ``path`` that came after its version ``base``, newest first."""
    commits = _read(store, path)
    # A missing file is no one version: it may have been created and deleted again.
    return [*takewhile(lambda commit: not base or commit.base != base, commits)]


def _typists(writers: Writers) -> Writers:
    """Lines of a call that may not have run count as the person's, since this record is never corrected."""
    return frozenset(PERSON if writer.seen else writer for writer in writers if writer.how != "git")


def _hunks(before: Sequence[Line], after: Sequence[Line]) -> Iterator[_Hunk]:
    left = Counter(after)
    gone = []
    for line in before:
        if left[line]:
            left[line] -= 1
        elif bool(line.added_by) != bool(line.removed_by):
            gone.append(line)
    for owners, group in groupby(gone, lambda line: line.added_by or line.removed_by):
        checksums = [(bool(line.added_by), zlib.crc32(fingerprint(line.text))) for line in group]
        added = tuple(checksum for is_added, checksum in checksums if is_added)
        yield _Hunk(owners, added, tuple(checksum for is_added, checksum in checksums if not is_added))


def _taken(checksums: Iterable[int], texts: dict[int, bytes], pool: Counter[bytes]) -> tuple[bytes, ...]:
    taken = []
    for text in (texts[checksum] for checksum in checksums if checksum in texts):
        if pool[text] > 0:
            pool[text] -= 1
            taken.append(text)
    return tuple(taken)


def _within_limits(commits: Sequence[Committed]) -> Iterator[Committed]:
    lines = 0
    for commit in commits[: _MAX_COMMITS - 1]:
        lines += sum(len(hunk.added) + len(hunk.removed) for hunk in commit.hunks)
        if lines > _MAX_LINES:
            return
        yield commit


def _read(store: Store, path: str) -> list[Committed]:
    raw = store.fact(_KIND, _key(path))
    return store.decode(msgspec.msgpack.Decoder(list[Committed]).decode, raw) if raw else []


def _key(path: str) -> str:
    """A hash, so that nothing is left of a name that the user has erased from the history."""
    return hashlib.sha256(repo_paths.to_bytes(path)).hexdigest()[:32]
