"""Find the person's corrections in one hunk of a save. Pure.

A correction replaces an agent's uncommitted lines, or is written between two of them. It stays the person's change,
but goes with that agent's commit. Only the save itself shows this, so the result is stored with the line owners.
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
    """The corrected agents, by the index of each line that the hunk removes or adds."""

    removed: dict[int, Writers]
    added: dict[int, Writers]


def find(leaving: Mapping[int, Correctable], arriving: Mapping[int, bytes], around: Writers) -> Corrections:
    """``leaving``, ``arriving``: the hunk's lines by their indexes. ``around``: from `enclosing_agents`."""
    if around and arriving:
        return Corrections(dict.fromkeys(leaving, around), dict.fromkeys(arriving, around))
    removed = {index: _agents_of(line) for index, line in leaving.items()}
    replaced = [_agents_of(line) for line in leaving.values() if is_significant(line.text)]
    if not any(replaced):
        return Corrections(removed, {})
    if all(line_order.overlap(agents, replaced[0]) for agents in replaced):
        return Corrections(removed, dict.fromkeys(_replacement(leaving, arriving), replaced[0]))
    # The hunk also changes other lines, so only the edits of the agent's own count.
    old_indexes, new_indexes = list(leaving), list(arriving)
    old_texts = [line.text for line in leaving.values()]
    found = Corrections({}, {})
    for at_old, at_new in edited_pairs(old_texts, list(arriving.values())):
        old, new = old_indexes[at_old], new_indexes[at_new]
        found.removed[old] = found.added[new] = removed[old]
    return found


def _replacement(leaving: Mapping[int, Correctable], arriving: Mapping[int, bytes]) -> list[int]:
    """The indexes of the new lines that stand for ``leaving``. A new blank line sets the person's own work apart."""
    indexes, new_texts = list(arriving), list(arriving.values())
    old_texts = [line.text for line in leaving.values()]
    blanks = [at for at, text in enumerate(new_texts) if not text.strip()]
    if not blanks or not all(map(bytes.strip, old_texts)):
        return indexes
    edits = [at_new for _, at_new in edited_pairs(old_texts, new_texts)]
    if not edits:
        return []
    start = max((at + 1 for at in blanks if at < edits[0]), default=0)
    end = min((at for at in blanks if at > edits[-1]), default=len(indexes))
    return indexes[start:end]


def enclosing_agents(above: Iterable[Correctable], below: Iterable[Correctable]) -> Writers:
    """The agent that has written the lines on both sides of a hunk. Each side begins with the nearest line."""
    upper = _nearest(above)
    if line_order.overlap(upper, _nearest(below)):
        return upper
    return NOBODY


def _nearest(lines: Iterable[Correctable]) -> Writers:
    """A diff may take a blank line or a bracket of the agent for one of HEAD, so those are skipped."""
    for line in lines:
        if not line.removed_by and (_agents_of(line) or is_significant(line.text)):
            return _agents_of(line)
    return NOBODY


def _agents_of(line: Correctable) -> Writers:
    """The agents whose commit has this line."""
    agents = set(line.corrects)
    for writer in line.added_by:
        if writer.agents and writer.how != "git" and not writer.is_uncertain:
            agents.add(writer)
    return frozenset(agents)
