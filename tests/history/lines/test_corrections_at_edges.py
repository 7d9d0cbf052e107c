"""The user's corrections at the edges of an agent's lines: next to a blank line, or to a reformatted line."""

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


def corrections(lines, saved):
    """Return the lines of the user's save that correct the agent."""
    written = line_owners.write(lines, PERSON, saved.splitlines(keepends=True))
    return [line.text for line in written.lines if line.corrects == AGENT and not line.removed_by]


def test_an_insertion_is_a_correction_although_the_save_reformats_its_neighbour():
    lines = [Line(b"cart = load(user)\n", AGENT), Line(b"total = price(cart,tax)\n", AGENT)]
    saved = b"cart = load(user)\ncheck(cart)\ntotal = price(cart, tax)\nLIMIT = 3\n"
    assert corrections(lines, saved) == [b"check(cart)\n"]


def test_an_insertion_below_the_users_reformatted_line_is_no_correction():
    mine = Line(b"show(cart,user)\n", frozenset({PERSON}))
    lines = [Line(b"cart = load(user)\n", AGENT), mine, Line(b"total = price(cart)\n", AGENT)]
    assert corrections(lines, b"cart = load(user)\nshow(cart, user)\nLIMIT = 3\ntotal = price(cart)\n") == []


@pytest.mark.parametrize(("saved", "found"), [(b"LIMIT = 3\n\n", [b"LIMIT = 3\n"]), (b"\nLIMIT = 3\n", [])])
def test_a_replacement_is_a_correction_unless_a_blank_line_sets_it_apart(saved, found):
    lines = [Line(b"cart = load(user)\n", AGENT), Line(b"print(cart)\n", AGENT), Line(b"main()\n")]
    assert corrections(lines, b"cart = load(user)\n" + saved + b"main()\n") == found
