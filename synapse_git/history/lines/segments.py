"""Work out what one hunk of a write does to the owners of each line.

A file is stored as a list of `Line`, each with who added it and who removed it. A line whose ``added_by`` is empty is a
line of HEAD. A line with ``removed_by`` is no longer in the file. It stays in the list, so that each writer's changes
can be committed or undone alone.

When Ben's write replaces Ana's uncommitted line `load(path)`, there are three outcomes:

- He has only moved or reformatted the line, or renamed something in it: `read(path)`. The line stays Ana's. Such a
  change of its text is recorded as a "touch-up".
- He has edited the line: `load(path, cache)`. The new line is his, and Ana's line stays in the list as removed by him.
- No new line corresponds to Ana's line. Her change is "undone".

`line_owners.write` makes a `Segment` for each hunk. At first, the hunk's old lines are "leaving", and its new lines are
"arriving". `write` then calls the ``follow_…`` methods in a fixed order. Each method recognizes one kind of change, and
takes the lines that it has explained out of ``leaving`` and ``arriving``, or marks them as edited. At the end,
`Segment.lines` and `Segment.undone` give the result. A new line that no method has explained belongs to the writer.

A "foreign" line is an uncommitted line of somebody other than the writing agent. `FRESH` stands for the writer of the
current write, until `line_owners.assign_fresh` replaces it. A line is "significant" if it has a letter or digit. Its
"fingerprint" is its text without whitespace, commas, semicolons and the kind of quotes. This module does no I/O.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby, pairwise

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
    """One hunk of a write, and what is known so far about its lines.

    Attributes:
        old: the file's ``lines[low:high]`` before the write, including lines that are only on record as removed.
        new: the texts that replace ``old``.
        leaving: an ordered set of the indexes in ``old`` that are not accounted for yet.
        arriving: the same for ``new``.
        of_head: the indexes of the arriving lines that are lines of HEAD in another layout or place.
        has_moved_code: a block with lines of HEAD has moved here from another segment.
        new_touch_ups: each touch-up that this hunk makes, with its first new line. The method `lines` fills this in.
    """

    def __init__(self, lines: Sequence[Line], low: int, high: int, new: Sequence[bytes], writer: Writer) -> None:
        self.low = low
        self.high = high
        self.old = old = _without_final_newline_change(lines[low:high], new)
        self.new = new
        self._below = lines[high] if high < len(lines) else None
        # A new line that equals a removed line brings that line back, unless it is part of a different, new block.
        revivable = [index for index, line in enumerate(old) if line.removed_by]
        if new and revivable and len(revivable) == len(old) and _is_new_block(lines, old, new, writer):
            revivable = []
        pairs = line_matching.equal_pairs([old[index].text for index in revivable], new)
        # The removed lines that the write brings back. Maps each index in `new` to the index in `old`.
        self._revived = {at_new: revivable[position] for position, at_new in pairs}
        self.leaving = {index: None for index, line in enumerate(old) if not line.removed_by}
        self.arriving = {index: None for index in range(len(new)) if index not in self._revived}
        self.of_head: set[int] = set()
        self.has_moved_code = False
        # The owners and the touch-up to store with each new line, by its index in `new`.
        self._inherited: dict[int, Writers] = {}
        self._touch_ups: dict[int, TouchUp | None] = {}
        # The indexes in `old` of the lines that were edited, and so do not count as undone.
        self._edited: set[int] = set()
        self._corrections = line_corrections.Corrections({}, {})
        # The touch-ups that this write makes, by the index of their first line in `new`. Unlike `_touch_ups`, this has
        # no touch-ups of earlier writes, and includes a reversal; see `note_touch_up`.
        self._made_touch_ups: dict[int, TouchUp] = {}
        self.new_touch_ups: list[tuple[Line, TouchUp]] = []

    def inherit(self, index: int, marks: Writers) -> None:
        """Give the new line at ``index`` the owners ``marks``, and count it as accounted for."""
        self._inherited[index] = marks
        del self.arriving[index]

    def take_over(self, index: int, source: Segment, at: int, writer: Writer) -> None:
        """Record that the new line at ``index`` is the old line ``source.old[at]``, and keeps that line's owners."""
        self.inherit(index, source.old[at].added_by)
        # `corrects` names the agent whose work the user has corrected with this line. That mark moves with the line.
        self._corrections.added[index] = source.old[at].corrects
        self.note_touch_up(writer, [source.old[at]], [index])
        del source.leaving[at]

    def foreign(self, writer: Writer) -> bool:
        """Return true if one of the leaving lines belongs to somebody other than the agent ``writer``."""
        return any(is_foreign(self.old[index], writer) for index in self.leaving)

    def _remaining(self) -> tuple[list[int], list[int], list[bytes], list[bytes]]:
        """Return the indexes of the leaving lines, the indexes of the arriving lines, and then the texts of each.

        The matching functions get the texts, and answer with positions in those lists. ``leaving[position]`` turns such
        a position back into an index in ``old``, and ``arriving[position]`` into an index in ``new``.
        """
        leaving, arriving = list(self.leaving), list(self.arriving)
        return leaving, arriving, [self.old[at].text for at in leaving], [self.new[at] for at in arriving]

    def note_touch_up(self, writer: Writer, old: Sequence[Line], indexes: Sequence[int]) -> None:
        """Record that the lines ``old`` have become the new lines at ``indexes``, so that this can be undone later."""
        before, after = tuple(line.text for line in old), tuple(self.new[index] for index in indexes)
        # A line may gain a comma or a line ending because another line now follows it. That is no touch-up: the comma
        # comes and goes with the following line.
        if [text.rstrip(b",\r\n") for text in before] == [text.rstrip(b",\r\n") for text in after]:
            self._touch_ups.update(zip(indexes, (line.touch_up for line in old), strict=True))
            return
        # Say Ben has indented Ana's line, and now unindents it. That reverses the previous touch-up, so each line gets
        # back the touch-up that it had before (`earlier`), or None. The reversal itself is stored with no line. It is
        # only passed to `with_crossings`, which takes back Ben's indentation of the line of HEAD that Ana had replaced.
        # If Ben has committed the indentation, the unindenting is a new change, and is handled below.
        if (last := old[0].touch_up) and not last.committed and (last.before, last.after) == (after, before):
            self._touch_ups.update(zip(indexes, last.earlier, strict=True))
            self._made_touch_ups[indexes[0]] = TouchUp(last.by, before, after, earlier=())
            return
        # Record a new touch-up only if an undo can swap the new lines for the old lines as one piece. The old lines
        # must have the same owners, and the new lines must be adjacent. Both must leave equally many parentheses open,
        # or the swap would unbalance them. In other cases, the new lines get no touch-up.
        is_one_piece = len({line.added_by for line in old}) == 1 and indexes[-1] - indexes[0] < len(indexes)
        if is_one_piece and is_foreign(old[0], writer) and _open_parentheses(before) == _open_parentheses(after):
            earlier = tuple(line.touch_up for line in old)
            touch_up = TouchUp(frozenset({writer}), before, after, earlier)
            self._touch_ups[indexes[0]] = self._made_touch_ups[indexes[0]] = touch_up

    def follow_in_place(self, writer: Writer) -> None:
        """Pair the lines in order, if the hunk has both HEAD's and foreign lines, and changes only their layout.

        Say Ana has added a second `retry()` below HEAD's, and Ben indents both. Only the order shows that the second
        new line is hers.
        """
        if not self.foreign(writer) or all(self.old[index].added_by for index in self.leaving):
            return
        leaving, arriving, old_texts, new_texts = self._remaining()
        # `canonical` is equal for two lines that differ only in layout outside of strings.
        if [*map(line_matching.canonical, old_texts)] != [*map(line_matching.canonical, new_texts)]:
            return
        for at_old, at_new in zip(leaving, arriving, strict=True):
            if self.old[at_old].added_by:
                self.take_over(at_new, self, at_old, writer)
            else:
                self.inherit(at_new, FRESH)

    def staying(self) -> Iterator[tuple[int, int]]:
        """Yield the old and the new index of each line that stays in place if layout is ignored."""
        leaving, arriving, old_texts, new_texts = self._remaining()
        for at_old, at_new in line_matching.equal_pairs([*map(fingerprint, old_texts)], [*map(fingerprint, new_texts)]):
            # `print("a b")` and `print("ab")` have the same fingerprint, so compare the contents of their strings too.
            if line_matching.strings(old_texts[at_old]) == line_matching.strings(new_texts[at_new]):
                yield leaving[at_old], arriving[at_new]

    def extended(self, lines: Sequence[Line], writer: Writer) -> list[int]:
        """Return the indexes of other agents' leaving lines that the new lines only extend, as by adding an argument.

        ``lines`` is the whole file.
        """
        foreign = [index for index in self.leaving if is_foreign(self.old[index], writer)]
        foreign = [index for index in foreign if _may_take_over(self.old[index], writer)]
        if not foreign or not self.arriving or not extensions.are_agents(frozenset({writer})):
            return []
        # `extended_by` works with indexes in the whole file. ``hunk[index]`` is that index for ``old[index]``.
        whole = [*lines[: self.low], *self.old, *lines[self.high :]]
        hunk = range(self.low, self.low + len(self.old))
        extended_indexes = extensions.extended_by(whole, hunk, [hunk[index] for index in foreign], self.new)
        if not any(self._is_built_on(whole[index].text) for index in extended_indexes):
            return []
        return [index for index in foreign if hunk[index] in extended_indexes]

    def _is_built_on(self, text: bytes) -> bool:
        """Return true if extending the line ``text`` counts as building on its writer's work.

        A lone `)` counts only if a new line with words now ends in it, such as `timeout=3)`.
        """
        if is_significant(text):
            return True
        bracket = text.strip()
        arriving = [self.new[index].strip() for index in self.arriving]
        return any(is_significant(new) and new.endswith(bracket) and not new.startswith(bracket) for new in arriving)

    def follow_pieces(self, lines: Sequence[Line], writer: Writer) -> None:
        """Stop treating the pieces of an extended line as removed lines that come back.

        Say Ana has joined a wrapped call into one line. Ben adds an argument, and wraps the call again. Some of his
        lines now equal the lines that Ana removed, but they do not undo her change.
        """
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
        """Return true if the hunk gains words, and the old line at ``index`` is no longer there in one piece.

        That is so if `send(mail)` becomes the three lines `send(`, `mail, retries=3` and `)`.
        """
        return self._gains_words() and not line_touch_ups.is_shape_in(self.old[index].text, self.new)

    def follow_extensions(self, indexes: Iterable[int]) -> None:
        """Mark the extended lines at ``indexes`` as edited.

        They stay on record as their writers left them, and the lines that replace them belong to the later writer.
        """
        for index in indexes:
            if index in self.leaving:
                self._edited.add(index)
                del self.leaving[index]

    def follow_formatting(self, writer: Writer, renamed: Sequence[bytes] | None = None) -> None:
        """Keep the owners of lines that were wrapped or joined.

        If Ben wraps Ana's `send(mail, retries)` over several lines, these are hers. If he joins her line with a line of
        HEAD, the result belongs to both.

        If ``renamed`` is given, it is compared in place of the leaving lines. It has their texts with the new names.
        """
        if not any(self.old[index].added_by for index in self.leaving):
            return
        leaving, arriving, old_texts, new_texts = self._remaining()
        # For each wrapped or joined line in `new_texts`, the positions of the old lines that it is made of.
        sources = _rewrapped(renamed or old_texts, new_texts)
        for at_new, old_positions in sources.items():
            old_lines = [self.old[leaving[at]] for at in old_positions]
            # A line of HEAD has no owner. Its part of the new line counts as the current writer's change.
            self.inherit(arriving[at_new], NOBODY.union(*(line.added_by or FRESH for line in old_lines)))
            self._corrections.added[arriving[at_new]] = NOBODY.union(*(line.corrects for line in old_lines))
            for at in old_positions:
                self.leaving.pop(leaving[at], None)
        for old_group, new_group in _wraps(sources):
            old, new = [leaving[at] for at in old_group], [arriving[at] for at in new_group]
            if is_foreign(self.old[old[0]], writer):
                self._note_wrap(writer, [*range(old[0], old[-1] + 1)], new)

    def _note_wrap(self, writer: Writer, old: list[int], new: list[int]) -> None:
        """Record a touch-up in which the lines at the indexes ``old`` were wrapped or joined into those at ``new``."""
        # A closing parenthesis on a line of its own belongs to the wrapped lines above it.
        while old[-1] + 1 in self.leaving and _is_closing(self.old[old[-1] + 1].text):
            old.append(old[-1] + 1)
        while new[-1] + 1 in self.arriving and _is_closing(self.new[new[-1] + 1]):
            self.inherit(new[-1] + 1, self._inherited[new[-1]])
            new.append(new[-1] + 1)
        lines = [self.old[index] for index in old if not self.old[index].removed_by]
        self.note_touch_up(writer, lines, new)
        # If the new lines have a touch-up, all old lines are accounted for, including the closing parentheses.
        if self._touch_ups.get(new[0]):
            for index in old:
                self.leaving.pop(index, None)

    def follow_renames(self, writer: Writer, is_rename: IsRename) -> None:
        """Keep the owners of foreign lines in which the agent has only renamed something.

        If Ben renames `load` to `read`, Ana's `load(path)` becomes her `read(path)`.
        """
        if not self.foreign(writer):
            return
        leaving, arriving, old_texts, new_texts = self._remaining()
        if renamed := line_touch_ups.with_names_of(new_texts, old_texts, is_rename):
            # The write has also wrapped the lines differently, as when a longer name no longer fits. `renamed` has the
            # old lines with the new names, so only the wrapping is left to match. Only foreign lines are to keep their
            # owners, so the other texts are replaced by empty ones.
            foreign = (is_foreign(self.old[at], writer) for at in leaving)
            foreign_texts = [text if is_others else b"" for text, is_others in zip(renamed, foreign, strict=True)]
            self.follow_formatting(writer, foreign_texts)
            return
        for at_old, at_new in line_touch_ups.pairs(old_texts, new_texts, is_rename):
            if is_foreign(self.old[leaving[at_old]], writer):
                self.take_over(arriving[at_new], self, leaving[at_old], writer)

    def follow_merges(self, writer: Writer) -> None:
        """Mark lines as edited if they were merged into one.

        For example, a tool turns `from m import a` and `from m import b` into `from m import a, b`.
        """
        if not self.foreign(writer):
            return
        leaving, arriving, old_texts, new_texts = self._remaining()
        for at_new, parts in line_matching.merges(old_texts, new_texts):
            self._edited.update(leaving[at] for at in parts)
            self.inherit(arriving[at_new], FRESH)

    def follow_imports(self, writer: Writer) -> None:
        """Mark an import that gains names as edited, however much its text changes."""
        # Skip the result of a merge or rebase, and a "doubtful" write, which may be either the agent's or the user's.
        if not self.foreign(writer) or writer.how == "git" or writer.is_doubtful:
            return
        leaving, arriving, old_texts, new_texts = self._remaining()
        for old_rows, new_rows in import_statements.extended(old_texts, new_texts):
            self._edited.update(leaving[row] for row in old_rows)
            for row in new_rows:
                if arriving[row] in self.arriving:
                    self.inherit(arriving[row], FRESH)

    def follow_edits(self, writer: Writer, *, exact: bool) -> None:
        """Mark an uncommitted line as edited if a similar line has taken its place.

        ``exact`` means that an edit tool has replaced text that it quoted. Then all leaving uncommitted lines count as
        edited.
        """
        leaving = [index for index in self.leaving if self.old[index].added_by]
        if exact:
            self._edited.update(leaving)
            return
        # Git replaces whole lines and never edits one, however similar the lines are.
        if writer.how == "git":
            return
        _, arriving, _, new_texts = self._remaining()
        pairs = list(line_matching.similar_pairs([self.old[at].text for at in leaving], new_texts))
        for at_old, at_new in pairs:
            # If the writer is too uncertain to take the line over, the edited line keeps its owners.
            if not _may_take_over(self.old[leaving[at_old]], writer):
                self.inherit(arriving[at_new], self.old[leaving[at_old]].added_by)
                self._corrections.added[arriving[at_new]] = self.old[leaving[at_old]].corrects
                del self.leaving[leaving[at_old]]
            else:
                self._edited.add(leaving[at_old])
        # If more than half of the significant lines were edited, the others count as part of the same edit.
        if 2 * len(pairs) > sum(is_significant(self.old[index].text) for index in leaving):
            self._edited.update(index for index in leaving if index in self.leaving)

    def follow_removed_formatting(self, writer: Writer) -> None:
        """Mark a leaving line as edited if it is a line of HEAD that another writer has only reformatted.

        Ana has made HEAD's `x=1` into `x = 1`, and Ben deletes the line. That is his own change, and undoes no work of
        hers.
        """
        revived = set(self._revived.values())
        for index in list(self.leaving):
            line = self.old[index]
            # HEAD's version is directly above a reformatted line. If that version comes back, Ana's change is undone.
            if not index or index - 1 in revived or not is_reformatted(self.old[index - 1], line):
                continue
            # ``candidates`` has the names of all who may be the writer, so this asks whether the line is somebody
            # else's.
            if all(owner.candidates != writer.candidates for owner in line.added_by):
                self._edited.add(index)

    def follow_committed(self, committed: Collection[bytes], writer: Writer) -> None:
        """Mark other writers' leaving lines as edited if their text is in ``committed``.

        ``committed`` has the lines that HEAD has in another file. After Ana renames a file, all its lines are on record
        as added by her. If Ben changes one, that is his own change, as it would be under the old name.
        """
        for index in list(self.leaving):
            line = self.old[index]
            if line.text in committed and not line_order.overlap(line.added_by, frozenset({writer})):
                self._edited.add(index)
                del self.leaving[index]

    def follow_layout(self, around: Writers) -> None:
        """Give each run of new blank lines and lone brackets to the owners of a neighbouring line.

        If Ben's formatter puts two blank lines above Ana's function, they are Ana's. A run that also has other arriving
        lines stays the writer's.

        The line above is preferred to the line below. ``around`` has the owners of the lines around the hunk. It is
        used if neither neighbour has got owners, and no line is leaving.
        """
        # The blank lines around moved code are part of the move.
        if self.has_moved_code:
            return
        for run in self._arriving_runs():
            # Other punctuation is no layout. If Ben puts `/*` and `*/` around Ana's line, those two lines are his.
            if any(index in self.of_head or unwrapped(self.new[index]).strip(b"[]{}") for index in run):
                continue
            if self._ends_new_block(run):
                continue
            of_neighbour = self._inherited.get(run[0] - 1) or self._inherited.get(run[-1] + 1)
            if owners := of_neighbour or (NOBODY if self.leaving else around):
                for index in run:
                    self.inherit(index, owners)

    def _ends_new_block(self, run: Sequence[int]) -> bool:
        """Return true if the blank lines and brackets at ``run`` close a block that the writer has put around a line.

        An example is the ``}`` of a new ``if``. The enclosed line is the one above ``run``.
        """
        if run[0] == 0:
            return False
        depth = len(line_matching.indentation(self.new[run[0] - 1]))

        def is_outer(index: int) -> bool:
            return len(line_matching.indentation(self.new[index])) < depth

        if not depth or not all(is_outer(index) for index in run if self.new[index].strip()):
            return False
        # The nearest significant line above that is indented less opens the block. Check that the writer has added it.
        for index in reversed(range(run[0])):
            if is_outer(index) and is_significant(self.new[index]):
                return index in self.arriving and index not in self.of_head
        return False

    def mark_corrections(self, lines: Sequence[Line]) -> None:
        """Record which lines of a save by the user correct an agent's work.

        ``lines`` is the whole file before the save.
        """
        leaving = {index: self.old[index] for index in self.leaving}
        # A save that also formats the file has the reformatted lines in the same hunk as an insertion. Those lines are
        # then the insertion's neighbours.
        for run in [range(len(self.new))] if leaving else self._arriving_runs():
            arriving = {index: self.new[index] for index in run if index in self.arriving}
            found = line_corrections.find(leaving, arriving, self._agents_around(lines, run))
            self._corrections = found._replace(added=self._corrections.added | found.added)

    def _arriving_runs(self) -> list[Sequence[int]]:
        """Return the indexes in ``new`` of each run of consecutive arriving lines."""
        return [[*run] for is_new, run in groupby(range(len(self.new)), self.arriving.__contains__) if is_new]

    def _agents_around(self, lines: Sequence[Line], run: Sequence[int]) -> Writers:
        """Return the agents who wrote the lines on both sides of the new lines at the indexes ``run``."""
        new_above = map(self._added, reversed(range(min(run, default=0))))
        new_below = map(self._added, range(max(run, default=0) + 1, len(self.new)))
        above = chain(new_above, (lines[index] for index in reversed(range(self.low))))
        below: Iterable[Line] = chain(new_below, (lines[index] for index in range(self.high, len(lines))))
        if not self.leaving and not any(line_matching.indentation(self.new[index]) for index in run):
            # The user has only inserted unindented lines, which continue no block. An agent's blank line below them,
            # perhaps from a formatter, does not put them inside that agent's code. So skip blank lines.
            below = (line for line in below if line.text.strip())
        # The save's other new lines are still marked `FRESH`, which is no agent.
        return line_corrections.enclosing_agents(above, below) - FRESH

    def lines(self, writer: Writer) -> list[Line]:
        """Return the lines that replace ``old`` in the file's list, and fill in ``new_touch_ups``.

        The result has a line for each text of ``new``, in order. Between those are the old lines that stay in the list
        as removed.
        """
        result: list[Line] = []
        at_old = at_new = 0
        # A line that comes back is in both `old` and `new`, so it splits both into a stretch above and a stretch below.
        # Each round copies one stretch, and then that line. The last round copies the rest of both lists.
        for new_end, old_end in (*self._revived.items(), (len(self.new), len(self.old))):
            below = self.old[old_end] if old_end < len(self.old) else self._below
            old, new = range(at_old, old_end), range(at_new, new_end)
            # Interleave the stretch's old and new lines, so that an edited line comes right after its original. A cut
            # such as (2, 1) means: copy old lines until two are done, and then new lines until one is done.
            cuts = line_order.cuts(self.old[at_old:old_end], self.new[at_new:new_end], below, frozenset({writer}))
            for (old_done, new_done), (old_cut, new_cut) in pairwise([(0, 0), *cuts]):
                result += filter(None, (self._removed(index, writer) for index in old[old_done:old_cut]))
                result += map(self._added, new[new_done:new_cut])
            if old_end < len(self.old):
                result.append(_revived(self.old[old_end]))
            at_old, at_new = old_end + 1, new_end + 1
        new_lines = [line for line in result if not line.removed_by]
        self.new_touch_ups = [(new_lines[index], touch_up) for index, touch_up in self._made_touch_ups.items()]
        # The interleaving may have put a removed line into the middle of a wrapped statement. Move it above that.
        return whole_statements.kept_together(result) if self.new_touch_ups or self._edited else result

    def _added(self, index: int) -> Line:
        corrects = self._corrections.added.get(index, NOBODY)
        return Line(self.new[index], self._inherited.get(index, FRESH), NOBODY, self._touch_ups.get(index), corrects)

    def _removed(self, index: int, writer: Writer) -> Line | None:
        """Return the old line at ``index`` marked as removed, or None if it is to be dropped from the list.

        An uncommitted line stays in the list only if another writer has built on it.
        """
        line = self.old[index]
        if line.removed_by:
            return self._still_removed(index, writer)
        # `candidates` has the names of all who may be a writer. If Ben edits Ana's `limit = 30`, her line stays on
        # record. If Ana edits it herself, it is dropped.
        built_on = index in self._edited and any(owner.candidates != writer.candidates for owner in line.added_by)
        if line.added_by and not built_on:
            return None
        line = _before_layout_by(line, writer)
        return line._replace(removed_by=FRESH, corrects=self._corrections.removed.get(index, line.corrects))

    def _still_removed(self, index: int, writer: Writer) -> Line:
        """Return the line at ``index``, which was removed before this write and stays removed."""
        line = self.old[index]
        # Say Ana removes a line from a block, and Ben moves the block away. Both are then on record as the line's
        # removers. If Ben now brings the block back, the removal is only Ana's again.
        others = frozenset(owner for owner in line.removed_by if not owner.overlaps(writer))
        if others and any(is_significant(self.new[at]) for at in self._revived):
            return line._replace(removed_by=others)
        return line

    def undone(self) -> list[Undone]:
        """Return the uncommitted changes that this hunk undoes.

        These are the added lines that are gone, and the removed lines that come back.
        """
        gone = [self.old[index] for index in self.leaving if index not in self._edited]
        return undone_by_owners(
            (line for line in gone if line.added_by),
            ((removers_at(self.old, index), self.old[index].text) for index in self._revived.values()),
        )


