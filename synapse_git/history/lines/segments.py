"""Work out what one hunk of a write does to each line: keep its owners, build on it, or undo it. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, pairwise

from synapse_git.history.lines import (
    boilerplate,
    code_items,
    definition_diff,
    extensions,
    import_statements,
    line_corrections,
    line_matching,
    line_order,
    line_touch_ups,
    whole_statements,
)
from synapse_git.history.lines.line_matching import fingerprint, is_significant, unwrapped, without_end
from synapse_git.history.lines.line_touch_ups import IsRename, TouchUp
from synapse_git.history.lines.marked_lines import (
    FRESH,
    Line,
    Undone,
    current,
    is_foreign,
    is_reformatted,
    removers_at,
    unchanged_texts,
    undone_by_owners,
)
from synapse_git.history.lines.writers import NOBODY, Writer, Writers


class Segment:
    """One hunk: ``old``, the ``lines`` from ``low`` to ``high``, removed ones included, give way to ``new``."""

    def __init__(self, lines: Sequence[Line], low: int, high: int, new: Sequence[bytes], writer: Writer) -> None:
        self.low = low
        self.high = high
        self.old = old = _without_final_newline_change(lines[low:high], new)
        self.new = new
        self._below = lines[high] if high < len(lines) else None
        dead = [index for index, line in enumerate(old) if line.removed_by]
        if new and dead and len(dead) == len(old) and _is_new_block(lines, old, new, writer):
            dead = []
        pairs = line_matching.equal_pairs([old[index].text for index in dead], new)
        # Removed lines that come back: their index in `old`, by their index in `new`.
        self._revived = {at_new: dead[at_dead] for at_dead, at_new in pairs}
        # Indexes of lines that are not accounted for yet.
        self.leaving = {index: None for index, line in enumerate(old) if not line.removed_by}
        self.arriving = {index: None for index in range(len(new)) if index not in self._revived}
        # Arriving lines that are lines of HEAD in another layout or place.
        self.of_head: set[int] = set()
        self.has_moved_code = False
        self._inherited: dict[int, Writers] = {}
        self._touch_ups: dict[int, TouchUp | None] = {}
        self._edited: set[int] = set()
        self._corrections = line_corrections.Corrections({}, {})
        self.new_touch_ups: list[TouchUp] = []

    def inherit(self, index: int, marks: Writers) -> None:
        self._inherited[index] = marks
        del self.arriving[index]

    def take_over(self, index: int, source: Segment, at: int, writer: Writer) -> None:
        """The new line at ``index`` is the one that leaves ``source`` at ``at``."""
        self.inherit(index, source.old[at].added_by)
        self._corrections.added[index] = source.old[at].corrects
        self.note_touch_up(writer, [source.old[at]], [index])
        del source.leaving[at]

    def foreign(self, writer: Writer) -> bool:
        """Is somebody else's line among those that are not accounted for yet?"""
        return any(is_foreign(self.old[index], writer) for index in self.leaving)

    def note_touch_up(self, writer: Writer, old: Sequence[Line], indexes: Sequence[int]) -> None:
        """The lines ``old`` are the new ones at ``indexes`` now. Keep what is needed to undo that."""
        before, after = tuple(line.text for line in old), tuple(self.new[index] for index in indexes)
        # The comma or line end that a line gets because another follows it comes and goes with that line.
        if [text.rstrip(b",\r\n") for text in before] == [text.rstrip(b",\r\n") for text in after]:
            self._touch_ups.update(zip(indexes, (line.touch_up for line in old), strict=True))
            return
        if (last := old[0].touch_up) and (last.before, last.after) == (after, before):  # it is taken back
            self._touch_ups.update(zip(indexes, last.earlier, strict=True))
            return
        is_one_piece = len({line.added_by for line in old}) == 1 and indexes[-1] - indexes[0] < len(indexes)
        if is_one_piece and is_foreign(old[0], writer) and _open_parentheses(before) == _open_parentheses(after):
            earlier = tuple(line.touch_up for line in old)
            touch_up = TouchUp(frozenset({writer}), before, after, earlier)
            self._touch_ups[indexes[0]] = touch_up
            self.new_touch_ups.append(touch_up)

    def follow_in_place(self, writer: Writer) -> None:
        """Where lines of HEAD and of others only get another layout, their order tells equal ones apart."""
        leaving, arriving = list(self.leaving), list(self.arriving)
        if not self.foreign(writer) or all(self.old[index].added_by for index in leaving):
            return
        old_texts, new_texts = (self.old[at].text for at in leaving), (self.new[at] for at in arriving)
        if [*map(line_matching.canonical, old_texts)] != [*map(line_matching.canonical, new_texts)]:
            return
        for at_old, at_new in zip(leaving, arriving, strict=True):
            if self.old[at_old].added_by:
                self.take_over(at_new, self, at_old, writer)
            else:
                self.inherit(at_new, FRESH)

    def staying(self) -> Iterator[tuple[int, int]]:
        """The old and new indexes of the lines that a diff which ignores layout leaves in place."""
        leaving, arriving = list(self.leaving), list(self.arriving)
        old_texts, new_texts = [self.old[at].text for at in leaving], [self.new[at] for at in arriving]
        for at_old, at_new in line_matching.equal_pairs([*map(fingerprint, old_texts)], [*map(fingerprint, new_texts)]):
            if line_matching.strings(old_texts[at_old]) == line_matching.strings(new_texts[at_new]):
                yield leaving[at_old], arriving[at_new]

    def extended(self, lines: Sequence[Line], writer: Writer) -> list[int]:
        """Find the leaving lines of other agents that the new ones only extend. ``lines``: the whole file."""
        foreign = [index for index in self.leaving if is_foreign(self.old[index], writer)]
        foreign = [index for index in foreign if _may_take_over(self.old[index], writer)]
        if not foreign or not self.arriving or not extensions.are_agents(frozenset({writer})):
            return []
        whole = [*lines[: self.low], *self.old, *lines[self.high :]]
        hunk = range(self.low, self.low + len(self.old))
        found = extensions.extended_by(whole, hunk, [hunk[index] for index in foreign], self.new)
        if not any(self._is_built_on(whole[index].text) for index in found):
            return []
        return [index for index in foreign if hunk[index] in found]

    def _is_built_on(self, text: bytes) -> bool:
        """A lone bracket counts only if it now closes a line with new words."""
        if is_significant(text):
            return True
        bracket = text.strip()
        arriving = [self.new[index].strip() for index in self.arriving]
        return any(is_significant(new) and new.endswith(bracket) and not new.startswith(bracket) for new in arriving)

    def follow_pieces(self, lines: Sequence[Line], writer: Writer) -> None:
        """A piece of an extended line may read like a removed line, as when a call is wrapped again."""
        if not self._revived or not self._gains_words():
            return
        extended = fingerprint(b"".join(self.old[index].text for index in self.extended(lines, writer)))
        pieces = [index for index in self._revived if fingerprint(self.new[index]) in extended]
        if any(is_significant(self.new[index]) for index in pieces):
            self._revived = {at_new: at_old for at_new, at_old in self._revived.items() if at_new not in pieces}
            self.arriving = dict.fromkeys(sorted([*self.arriving, *pieces]))

    def _gains_words(self) -> bool:
        return code_items.count_words(self.new) > code_items.count_words(current(self.old))

    def has_grown(self, index: int) -> bool:
        """Has the old line at ``index`` got more words inside?"""
        return self._gains_words() and not line_touch_ups.is_shape_in(self.old[index].text, self.new)

    def follow_extensions(self, indexes: Iterable[int]) -> None:
        """Keep extended lines as their writers left them. What replaces them is the later writer's."""
        for index in indexes:
            if index in self.leaving:
                self._edited.add(index)
                del self.leaving[index]

    def follow_formatting(self, writer: Writer, renamed: Sequence[bytes] | None = None) -> None:
        """Lines that were wrapped or joined keep their owners. ``renamed``: the leaving lines with their new names."""
        leaving, arriving = list(self.leaving), list(self.arriving)
        if not any(self.old[index].added_by for index in leaving):
            return
        old_texts = renamed or [self.old[at].text for at in leaving]
        sources = _rewrapped(old_texts, [self.new[at] for at in arriving])
        for index, pieces in sources.items():
            self.inherit(arriving[index], NOBODY.union(*(self.old[leaving[at]].added_by or FRESH for at in pieces)))
            self._corrections.added[arriving[index]] = NOBODY.union(*(self.old[leaving[at]].corrects for at in pieces))
            for at in pieces:
                self.leaving.pop(leaving[at], None)
        for old_group, new_group in _wraps(sources):
            old, new = [leaving[at] for at in old_group], [arriving[at] for at in new_group]
            if is_foreign(self.old[old[0]], writer):
                self._note_wrap(writer, [*range(old[0], old[-1] + 1)], new)

    def _note_wrap(self, writer: Writer, old: list[int], new: list[int]) -> None:
        """A closing parenthesis on a line of its own belongs to the wrapped lines above it."""
        while old[-1] + 1 in self.leaving and _is_closing(self.old[old[-1] + 1].text):
            old.append(old[-1] + 1)
        while new[-1] + 1 in self.arriving and _is_closing(self.new[new[-1] + 1]):
            self.inherit(new[-1] + 1, self._inherited[new[-1]])
            new.append(new[-1] + 1)
        lines = [self.old[index] for index in old if not self.old[index].removed_by]
        self.note_touch_up(writer, lines, new)
        if self._touch_ups.get(new[0]):
            for index in old:
                self.leaving.pop(index, None)

    def follow_renames(self, writer: Writer, is_rename: IsRename) -> None:
        """Somebody else's line in which an agent has renamed something keeps its owners."""
        if not self.foreign(writer):
            return
        leaving, arriving = list(self.leaving), list(self.arriving)
        old_texts, new_texts = [self.old[at].text for at in leaving], [self.new[at] for at in arriving]
        if renamed := line_touch_ups.with_names_of(new_texts, old_texts, is_rename):
            foreign = (is_foreign(self.old[at], writer) for at in leaving)
            self.follow_formatting(
                writer, [text if is_others else b"" for text, is_others in zip(renamed, foreign, strict=True)]
            )
            return
        for at_old, at_new in line_touch_ups.pairs(old_texts, new_texts, is_rename):
            if is_foreign(self.old[leaving[at_old]], writer):
                self.take_over(arriving[at_new], self, leaving[at_old], writer)

    def follow_merges(self, writer: Writer) -> None:
        """Lines that are joined into one, as a tool does with imports from one module, were edited and not undone."""
        if not self.foreign(writer):
            return
        leaving, arriving = list(self.leaving), list(self.arriving)
        old_texts, new_texts = [self.old[at].text for at in leaving], [self.new[at] for at in arriving]
        for at_new, parts in line_matching.merges(old_texts, new_texts):
            self._edited.update(leaving[at] for at in parts)
            self.inherit(arriving[at_new], FRESH)

    def follow_imports(self, writer: Writer) -> None:
        """An import that gains names was edited and not undone, however much its text changes."""
        if not self.foreign(writer) or writer.how == "git" or writer.is_doubtful:
            return
        leaving, arriving = list(self.leaving), list(self.arriving)
        old_texts, new_texts = [self.old[at].text for at in leaving], [self.new[at] for at in arriving]
        for old_rows, new_rows in import_statements.extended(old_texts, new_texts):
            self._edited.update(leaving[row] for row in old_rows)
            for row in new_rows:
                if arriving[row] in self.arriving:
                    self.inherit(arriving[row], FRESH)

    def follow_edits(self, writer: Writer, *, exact: bool) -> None:
        """A line with a similar one in its place was edited, not undone."""
        leaving = [index for index in self.leaving if self.old[index].added_by]
        arriving = list(self.arriving)
        if exact:
            self._edited.update(leaving)
            return
        if writer.how == "git":  # it swaps whole lines, however similar they are
            return
        pairs = list(
            line_matching.similar_pairs([self.old[at].text for at in leaving], [self.new[a] for a in arriving])
        )
        for at_old, at_new in pairs:
            if not _may_take_over(self.old[leaving[at_old]], writer):
                self.inherit(arriving[at_new], self.old[leaving[at_old]].added_by)
                self._corrections.added[arriving[at_new]] = self.old[leaving[at_old]].corrects
                del self.leaving[leaving[at_old]]
            else:
                self._edited.add(leaving[at_old])
        if 2 * len(pairs) > sum(is_significant(self.old[index].text) for index in leaving):
            self._edited.update(index for index in leaving if index in self.leaving)

    def follow_removed_formatting(self, writer: Writer) -> None:
        """To remove a line of HEAD that another has only reformatted is the writer's own change."""
        revived = set(self._revived.values())
        for index in list(self.leaving):
            line = self.old[index]
            if not index or index - 1 in revived or not is_reformatted(self.old[index - 1], line):
                continue
            if all(owner.candidates != writer.candidates for owner in line.added_by):
                self._edited.add(index)

    def follow_committed(self, committed: Collection[bytes], writer: Writer) -> None:
        """Any change of such a line is the writer's own, as it would be under the file's old name."""
        for index in list(self.leaving):
            line = self.old[index]
            if line.text in committed and not line_order.overlap(line.added_by, frozenset({writer})):
                self._edited.add(index)
                del self.leaving[index]

    def follow_layout(self, around: Writers) -> None:
        """Blank lines and brackets that come without any other new line belong to the line that they follow."""
        if self.has_moved_code:  # the blank lines around it are part of the move
            return
        runs = [[*run] for is_new, run in groupby(range(len(self.new)), self.arriving.__contains__) if is_new]
        for run in runs:
            if any(index in self.of_head or is_significant(self.new[index]) for index in run):
                continue
            if self._ends_new_block(run):
                continue
            marks = self._inherited.get(run[0] - 1) or self._inherited.get(run[-1] + 1)
            if marks := marks or (NOBODY if self.leaving else around):
                for index in run:
                    self.inherit(index, marks)

    def _ends_new_block(self, run: Sequence[int]) -> bool:
        """Do these blank lines and brackets end a block that the writer has put around the line above them?"""
        if run[0] == 0:
            return False
        depth = len(line_matching.indentation(self.new[run[0] - 1]))

        def is_outer(index: int) -> bool:
            return len(line_matching.indentation(self.new[index])) < depth

        if not depth or not all(is_outer(index) for index in run if self.new[index].strip()):
            return False
        for index in reversed(range(run[0])):
            if is_outer(index) and is_significant(self.new[index]):
                return index in self.arriving and index not in self.of_head
        return False

    def mark_corrections(self, lines: Sequence[Line]) -> None:
        """For a save of the person. ``lines``: the whole file before it."""
        above = (lines[index] for index in reversed(range(self.low)))
        below = (lines[index] for index in range(self.high, len(lines)))
        leaving = {index: self.old[index] for index in self.leaving}
        arriving = {index: self.new[index] for index in self.arriving}
        if not leaving and not any(map(line_matching.indentation, arriving.values())):
            # Such a line continues no block, so a blank one below, perhaps a formatter's, does not enclose it.
            below = (line for line in below if line.text.strip())
        found = line_corrections.find(leaving, arriving, line_corrections.enclosing_agents(above, below))
        self._corrections = found._replace(added=self._corrections.added | found.added)

    def lines(self, writer: Writer) -> list[Line]:
        """The new list."""
        result: list[Line] = []
        at_old = at_new = 0
        for new_end, old_end in (*self._revived.items(), (len(self.new), len(self.old))):
            below = self.old[old_end] if old_end < len(self.old) else self._below
            old, new = range(at_old, old_end), range(at_new, new_end)
            cuts = line_order.cuts(self.old[at_old:old_end], self.new[at_new:new_end], below, frozenset({writer}))
            for (old_done, new_done), (old_cut, new_cut) in pairwise([(0, 0), *cuts]):
                result += filter(None, (self._removed(index, writer) for index in old[old_done:old_cut]))
                result += map(self._added, new[new_done:new_cut])
            if old_end < len(self.old):
                result.append(_revived(self.old[old_end]))
            at_old, at_new = old_end + 1, new_end + 1
        return whole_statements.kept_together(result) if self.new_touch_ups or self._edited else result

    def _added(self, index: int) -> Line:
        corrects = self._corrections.added.get(index, NOBODY)
        return Line(self.new[index], self._inherited.get(index, FRESH), NOBODY, self._touch_ups.get(index), corrects)

    def _removed(self, index: int, writer: Writer) -> Line | None:
        """An uncommitted line stays in the list only if another writer has built on it."""
        line = self.old[index]
        if line.removed_by:
            return self._still_removed(index, writer)
        built_on = index in self._edited and any(owner.candidates != writer.candidates for owner in line.added_by)
        if line.added_by and not built_on:
            return None
        line = _before_layout_by(line, writer)
        return line._replace(removed_by=FRESH, corrects=self._corrections.removed.get(index, line.corrects))

    def _still_removed(self, index: int, writer: Writer) -> Line:
        """Take ``writer`` off a removal that it shares because it moved the block, if the block comes back now."""
        line = self.old[index]
        others = frozenset(owner for owner in line.removed_by if not owner.overlaps(writer))
        if others in (NOBODY, line.removed_by):
            return line
        if any(is_significant(self.new[at]) for at in self._revived):
            return line._replace(removed_by=others)
        return line

    def undone(self) -> list[Undone]:
        gone = [self.old[index] for index in self.leaving if index not in self._edited]
        return undone_by_owners(
            (line for line in gone if line.added_by),
            ((removers_at(self.old, index), self.old[index].text) for index in self._revived.values()),
        )


