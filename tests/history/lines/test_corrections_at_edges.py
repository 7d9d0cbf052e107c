"""The user adds a line between an agent's last line of code and a blank line of the same agent."""

import pytest

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer

AGENT = frozenset({Writer(("claude-1",))})


@pytest.mark.parametrize(("saved", "corrects"), [(b"    close()\n", AGENT), (b"LIMIT = 3\n", NOBODY)])
def test_the_new_line_is_a_correction_only_inside_the_agents_block(saved, corrects):
    lines = [Line(b"def run():\n", AGENT), Line(b"    work()\n", AGENT), Line(b"\n", AGENT), Line(b"main()\n")]
    texts = line_owners.current(lines)
    texts.insert(2, saved)
    assert line_owners.write(lines, PERSON, texts).lines[2].corrects == corrects
