"""Blocks that share boilerplate come back into a file, as by a stash pop."""

import pytest

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import PERSON, Writer

ANA, BEN, YOU = (frozenset({writer}) for writer in (Writer(("ana",)), Writer(("ben",)), PERSON))


def block(name, owners):
    texts = (f"{name} = load()", "if not ready:", "    raise NotReady()", f"save({name})")
    return [Line(f"{text}\n".encode(), owners) for text in texts]


@pytest.mark.parametrize("owners", [(YOU, ANA, YOU), (ANA, BEN, ANA), (BEN, YOU, ANA)])
def test_each_copy_of_a_line_goes_back_to_the_writer_of_its_block(owners):
    """The user's blocks were not stashed. They stand for committed lines that a conflict brings along."""
    lines = [*block(name, writers) for name, writers in zip(("cart", "tax", "user"), owners, strict=True)]
    stashed = line_owners.added_hunks(line for line in lines if line.added_by != YOU)
    popped = line_owners.write([], PERSON, line_owners.current(lines)).lines
    assert line_owners.assign_fresh(popped, YOU, stashed) == lines