def _is_new_block(lines: Sequence[Line], removed: Sequence[Line], new: Sequence[bytes], writer: Writer) -> bool:
    """Does ``writer`` add a block where another has deleted a different one? Then none of its lines comes back."""
    if any(line_order.overlap(line.removed_by, frozenset({writer})) for line in removed):
        return False
    texts = {line.text for line in removed}
    if not any(map(is_significant, texts.intersection(new))):
        return False
    gone = definition_diff.defined_names(texts)
    defined = definition_diff.defined_names(new)
    if gone and defined and gone.isdisjoint(defined):
        return True
    return boilerplate.is_all_in_common(texts, new, unchanged_texts(lines))


def _before_layout_by(line: Line, writer: Writer) -> Line:
    """To indent another's line and then replace it is one replacement of the text that the other wrote."""
    touch_up = line.touch_up
    if not touch_up or touch_up.committed or not line_order.overlap(touch_up.by, frozenset({writer})):
        return line
    if touch_up.after != (line.text,) or len(touch_up.before) > 1 or touch_up.swaps():
        return line
    return _before_layout_by(line._replace(text=touch_up.before[0], touch_up=touch_up.earlier[0]), writer)


def _revived(line: Line) -> Line:
    if line.added_by:
        return line._replace(removed_by=NOBODY, is_only_deleted=False)
    return Line(line.text, touch_up=line.touch_up)