def _is_new_block(lines: Sequence[Line], removed: Sequence[Line], new: Sequence[bytes], writer: Writer) -> bool:
    r"""Return true if ``writer`` adds a block in the place where somebody else has deleted a different block.

    Ana has deleted `load`, and Ben adds `save` there. His `return None` is a new line, and does not undo her deletion:

    >>> ana = frozenset({Writer(("Ana",))})
    >>> removed = [Line(b"def load():\n", removed_by=ana), Line(b"    return None\n", removed_by=ana)]
    >>> _is_new_block(removed, removed, [b"def save():\n", b"    return None\n"], Writer(("Ben",)))
    True
    """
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
    """Return ``line`` as it was before ``writer`` changed only its layout.

    If Ben indents Ana's line and later replaces it, that counts as one replacement of the text that Ana wrote.
    """
    touch_up = line.touch_up
    # `committed` means that Ben's other changes are committed, so his touch-up can no longer be undone.
    if not touch_up or touch_up.committed or not line_order.overlap(touch_up.by, frozenset({writer})):
        return line
    # Go back only over a touch-up of this one line that replaced no name (`swaps`). A rename, a wrap or a join stays.
    if touch_up.after != (line.text,) or len(touch_up.before) > 1 or touch_up.swaps():
        return line
    return _before_layout_by(line._replace(text=touch_up.before[0], touch_up=touch_up.earlier[0]), writer)


