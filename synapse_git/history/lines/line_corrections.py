"""Find the user's corrections of an agent's lines, in one hunk of a saved file.

Say the agent Ana has written `limit = 30` and not committed it, and the user changes that to `limit = 25` in an editor.
That is a "correction": it remains the user's change, but it is included in Ana's commit. So is a line that the user
inserts between two of Ana's lines. This can only be seen at the time of the save, so the result is stored with each
line: its ``corrects`` names Ana.

Start at `find`. `Writers` is a set of agents or the user, and `NOBODY` is the empty set. A line is "significant" if it
has a letter or digit. This module does no I/O.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple, Protocol

from synapse_git.history.lines import line_order
from synapse_git.history.lines.line_matching import edited_pairs, is_significant
from synapse_git.history.lines.writers import NOBODY, Writers


class Correctable(line_order.Marked, Protocol):
    """A `line_owners.Line`. It has no ``added_by`` if it is HEAD's, and no ``removed_by`` if it is in the file now."""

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
    agents_by_line = [_agents_of(line) for line in leaving.values() if is_significant(line.text)]
    # The hunk replaces no agent's code, so its new lines correct nobody.
    if not any(agents_by_line):
        return Corrections(removed, {})
    # The user has replaced Ana's `limit = 30` and nobody else's code. The replacement need not resemble her line.
    if all(line_order.overlap(agents, agents_by_line[0]) for agents in agents_by_line):
        return Corrections(removed, dict.fromkeys(_replacement(leaving, arriving), agents_by_line[0]))
    # The hunk replaces an agent's lines together with other lines, as in the example above. A new line then counts as a
    # correction only if it is an edited version of an agent's line. `edited_pairs` pairs such similar lines.
    old_indexes, new_indexes = list(leaving), list(arriving)
    old_texts = [line.text for line in leaving.values()]
    corrections = Corrections({}, {})
    for old_row, new_row in edited_pairs(old_texts, list(arriving.values())):
        old_index, new_index = old_indexes[old_row], new_indexes[new_row]
        corrections.removed[old_index] = corrections.added[new_index] = removed[old_index]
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
    blank_rows = [row for row, text in enumerate(new_texts) if not text.strip()]
    # If the old lines had a blank line too, a new blank line does not mark a separate addition.
    if not blank_rows or any(not text.strip() for text in old_texts):
        return indexes
    edited_rows = [new_row for _, new_row in edited_pairs(old_texts, new_texts)]
    if not edited_rows:
        # `limit = 30` became `run()`, a blank line and `def main():`. Neither part resembles it, so neither counts. But
        # blank lines at the very end, as a formatter adds them, separate nothing.
        has_several_parts = any(text.strip() for text in new_texts[blank_rows[0] :])
        return [] if has_several_parts else indexes[: blank_rows[0]]
    # Take the edited lines, and their neighbours up to the nearest blank line on each side.
    start = max((row + 1 for row in blank_rows if row < edited_rows[0]), default=0)
    end = min((row for row in blank_rows if row > edited_rows[-1]), default=len(indexes))
    return indexes[start:end]


def enclosing_agents(above: Iterable[Correctable], below: Iterable[Correctable]) -> Writers:
    """Return the agents who wrote the lines on both sides of a hunk, or `NOBODY` if the sides have different writers.

    ``above`` and ``below`` each begin with the line nearest to the hunk.
    """
    upper = _nearest(above)
    return upper if line_order.overlap(upper, _nearest(below)) else NOBODY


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