def _may_take_over(line: Line, writer: Writer) -> bool:
    """Does an edit of the line become the writer's? A guess may be a linter's fix, or the owner's own save.

    A doubtful edit of the agent's own line may be the person's correction.
    """
    if writer.is_doubtful:
        return any(owner.agents == writer.agents for owner in line.added_by)
    if writer.is_guess and (writer.by_script or writer.is_uncertain):
        # Otherwise the line's agent would commit a neighbour's change as its own.
        return is_foreign(line, writer) and all(owner.agents and not owner.is_doubtful for owner in line.added_by)
    return not writer.is_guess


def _rewrapped(old: Sequence[bytes], new: Sequence[bytes]) -> dict[int, list[int]]:
    """As `line_matching.rewrapped`, without the lines in whose strings something has changed."""
    sources = line_matching.rewrapped(old, new)
    for old_group, new_group in _wraps(sources):
        before = b"".join(old[at] for at in old_group)
        after = b"".join(new[at] for at in new_group)
        if line_matching.strings(before) != line_matching.strings(after):
            for at in new_group:
                del sources[at]
    return sources


def _wraps(sources: Mapping[int, Sequence[int]]) -> list[tuple[list[int], list[int]]]:
    """From `line_matching.rewrapped`, the smallest groups of old and new lines that have the same text."""
    groups: list[tuple[list[int], list[int]]] = []
    for new, old in sorted(sources.items()):
        if not groups or old[0] not in groups[-1][0]:
            groups.append(([], []))
        groups[-1][0].extend(index for index in old if index not in groups[-1][0])
        groups[-1][1].append(new)
    return groups


def _open_parentheses(texts: Iterable[bytes]) -> int:
    return sum(text.count(b"(") - text.count(b")") for text in texts)


def _is_closing(text: bytes) -> bool:
    """Is it a line with only the parenthesis that ends a wrapped call?"""
    return b")" in text and not unwrapped(text)


def _without_final_newline_change(old: Sequence[Line], new: Sequence[bytes]) -> Sequence[Line]:
    """A line of HEAD that has only gained or lost the final newline is still HEAD's to whoever changes it next."""
    for index, (original, line) in enumerate(pairwise(old)):
        is_replaced = original.removed_by and not original.added_by and line.added_by and not line.removed_by
        differs_in_end = original.text.endswith(b"\n") != line.text.endswith(b"\n")
        if is_replaced and differs_in_end and without_end(original.text) == without_end(line.text):
            return [*old[:index], original if original.text in new else Line(original.text), *old[index + 2 :]]
    return old
