"""Remember who wrote the lines of each commit, in case a reset makes them uncommitted again.

Lines are stored as checksums, so the record holds no text.
"""

import hashlib
import time
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, groupby, takewhile

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import NOBODY, PERSON, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.store import Store

# The name under which the records are stored. Change it whenever earlier records can no longer be read.
_KIND = "committed-lines-1"
# Limits for each file. The newest commit is always kept.
_MAX_COMMITS = 30
_MAX_LINES = 20_000


class _Hunk(msgspec.Struct, frozen=True, array_like=True):
    """The checksums of the lines that ``owners`` have added and removed. See `Line` for ``corrects``."""

    owners: Writers
    added: tuple[int, ...]
    removed: tuple[int, ...]
    corrects: Writers = NOBODY


class Committed(msgspec.Struct, frozen=True):
    """One file's part of a commit.

    Attributes:
        at: when the commit was seen, in Unix seconds.
        base: the mode and blob id of the committed version, like `FileState.base`.
        whole: the owners of a change that is not tracked line by line.
    """

    at: float
    base: str
    hunks: tuple[_Hunk, ...]
    whole: Writers

    @property
    def owners(self) -> Writers:
        return self.whole.union(*(hunk.owners for hunk in self.hunks))

    def take(self, added: Counter[bytes], removed: Counter[bytes]) -> Iterator[Undone]:
        """Remove this commit's lines from ``added`` and ``removed``, and yield them grouped by owner.

        Both counters hold fingerprints, which are the texts of lines without their layout.
        """
        added_texts, removed_texts = ({zlib.crc32(text): text for text in side} for side in (added, removed))
        for hunk in self.hunks:
            lines = _taken(hunk.added, added_texts, added), _taken(hunk.removed, removed_texts, removed)
            if any(lines):
                corrections = tuple((text, hunk.corrects) for text in chain(*lines) if hunk.corrects)
                yield Undone(hunk.owners, *lines, corrections)


def record(store: Store, path: str, base: str, before: Owned, after: Owned | None) -> None:
    """Record who wrote the lines of ``path`` that have just been committed.

    Args:
        base: HEAD's new version of the file.
        before: the owners of the uncommitted changes before the commit.
        after: the owners of the changes that are still uncommitted, or None if there are none.
    """
    earlier = _read(store, path)
    if not earlier and not any(owner.agents for owner in before.owners):
        # No record is needed, since lines without one count as the user's anyway.
        return
    remaining = after.lines if after else None
    hunks = []
    for hunk in _hunks(before.lines or (), remaining or ()):
        # A rebase writes each commit into the files again, with Git as the writer. Skip such lines, so that they stay
        # with those who first committed them.
        if authors := _authors(hunk.owners):
            hunks.append(replace(hunk, owners=authors))
    whole = before.whole - after.whole if after else before.whole
    committed = Committed(time.time(), base, tuple(hunks), _authors(whole))
    if committed.owners:
        store.put_fact(_KIND, _key(path), msgspec.msgpack.encode([committed, *_within_limits(earlier)]))


def since(store: Store, path: str, base: str) -> list[Committed]:
    """Return the recorded commits of ``path`` that came after its version ``base``, newest first."""
    commits = _read(store, path)
    # An empty `base` means that the file is missing. That identifies no version, since the file may have been created
    # and deleted again. So return all commits.
    return [*takewhile(lambda commit: not base or commit.base != base, commits)]


def _authors(writers: Writers) -> Writers:
    """Return ``writers`` without Git, and with the user in place of each writer whose tool call may not have run.

    Such a writer may still turn out to be wrong, and this record is never corrected.
    """
    return frozenset(PERSON if writer.seen else writer for writer in writers if writer.how != "git")


def _hunks(before: Sequence[Line], after: Sequence[Line]) -> Iterator[_Hunk]:
    """Yield the changes that are in ``before`` but no longer in ``after``, grouped into runs with the same owners."""
    still_uncommitted = Counter(after)
    committed = []
    for line in before:
        if still_uncommitted[line]:
            still_uncommitted[line] -= 1
        # A line that was both added and removed since HEAD is in neither commit.
        elif bool(line.added_by) != bool(line.removed_by):
            committed.append(line)
    for (owners, corrects), group in groupby(committed, lambda line: (line.added_by or line.removed_by, line.corrects)):
        checksums = [(bool(line.added_by), zlib.crc32(fingerprint(line.text))) for line in group]
        added = tuple(checksum for is_added, checksum in checksums if is_added)
        yield _Hunk(owners, added, tuple(checksum for is_added, checksum in checksums if not is_added), corrects)


def _taken(checksums: Iterable[int], texts: dict[int, bytes], pool: Counter[bytes]) -> tuple[bytes, ...]:
    """Remove from ``pool`` the texts that have these ``checksums``, and return them. ``texts`` is keyed by checksum."""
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
    """Return a hash of ``path``, so that no trace remains of a name that the user has erased from the history."""
    return hashlib.sha256(repo_paths.to_bytes(path)).hexdigest()[:32]
