"""Keep the owners of the uncommitted lines that a write moves, within one hunk or from one hunk to another.

When Ben moves a function that Ana has added, the diff shows a removal and an addition. The functions here pair the two,
so that the lines stay Ana's. `line_owners.write` calls them.

A `Segment` is one hunk. Its ``leaving`` lines are the old lines that have no partner yet, and its ``arriving`` lines
are the new lines without one. `Segment.take_over` pairs two lines. This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence

from synapse_git.history.lines import (
    equal_blocks,
    line_matching,
)
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.marked_lines import (
    is_foreign,
)
from synapse_git.history.lines.segments import Segment
from synapse_git.history.lines.writers import Writer

_DECLARATION = re.compile(rb"\s*(?:%b)\s" % b"|".join(sorted(line_matching.DECLARATIONS)))


def pair_staying(segments: Sequence[Segment], writer: Writer) -> None:
    """Pair the lines that only change their layout, so that none is mistaken for an equal line that has moved.

    Say HEAD has `x=1` in one function, and Ana has added `x=1` to another. A formatter makes both `x = 1`. Each new
    line is paired with the old line in its own hunk, so Ana keeps the line in her function.
    """
    if not any(segment.old[index].added_by for segment in segments for index in segment.leaving):
        return
    for segment in segments:
        for at_old, at_new in segment.staying():
            if segment.old[at_old].added_by:
                segment.take_over(at_new, segment, at_old, writer)
            else:
                # A line that nobody added is HEAD's, and has no owners to keep. Mark its new version, so that it is not
                # paired with an uncommitted line.
                segment.of_head.add(at_new)


def follow_blocks(segments: Sequence[Segment], writer: Writer) -> None:
    """Give each line of a block that moves within the file the owners of the line at the same position.

    Say Ben moves a function of HEAD in which Ana has added a second `return None`. Only its position in the function
    tells her line from HEAD's.
    """
    if len(segments) < 2 or not any(segment.old[at].added_by for segment in segments for at in segment.leaving):
        return
    leaving, arriving, removed, added = [], [], [], []
    for segment in segments:
        leaving.append(list(segment.leaving))
        arriving.append([at for at in segment.arriving if at not in segment.of_head])
        removed.append([segment.old[at].text for at in leaving[-1]])
        added.append([segment.new[at] for at in arriving[-1]])
    # `old` and `new` are positions: `run` is the index of a segment, and `row` an index into its list above.
    for old, new in equal_blocks.pair_lines(removed, added).items():
        source, at_old = segments[old.run], leaving[old.run][old.row]
        target, at_new = segments[new.run], arriving[new.run][new.row]
        if not source.old[at_old].added_by:
            target.of_head.add(at_new)
            target.has_moved_code |= source is not target
        # The pairing ignores whitespace, even inside strings. But `sep = " "` to `sep = ""` is more than a move.
        elif line_matching.strings(source.old[at_old].text) == line_matching.strings(target.new[at_new]):
            target.take_over(at_new, source, at_old, writer)


def follow_moves(segments: Sequence[Segment], writer: Writer) -> None:
    """Keep the owners of each uncommitted line that is reindented, or that moves without a block around it.

    If Ben puts `if ready:` above Ana's `start()` and indents her line, that line stays hers.
    """
    leaving = defaultdict[object, list[tuple[Segment, int]]](list)

    def key(segment: Segment, text: bytes) -> object:
        # A `}` that goes here and a `}` that appears elsewhere are unrelated. So a blank line or a lone bracket is
        # paired only within its own segment.
        return line_matching.canonical(text) if is_significant(text) else (segment.low, fingerprint(text))

    for segment in reversed(segments):
        for index in reversed(segment.leaving):
            if segment.old[index].added_by:
                leaving[key(segment, segment.old[index].text)].append((segment, index))
    for segment in segments if leaving else ():
        for index in list(segment.arriving):
            if index in segment.of_head:
                continue
            if sources := leaving.get(key(segment, segment.new[index])):
                segment.take_over(index, *sources.pop(), writer)


def follow_redeclarations(segments: Sequence[Segment], writer: Writer) -> None:
    """Keep the owners of another writer's declaration that gets a new keyword (`var` to `const`), wherever it moves.

    If several declarations are equal, they are left to `Segment.follow_renames`, which pairs them by position.
    """
    # The leaving and the arriving declarations, by their text after the keyword.
    sides = defaultdict[object, tuple[list[tuple[Segment, int]], list[tuple[Segment, int]]]](lambda: ([], []))
    for segment in segments:
        leaving = ((at, segment.old[at].text) for at in segment.leaving)
        arriving = ((at, segment.new[at]) for at in segment.arriving)
        for side, texts in enumerate((leaving, arriving)):
            for at, text in texts:
                if keyword := _DECLARATION.match(text):
                    sides[line_matching.canonical(text[keyword.end() :])][side].append((segment, at))
    # Each pair is the leaving and the arriving declarations with one text. The pattern needs exactly one of each.
    for pair in sides.values():
        match pair:
            case [(source, at)], [(target, index)] if is_foreign(source.old[at], writer):
                target.take_over(index, source, at, writer)