def _revived(line: Line) -> Line:
    """Return a removed line as it is when a write brings it back. An uncommitted line keeps its adder."""
    if line.added_by:
        return line._replace(removed_by=NOBODY, is_only_deleted=False)
    return Line(line.text, touch_up=line.touch_up)


def _may_take_over(line: Line, writer: Writer) -> bool:
    """Return true if an edit of ``line`` makes the line ``writer``'s. Otherwise it keeps its owners.

    Ben's edit takes Ana's line over. If the edit was merely made while his command ran, it does so only for a script:

    >>> line = Line(b"limit = 30", added_by=frozenset({Writer(("Ana",))}))
    >>> _may_take_over(line, Writer(("Ben",)))
    True
    >>> _may_take_over(line, Writer(("Ben",), how="probably"))
    False
    >>> _may_take_over(line, Writer(("Ben",), how="probably", by_script=True))
    True
    """
    # A "doubtful" edit was made by the agent or by the user. In the agent's own line, it may be the user's correction.
    if writer.is_doubtful:
        return any(owner.agents == writer.agents for owner in line.added_by)
    if writer.is_guess and (writer.by_script or writer.is_uncertain):
        # A "guess" is a writer known only by timing. This one ran a script, or is one of several sessions. It takes
        # over another agent's line, or else that agent would commit a neighbour's change as its own.
        return is_foreign(line, writer) and all(owner.agents and not owner.is_doubtful for owner in line.added_by)
    # Any other guess may really be a linter's fix, or a save by the line's owner.
    return not writer.is_guess


