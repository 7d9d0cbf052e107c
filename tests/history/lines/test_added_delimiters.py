"""Ben adds lines without a letter or digit around a line of Ana's."""

import pytest

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import split
from synapse_git.history.lines.writers import Writer

ANA, BEN = Writer(("ana",)), Writer(("ben",))


def owners_of_lines_around(above, below):
    lines = line_owners.from_head(split(b"start();\n"))
    for writer, text in ((ANA, "start();\ncheck();\n"), (BEN, f"start();\n{above}\ncheck();\n{below}\n")):
        written = line_owners.write(lines, writer, split(text.encode()))
        lines = line_owners.assign_fresh(written.lines, frozenset({writer}))
    _, first, anas, last = lines
    assert anas.added_by == {ANA}
    return first.added_by | last.added_by


@pytest.mark.parametrize(("above", "below"), [("/*", "*/"), ('"""', '"""'), ("<!--", "-->"), ("{/*", "*/}")])
def test_comment_and_string_delimiters_belong_to_their_writer(above, below):
    assert owners_of_lines_around(above, below) == {BEN}


@pytest.mark.parametrize(("above", "below"), [("", "  "), ("(", ");"), ("[{", "}],")])
def test_blank_lines_and_brackets_belong_to_the_neighbouring_line(above, below):
    assert owners_of_lines_around(above, below) == {ANA}
