"""Keep the owners of the uncommitted lines that a write moves, within one hunk or from one hunk to another.

When Ben moves a function that Ana has added, the diff shows a removal and an addition. The functions here pair the two,
so that the lines stay Ana's. `line_owners.write` calls them in the order of this file, and each sees only the lines
that the earlier ones have left unpaired.

A `Segment` is one hunk of Ben's write. These parts of it are used here:

- ``old`` has its lines before the write. ``added_by`` says who added such a line, and is empty for a line of HEAD.
- ``new`` has its texts after the write.
- ``leaving`` has the indexes in ``old`` that have no partner yet, and ``arriving`` has those in ``new``.
- ``target.take_over(new_index, source, old_index, writer)`` pairs ``target.new[new_index]`` with
  ``source.old[old_index]``. The new line gets the old line's owners, and both leave ``arriving`` and ``leaving``.
- ``of_head`` has the indexes in ``new`` that are a line of HEAD in another layout or place. Such a line has no owners
  to keep. It is noted so that an equal line of Ana's is not paired with it.

This module does no I/O.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence

from synapse_git.history.lines import equal_blocks, line_matching
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.marked_lines import is_foreign
from synapse_git.history.lines.segments import Segment
from synapse_git.history.lines.writers import Writer

# The keyword at the start of a declaration, such as `const ` or `let `.
_DECLARATION = re.compile(rb"\s*(?:%b)\s" % b"|".join(sorted(line_matching.DECLARATIONS)))


def pair_staying(segments: Sequence[Segment], writer: Writer) -> None:
    """Pair the lines that only change their layout, so that none is mistaken for an equal line that has moved.

    Say HEAD has `x=1` in one function, and Ana has added `x=1` to another. A formatter makes both `x = 1`. Each new
    line is paired with the old line in its own hunk, so Ana keeps the line in her function.
    """
    if not any(segment.old[index].added_by for segment in segments for index in segment.leaving):
        return
    for segment in segments:
        for old_index, new_index in segment.staying():
            if segment.old[old_index].added_by:
                segment.take_over(new_index, segment, old_index, writer)
            else:
                segment.of_head.add(new_index)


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
    # The four lists have one item for each segment. In a position, ``run`` selects that item, and ``row`` a line in it.
    for cut, pasted in equal_blocks.pair_lines(removed, added).items():
        source, old_index = segments[cut.run], leaving[cut.run][cut.row]
        target, new_index = segments[pasted.run], arriving[pasted.run][pasted.row]
        if not source.old[old_index].added_by:
            target.of_head.add(new_index)
            # With this flag, the blank lines around the moved code count as part of Ben's move.
            target.has_moved_code |= source is not target
        # The pairing ignores whitespace, even inside strings. But `sep = " "` to `sep = ""` is more than a move.
        elif line_matching.strings(source.old[old_index].text) == line_matching.strings(target.new[new_index]):
            target.take_over(new_index, source, old_index, writer)


def follow_moves(segments: Sequence[Segment], writer: Writer) -> None:
    """Keep the owners of each uncommitted line that is reindented, or that moves without a block around it.

    If Ben puts `if ready:` above Ana's `start()` and indents her line, that line stays hers.
    """
    sources_by_key = defaultdict[object, list[tuple[Segment, int]]](list)

    def key(segment: Segment, text: bytes) -> object:
        """Return a value that is equal for two lines that may be paired. It ignores their layout."""
        # A `}` that goes here and a `}` that appears elsewhere are unrelated. So the key of a blank line or a lone
        # bracket includes ``low``, the position of its segment.
        return line_matching.canonical(text) if is_significant(text) else (segment.low, fingerprint(text))

    # Collect from the bottom up, so that `pop` below takes equal lines from the top down.
    for segment in reversed(segments):
        for old_index in reversed(segment.leaving):
            if segment.old[old_index].added_by:
                sources_by_key[key(segment, segment.old[old_index].text)].append((segment, old_index))
    for target in segments if sources_by_key else ():
        for new_index in [index for index in target.arriving if index not in target.of_head]:
            if sources := sources_by_key.get(key(target, target.new[new_index])):
                source, old_index = sources.pop()
                target.take_over(new_index, source, old_index, writer)


def follow_redeclarations(segments: Sequence[Segment], writer: Writer) -> None:
    """Keep the owners of another writer's declaration that gets a new keyword, wherever it moves.

    If Ben turns Ana's `var total = 0` into `const total = 0` and moves it, the line stays hers. If several declarations
    are equal, they are left to `Segment.follow_renames`, which pairs them by position.
    """
    leaving = _declarations((segment, at, segment.old[at].text) for segment in segments for at in segment.leaving)
    arriving = _declarations((segment, at, segment.new[at]) for segment in segments for at in segment.arriving)
    for declared, sources in leaving.items():
        match sources, arriving.get(declared):
            # There is exactly one of each, and the old line is an uncommitted line of somebody other than Ben.
            case [(source, old_index)], [(target, new_index)] if is_foreign(source.old[old_index], writer):
                target.take_over(new_index, source, old_index, writer)


def _declarations(lines: Iterable[tuple[Segment, int, bytes]]) -> dict[object, list[tuple[Segment, int]]]:
    """Group the segment and the index of each declaration by its text after the keyword, such as `total = 0`."""
    places = defaultdict[object, list[tuple[Segment, int]]](list)
    for segment, index, text in lines:
        if keyword := _DECLARATION.match(text):
            places[line_matching.canonical(text[keyword.end() :])].append((segment, index))
    return places
