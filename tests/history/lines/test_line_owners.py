"""Line owners where a diff is ambiguous or a file is unusual. These tests use no repository."""

from textwrap import indent

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from synapse_git.history.lines import line_matching, line_owners, new_head
from synapse_git.history.lines.writers import Writer, names
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.file_owners import Ownership, content_of

ANA, BEN, CY = (Writer((name,)) for name in ("ana", "ben", "cy"))
GUESS = Writer(("cy",), "probably")


class File:
    def __init__(self, head):
        self.lines = line_owners.from_head(split(head))
        self.undone = []

    def write(self, writer, text, **given):
        written = line_owners.write(self.lines, writer, split(text), **given)
        self.lines = line_owners.assign_fresh(written.lines, frozenset({writer}))
        self.undone = names(*hunk.owners for hunk in written.undone if hunk.size)
        return self

    def of(self, *writers):
        return b"".join(line_owners.with_only(self.lines, writers.__contains__)).decode()

    def owners(self):
        return names(line_owners.owners(self.lines))


def split(text):
    return line_matching.split(text.encode())


def test_adjacent_changes_are_separated():
    file = File("a\nb\nc\n").write(ANA, "a\nana\nc\n").write(BEN, "a\nana\nben\n")
    assert (file.of(ANA), file.of(BEN), file.undone) == ("a\nana\nc\n", "a\nb\nben\n", [])


@pytest.mark.parametrize(
    ("written", "formatted"),
    [
        ("call(first, second)\n", "    call(first, second)\n"),
        ("call('first')\n", 'call("first");\n'),
        ("call(first, second)\n", "call(\n    first,\n    second,\n)\n"),
        ("call(\n    first,\n    second,\n)\n", "call(first, second)\n"),
        ("value = first + second\n", "value = (\n    first\n    + second\n)\n"),
        ("def one(): ...\ndef two(): ...\n", "def one(): ...\n\n\ndef two(): ...\n\n"),
        ("one two three\nfour five\n", "one two\nthree four five\n"),
    ],
)
def test_a_formatter_keeps_the_owners_of_uncommitted_lines(written, formatted):
    file = File("top\nend\n").write(ANA, f"top\n{written}end\n").write(BEN, f"top\n{formatted}end\n")
    assert (file.owners(), file.undone) == (["ana"], [])
    assert file.of(ANA) == f"top\n{formatted}end\n"


def test_reformatting_committed_lines_belongs_to_the_formatters_writer():
    file = File("old\nend\n").write(ANA, "old\nend\nnew\n").write(BEN, "  old\nend\n  new\n")
    assert (file.of(ANA), file.of(BEN)) == ("old\nend\n  new\n", "  old\nend\n")


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    ("above", "added", "below"),
    [
        pytest.param("boil\nstir\n\n", "salt\nstir\n", "", id="equal line above"),
        pytest.param("if hot\n  stir\n", "  if dry\n    pour\n  end\n", "end\n", id="nested ends"),
        pytest.param("if hot {\n  stir\n", "  if dry {\n    pour\n  }\n", "}\n", id="nested brackets"),
        pytest.param("if hot {\n  stir\n", "  pour\n", "}\n\nserve\n", id="committed bracket below"),
    ],
)
def test_indenting_a_whole_file_keeps_equal_lines_apart(above, added, below, line_end):
    written = above + added + below
    wrapped = f"begin\n{indent(written, '  ')}finish\n"
    file = File((above + below).replace("\n", line_end))
    file.write(ANA, written.replace("\n", line_end)).write(BEN, wrapped.replace("\n", line_end))
    assert file.of(ANA) == (above + indent(added, "  ") + below).replace("\n", line_end)
    assert file.of(BEN) == f"begin\n{indent(above + below, '  ')}finish\n".replace("\n", line_end)
    assert file.undone == []


def test_indenting_a_committed_line_does_not_hide_the_removal_of_an_equal_one():
    file = File("stir\nboil\nserve\n").write(ANA, "stir\nboil\nserve\nstir\n").write(BEN, "  stir\nboil\nserve\n")
    assert (file.owners(), file.undone) == (["ben"], ["ana"])


def test_restoring_the_indentation_of_nested_blocks_leaves_no_owner():
    head = "if hot\n  if dry\n    pour\n  end\nend\n"
    assert File(head).write(ANA, indent(head, "  ")).write(BEN, head).owners() == []


def test_lines_of_two_writers_that_are_joined_belong_to_both():
    file = File("").write(ANA, "first,\n").write(BEN, "first,\nsecond\n").write(CY, "first, second\n")
    assert file.of(ANA) == file.of(BEN) == "first, second\n"


def test_a_known_writer_takes_over_an_edited_line_but_a_guessed_one_does_not():
    def edited(writer):
        return File("").write(ANA, "timeout = 10\n").write(writer, "timeout = 20\n")

    assert (edited(GUESS).owners(), edited(GUESS).undone) == (["ana"], [])
    assert (edited(BEN).of(ANA), edited(BEN).of(ANA, BEN), edited(BEN).undone) == (
        "timeout = 10\n",
        "timeout = 20\n",
        [],
    )