def _rewrapped(old: Sequence[bytes], new: Sequence[bytes]) -> dict[int, list[int]]:
    """Like `line_matching.rewrapped`, but leave out the lines in which the content of a string has changed."""
    sources = line_matching.rewrapped(old, new)
    for old_group, new_group in _wraps(sources):
        before = b"".join(old[at] for at in old_group)
        after = b"".join(new[at] for at in new_group)
        if line_matching.strings(before) != line_matching.strings(after):
            for at in new_group:
                del sources[at]
    return sources


def _wraps(sources: Mapping[int, Sequence[int]]) -> list[tuple[list[int], list[int]]]:
    """Split the result of `line_matching.rewrapped` into the smallest groups of old and new lines with the same text.

    ``sources`` maps each new line's index to the old lines that it is made of. Here old line 0 was wrapped into two
    lines, and old lines 1 and 2 were joined:

    >>> _wraps({0: [0], 1: [0], 2: [1, 2]})
    [([0], [0, 1]), ([1, 2], [2])]
    """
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
    """Return true if the line has only the parenthesis that ends a wrapped call."""
    return b")" in text and not unwrapped(text)


def _without_final_newline_change(old: Sequence[Line], new: Sequence[bytes]) -> Sequence[Line]:
    r"""Return ``old`` without the record of a change that only gave a line of HEAD its final newline, or removed it.

    For the next writer who changes that line, it still counts as a line of HEAD.

    >>> ana = frozenset({Writer(("Ana",))})
    >>> old = [Line(b"main()", removed_by=ana), Line(b"main()\n", added_by=ana)]
    >>> _without_final_newline_change(old, new=[b"main(args)\n"]) == [Line(b"main()")]
    True
    """
    for index, (original, line) in enumerate(pairwise(old)):
        is_replaced = original.removed_by and not original.added_by and line.added_by and not line.removed_by
        differs_in_end = original.text.endswith(b"\n") != line.text.endswith(b"\n")
        if is_replaced and differs_in_end and without_end(original.text) == without_end(line.text):
            # Drop the changed line. HEAD's line stays marked as removed only if the write brings its text back.
            return [*old[:index], original if original.text in new else Line(original.text), *old[index + 2 :]]
    return old
