"""One writer deletes a function, and another adds one with the same boilerplate at that place."""

import pytest

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import Writer


def functions(*names):
    body = "def NAME(value):\n    if not value:\n        return None\n    return NAME_of(value)\n\n"
    return line_matching.split("".join(body.replace("NAME", name) for name in names).encode())


def write(lines, agent, texts):
    writer = Writer((agent,))
    written = line_owners.write(lines, writer, texts)
    return line_owners.assign_fresh(written.lines, frozenset({writer})), written.undone


def alone(lines, agent):
    return line_owners.with_only(lines, lambda writer: writer.may_be(agent))


@pytest.mark.parametrize("deletes_first", [True, False])
def test_both_blocks_stay_whole(deletes_first):
    lines = line_owners.from_head(functions("first", "old", "last"))
    steps = [("adder", functions("first", "old", "new", "last")), ("deleter", functions("first", "new", "last"))]
    if deletes_first:
        steps = [("deleter", functions("first", "last")), ("adder", functions("first", "new", "last"))]
    for agent, texts in steps:
        lines, undone = write(lines, agent, texts)
        assert undone == []
    assert alone(lines, "deleter") == functions("first", "last")
    assert alone(lines, "adder") == functions("first", "old", "new", "last")


def test_restoring_the_deleted_function_still_undoes_the_deletion():
    head = functions("first", "old", "last")
    lines, _ = write(line_owners.from_head(head), "deleter", functions("first", "last"))
    lines, undone = write(lines, "adder", head)
    assert not line_owners.owners(lines)
    assert [hunk.owners for hunk in undone] == [{Writer(("deleter",))}]