def test_only_an_exact_edit_may_replace_a_line_with_anything():
    assert File("").write(ANA, "timeout = 10\n").write(BEN, "other\n").undone == ["ana"]
    assert File("").write(ANA, "timeout = 10\n").write(BEN, "other\n", exact=True).undone == []


def test_a_block_that_ends_like_its_neighbour_does_not_split_it():
    first, second = "def a():\n    pass\n\n", "def b():\n    pass\n\n"
    file = File("top\n").write(ANA, f"top\n{first}").write(BEN, f"top\n{first}{second}")
    assert (file.of(ANA), file.of(BEN)) == (f"top\n{first}", f"top\n{second}")


def test_a_writer_removes_its_own_copy_of_two_equal_lines():
    file = File("x\n").write(ANA, "x\nsame\n").write(BEN, "x\nsame\nsame\n").write(BEN, "x\nsame\n")
    assert (file.owners(), file.undone) == (["ana"], ["ben"])


def test_a_missing_final_newline_never_joins_two_lines():
    file = File("last").write(ANA, "last\nana").write(BEN, "last\nana\nben")
    assert (file.of(ANA, BEN), file.undone) == ("last\nana\nben", [])
    assert file.of(ANA).split() == ["last", "ana"]
    assert file.of(BEN).split() == ["last", "ben"]


def test_moving_new_lines_past_a_committed_line_changes_no_owner():
    file = File("head\n").write(ANA, "one\ntwo\nhead\n").write(BEN, "head\none\ntwo\n")
    assert (file.owners(), file.undone) == (["ana"], [])


def test_restoring_a_lines_indentation_leaves_it_without_an_owner():
    file = File("a\nb\n").write(ANA, "  a\n  b\n").write(BEN, "  a\nnew\n  b\n").write(CY, "a\nnew\nb\n")
    assert file.owners() == ["ben"]


def test_a_commit_of_some_lines_keeps_the_owners_of_the_rest():
    file = File("a\nb\n").write(ANA, "a\nsame\nb\n").write(BEN, "a\nsame\nsame\n")
    file.lines = new_head.rebase(file.lines, split(file.of(ANA)))
    assert (file.owners(), file.of(BEN)) == (["ben"], "a\nsame\nsame\n")


VERSIONS = st.lists(st.sampled_from(["a\n", "  a\n", "b\n", "f(a, b)\n", "f(\n", ")\n", "\n", "c"]), max_size=8)


@settings(max_examples=300, derandomize=True)
@given(VERSIONS, st.lists(st.tuples(st.sampled_from([ANA, BEN, GUESS]), VERSIONS, st.booleans()), max_size=5))
def test_selecting_no_writer_gives_head_and_all_writers_the_file(head, writes):
    """This holds for random versions with repeated lines, and the owners survive being packed for storage."""
    file = File("".join(head))
    for writer, texts, exact in writes:
        file.write(writer, "".join(texts), exact=exact)
        assert (file.of(), file.of(ANA, BEN, GUESS)) == ("".join(head), "".join(texts))
        owned = file_owners.Owned(file.lines)
        assert Ownership.of(owned).with_text(split("".join(texts))) == owned


def test_owners_that_do_not_fit_the_text_are_shared_by_all():
    file = File("").write(ANA, "a\n").write(BEN, "a\nb\n")
    owned = Ownership.of(file_owners.Owned(file.lines)).with_text(content_of(b"a\n", 0o100644).texts)
    assert (owned.lines, owned.whole) == (None, {ANA, BEN})


def test_a_formatter_that_adds_blank_lines_keeps_a_replaced_line_in_place():
    """A plain diff matches HEAD's blank line with the last new one, so that the lines below it seem to move up."""
    file = File("a = f(1,2)\n\nold = 1\nb = g(3,4)\nend\n").write(ANA, "a = f(1,2)\n\nnew(5,6)\nb = g(3,4)\nend\n")
    file.write(BEN, "a = f(1, 2)\n\n\nnew(5, 6)\n\nb = g(3, 4)\n\nend\n")
    assert [*filter(None, file.of(BEN).splitlines())] == ["a = f(1, 2)", "old = 1", "b = g(3, 4)", "end"]
    assert [*filter(None, file.of(ANA).splitlines())] == ["a = f(1,2)", "new(5, 6)", "b = g(3,4)", "end"]


def test_a_line_added_above_a_reformatted_line_stays_above_the_original():
    file = File("top\nf(1,2)\n\nend\n").write(BEN, "top\n\nf(1, 2)\nend\n").write(ANA, "top\n\nnew\nf(1, 2)\nend\n")
    assert file.of(ANA).split() == ["top", "new", "f(1,2)", "end"]
