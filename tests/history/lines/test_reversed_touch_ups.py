"""Ben renames or indents a line that Ana has edited, and then takes that back."""

import pytest

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import split
from synapse_git.history.lines.writers import Writer

ANA, BEN = Writer(("ana",)), Writer(("ben",))


def calls(name, argument="", indent=""):
    return split(f"{indent}f({name}{argument})\nz\n{indent}g({name})\n".encode())


def written(lines, writer, *versions):
    for texts in versions:
        lines = line_owners.assign_fresh(line_owners.write(lines, writer, texts).lines, frozenset({writer}))
    return lines


def only(writer, lines):
    return line_owners.with_only(lines, {writer}.__contains__)


EDITED = written(line_owners.from_head(calls("old")), ANA, calls("old", ", 1"))


@pytest.mark.parametrize(
    "versions",
    [
        pytest.param([calls("new", ", 1")], id="rename"),
        pytest.param([calls("old", ", 1", indent="  ")], id="indentation"),
        pytest.param([calls(name, ", 1") for name in ("new", "newer", "new")], id="two renames"),
    ],
)
def test_a_reversed_touch_up_leaves_no_trace(versions):
    lines = written(EDITED, BEN, *versions, calls("old", ", 1"))
    assert only(BEN, lines) == calls("old")
    assert lines == EDITED


def test_reversing_the_second_rename_keeps_the_first():
    lines = written(EDITED, BEN, *(calls(name, ", 1") for name in ("new", "newer", "new")))
    assert only(BEN, lines) == calls("new")


def test_a_reversal_in_one_place_keeps_the_touch_up_of_an_equal_line():
    lines = written(line_owners.from_head(split(b"f(a)\nz\nf(a)\n")), ANA, split(b"f(a, 1)\nz\nf(a, 1)\n"))
    lines = written(lines, BEN, split(b"  f(a, 1)\nz\n  f(a, 1)\n"), split(b"f(a, 1)\nz\n  f(a, 1)\n"))
    assert only(BEN, lines) == split(b"f(a)\nz\n  f(a)\n")


def test_a_reversal_leaves_a_line_of_head_that_the_touch_up_did_not_change():
    edited = written(line_owners.from_head(calls("new")[:1] + calls("old")[1:]), ANA, calls("old", ", 1"))
    assert written(edited, BEN, calls("new", ", 1"), calls("old", ", 1")) == edited
