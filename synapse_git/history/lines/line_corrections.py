"""Find the user's corrections of an agent's lines, in one hunk of a saved file.

A correction replaces an agent's uncommitted lines, or is inserted between two of them. It remains the user's change,
but it is included in that agent's commit. This can only be seen at the time of the save, so the result is stored with
each line, in `Line.corrects`. This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple, Protocol

from synapse_git.history.lines import line_order
from synapse_git.history.lines.line_matching import edited_pairs, is_significant
from synapse_git.history.lines.writers import NOBODY, Writers


class Correctable(line_order.Marked, Protocol):
    """A `line_owners.Line`."""

    @property
    def corrects(self) -> Writers: ...


class Corrections(NamedTuple):
    """The agents whom a hunk corrects, by the index of each line that it removes or adds."""

    removed: dict[int, Writers]
    added: dict[int, Writers]


def find(leaving: Mapping[int, Correctable], arriving: Mapping[int, bytes], around: Writers) -> Corrections:
    """Return which agents each line of the user's hunk corrects.

    Args:
        leaving: the lines that the hunk removes, by index.
        arriving: the lines that the hunk adds, by index.
        around: the agents who wrote the lines on both sides of the hunk, from `enclosing_agents`.

    The user replaces Ana's `limit = 30`. If the same hunk also edits a line of HEAD, that edit is no correction:

    >>> from synapse_git.history.lines.marked_lines import Line
    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> leaving = {0: Line(b"limit = 30", added_by=ana), 1: Line(b"print(total, end)")}
    >>> find(leaving, arriving={0: b"limit = 25", 1: b"print(total, sep)"}, around=NOBODY).added == {0: ana, 1: NOBODY}
    True
    """
    # The hunk adds lines in the middle of an agent's code, so all of the hunk corrects that agent.
    if around and arriving:
        return Corrections(dict.fromkeys(leaving, around), dict.fromkeys(arriving, around))
    removed = {index: _agents_of(line) for index, line in leaving.items()}
    replaced = [_agents_of(line) for line in leaving.values() if is_significant(line.text)]
    if not any(replaced):
        return Corrections(removed, {})
    # The user has replaced Ana's `limit = 30` and nobody else's code. The replacement need not resemble her line.
    if all(line_order.overlap(agents, replaced[0]) for agents in replaced):
        return Corrections(removed, dict.fromkeys(_replacement(leaving, arriving), replaced[0]))
    # The hunk replaces an agent's lines together with other lines. A new line then counts as a correction only if it is
    # an edited version of an agent's line.
    old_indexes, new_indexes = list(leaving), list(arriving)
    old_texts = [line.text for line in leaving.values()]
    corrections = Corrections({}, {})
    for at_old, at_new in edited_pairs(old_texts, list(arriving.values())):
        old, new = old_indexes[at_old], new_indexes[at_new]
        corrections.removed[old] = corrections.added[new] = removed[old]
    return corrections


def _replacement(leaving: Mapping[int, Correctable], arriving: Mapping[int, bytes]) -> list[int]:
    """Return the indexes of the new lines that replace ``leaving``.

    Lines beyond a new blank line are a separate addition by the user:

    >>> from synapse_git.history.lines.marked_lines import Line
    >>> _replacement({0: Line(b"limit = 30")}, {0: b"limit = 25", 1: b"", 2: b"def main(): ..."})
    [0]
    """
    indexes, new_texts = list(arriving), list(arriving.values())
    old_texts = [line.text for line in leaving.values()]
    blanks = [at for at, text in enumerate(new_texts) if not text.strip()]
    if not blanks or not all(map(bytes.strip, old_texts)):
        return indexes
    edits = [at_new for _, at_new in edited_pairs(old_texts, new_texts)]
    if not edits:
        # Blank lines at the end, as a formatter adds them, separate nothing.
        return [] if any(map(bytes.strip, new_texts[blanks[0] :])) else indexes[: blanks[0]]
    start = max((at + 1 for at in blanks if at < edits[0]), default=0)
    end = min((at for at in blanks if at > edits[-1]), default=len(indexes))
    return indexes[start:end]


def enclosing_agents(above: Iterable[Correctable], below: Iterable[Correctable]) -> Writers:
    """Return the agents who wrote the lines on both sides of a hunk, or `NOBODY` if the sides have different writers.

    ``above`` and ``below`` each begin with the line nearest to the hunk.
    """
    upper = _nearest(above)
    if line_order.overlap(upper, _nearest(below)):
        return upper
    return NOBODY


def _nearest(lines: Iterable[Correctable]) -> Writers:
    """Return the agents of the first line that is still in the file.

    Blank lines and lone brackets without an agent are skipped: a diff may have mistaken the agent's line for HEAD's.
    """
    for line in lines:
        if not line.removed_by and (_agents_of(line) or is_significant(line.text)):
            return _agents_of(line)
    return NOBODY


def _agents_of(line: Correctable) -> Writers:
    """Return the agents whose commit would include this line."""
    agents = set(line.corrects)
    for writer in line.added_by:
        # Leave out the user, who has no ``agents``, and lines that a merge or rebase wrote. Also leave out an
        # "uncertain" writer, who may be any of several sessions or may be the user.
        if writer.agents and writer.how != "git" and not writer.is_uncertain:
            agents.add(writer)
    return frozenset(agents)
