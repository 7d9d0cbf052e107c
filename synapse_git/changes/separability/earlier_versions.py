"""What the edit history proves about a division: that the result has existed, and who wrote first."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import islice

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.storage.records import Entry, EntryKind

_MAX_ENTRIES = 500
# A place is recognized in a version by this many unchanged lines on each side.
_CONTEXT_LINES = 3


class EarlierVersions:
    """The versions that the file of ``cut`` has had since it was last as in HEAD. They are read one at a time."""

    def __init__(self, work: Work, cut: Cut) -> None:
        self._work = work
        self._cut = cut

    @cached_property
    def include_result(self) -> bool:
        return self._cut.content.replace(b"\r\n", b"\n") in self._contents()

    def new_places(self, blocks: Iterable[range]) -> list[range]:
        """The runs of changed lines that no version had as the result has them.

        In the other runs, what stays was written without what is left out.
        """
        wanted = {block: _place(self._cut, block) for block in blocks}
        contents = self._contents()
        while wanted and (content := next(contents, None)) is not None:
            marked = b"\0\n" + content.removesuffix(b"\n") + b"\n\0"
            wanted = {block: place for block, place in wanted.items() if place not in marked}
        return list(wanted)

    def out_of_order(self, kept: Writers, left_out: Writers) -> tuple[Writers, Writers]:
        """Narrow both sides to the pairs in which the kept writer may have built on the one that is left out."""
        builders, authors = set(), set()
        for builder in kept:
            for author in left_out:
                if not self._finished_before(builder, author):
                    builders.add(builder)
                    authors.add(author)
        if not builders:
            return kept, left_out
        return frozenset(builders), frozenset(authors)

    def last_write(self, writers: Writers) -> float:
        """When one of ``writers`` last changed the file, in Unix seconds. 0 if that is not on record."""
        return max((time for writer in writers for time in self._write_times(writer)), default=0.0)

    def content_at(self, time: float) -> bytes:
        """Read the version that the file had at this Unix time. The present one if that is not on record."""
        later = [entry for entry in self._entries if entry.at > time]
        if not later:
            return self._cut.whole.content
        copy = later[-1].before
        if copy is None or later[-1].is_from_head:
            return self._cut.base.content
        content = self._work.store.blobs.get(copy.blob) if copy.blob and not copy.outdated else None
        return self._cut.whole.content if content is None else content

    def _finished_before(self, first: Writer, second: Writer) -> bool:
        first_times, second_times = self._write_times(first), self._write_times(second)
        return bool(first_times and second_times) and max(first_times) < min(second_times)

    def _write_times(self, writer: Writer) -> list[float]:
        return [entry.at for entry in self._entries if entry.writer.overlaps(writer)]

    def _contents(self) -> Iterator[bytes]:
        """Each version, with LF as its line end."""
        # A write that brings lines back and adds others is stored as two entries. No file had the version between.
        halfway = {(entry.at, entry.after.blob) for entry in self._entries if entry.kind is EntryKind.POP}
        for entry in self._entries:
            copy = entry.before
            if entry.is_from_head or copy is None or (entry.at, copy.blob) in halfway:
                continue
            if copy.blob and not copy.outdated and copy.size <= HISTORY_MAX_FILE_BYTES:
                yield (self._work.store.blobs.get(copy.blob) or b"").replace(b"\r\n", b"\n")

    @cached_property
    def _entries(self) -> list[Entry]:
        entries: list[Entry] = []
        for path in sorted(set(self._cut.paths) - {""}):
            entries += self._entries_since_clean(path)
        return entries

    def _entries_since_clean(self, path: str) -> Iterator[Entry]:
        """Newest first. The time in a stash does not count as clean."""
        was_clean = False
        for stored in islice(self._work.store.entries_of(self._work.worktree, path), _MAX_ENTRIES):
            if was_clean and not stored.entry.stashed:
                return
            yield stored.entry
            was_clean = stored.entry.is_from_head


def _place(cut: Cut, block: range) -> bytes:
    """The result's text at ``block``, with its context. NUL marks the start and the end of the file."""
    lines, start, end = cut.lines, block.start, block.stop
    while start > max(block.start - _CONTEXT_LINES, 0) and not line_owners.is_changed(lines[start - 1]):
        start -= 1
    while end < min(block.stop + _CONTEXT_LINES, len(lines)) and not line_owners.is_changed(lines[end]):
        end += 1
    texts = [line_matching.without_end(lines[index].text) for index in range(start, end) if cut.selection.kept[index]]
    return b"\n".join([b"\0" if start == 0 else b"", *texts, b"\0" if end == len(lines) else b""])
