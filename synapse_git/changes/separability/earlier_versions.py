"""Look up a file's edit history, to help decide whether some of its changes work without the others.

The "result" is the file with only the changes that stay. If the file once had exactly that text, those changes were
written without the left-out ones. The history also shows which writer (an agent or the user) wrote first.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import islice

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.storage.records import Entry, EntryKind

_MAX_ENTRIES = 500
# To find a run of changed lines in an earlier version, match up to this many unchanged lines on each side too.
_CONTEXT_LINES = 3


class EarlierVersions:
    """The versions that the file of ``cut`` has had since it last matched HEAD. They are read one at a time."""

    def __init__(self, work: CheckoutChanges, cut: Cut) -> None:
        self._work = work
        self._cut = cut

    @cached_property
    def include_result(self) -> bool:
        """True if one of the earlier versions equals the result, apart from line endings."""
        return self._cut.content.replace(b"\r\n", b"\n") in self._contents()

    def new_places(self, blocks: Iterable[range]) -> list[range]:
        """Return the ``blocks`` (runs of changed lines) whose text in the result is in no earlier version.

        In the other blocks, the changes that stay were written without the changes that are left out.
        """
        wanted = {block: _text_with_context(self._cut, block) for block in blocks}
        contents = self._contents()
        while wanted and (content := next(contents, None)) is not None:
            marked = b"\0\n" + content.removesuffix(b"\n") + b"\n\0"
            wanted = {block: text for block, text in wanted.items() if text not in marked}
        return list(wanted)

    def out_of_order(self, kept: Writers, left_out: Writers) -> tuple[Writers, Writers]:
        """Narrow ``kept`` and ``left_out`` to the pairs in which the kept writer may have built on the other.

        A writer who finished before the other began cannot have done so. If no pair remains, return both sets
        unchanged.
        """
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
        """Return when any of ``writers`` last changed the file, in Unix seconds, or 0 if that is not recorded."""
        return max((*self._write_times(writer) for writer in writers), default=0.0)

    def content_at(self, time: float) -> bytes:
        """Return the file's content at this Unix time, or its current content if that version is not recorded."""
        # The entries are newest first, so `later[-1]` is the first change after `time`.
        later = [entry for entry in self._entries if entry.at > time]
        if not later:
            return self._cut.whole.content
        copy = later[-1].before
        if copy is None or later[-1].is_from_head:
            return self._cut.base.content
        # An `outdated` copy has only the content of an earlier version.
        content = self._work.store.blobs.get(copy.blob) if copy.blob and not copy.outdated else None
        return self._cut.whole.content if content is None else content

    def _finished_before(self, first: Writer, second: Writer) -> bool:
        first_times, second_times = self._write_times(first), self._write_times(second)
        return bool(first_times and second_times) and max(first_times) < min(second_times)

    def _write_times(self, writer: Writer) -> list[float]:
        return [entry.at for entry in self._entries if entry.writer.overlaps(writer)]

    def _contents(self) -> Iterator[bytes]:
        """Yield the content of each earlier version, with LF line endings."""
        # A single write that restores lines and adds others is stored as two history entries. The file never had the
        # version between the two, so skip it.
        halfway = {(entry.at, entry.after.blob) for entry in self._entries if entry.kind is EntryKind.POP}
        for entry in self._entries:
            copy = entry.before
            if entry.is_from_head or copy is None or (entry.at, copy.blob) in halfway:
                continue
            if copy.blob and not copy.outdated and copy.size <= HISTORY_MAX_FILE_BYTES:
                yield (self._work.store.blobs.get(copy.blob) or b"").replace(b"\r\n", b"\n")

    @cached_property
    def _entries(self) -> list[Entry]:
        return [*self._entries_since_clean(path) for path in sorted(set(self._cut.paths) - {""})]

    def _entries_since_clean(self, path: str) -> Iterator[Entry]:
        """Yield the history entries since the file last matched HEAD, newest first.

        If the file matched HEAD only because its changes were stashed, continue further back.
        """
        was_clean = False
        for stored in islice(self._work.store.entries_of(self._work.worktree, path), _MAX_ENTRIES):
            if was_clean and not stored.entry.stashed:
                return
            yield stored.entry
            was_clean = stored.entry.is_from_head


def _text_with_context(cut: Cut, block: range) -> bytes:
    """Return the result's text at ``block``, with context lines. NUL marks the start and the end of the file."""
    lines, start, end = cut.lines, block.start, block.stop
    while start > max(block.start - _CONTEXT_LINES, 0) and not line_owners.is_changed(lines[start - 1]):
        start -= 1
    while end < min(block.stop + _CONTEXT_LINES, len(lines)) and not line_owners.is_changed(lines[end]):
        end += 1
    texts = [line_matching.without_end(lines[index].text) for index in range(start, end) if cut.selection.kept[index]]
    return b"\n".join([b"\0" if start == 0 else b"", *texts, b"\0" if end == len(lines) else b""])
