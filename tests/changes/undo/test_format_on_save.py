"""Test undoing a turn after the user's editor has reformatted the file on save.

Layout that the formatter added to the turn's lines is removed with them. Other lines keep their new layout.
"""

import pytest

from tests.changes.recorded import Recorded

# The file in HEAD, after the turn, after the user's save, and after the undo. None stands for no file.
FORMATTED = {
    "blank_line.py": (None, "import os\n\ndef f():\n    os.sep\n", "import os\n\n\ndef f():\n    os.sep\n", None),
    "blank_ends.txt": (None, "one\ntwo\n", "\none\ntwo\n\n", None),
    "final_newline.txt": (None, "one\ntwo", "one\ntwo\n", None),
    "indented.yaml": (None, "a:\n  b: 1\n", "a:\n    b: 1\n", None),
    "wrapped.js": (None, "if (a) { f('x', y) }", 'if (a) {\n  f(\n    "x",\n    y,\n  );\n}\n', None),
    "expanded.json": (None, '{"a":[1,2]}', '{\n  "a": [\n    1,\n    2\n  ]\n}\n', None),
    "reflowed.md": (None, "# T\none two\nthree four\n", "# T\n\none\ntwo three\nfour\n", None),
    "appended.py": ("a = 1\n", "a = 1\ndef f():\n    pass\n", "a = 1\n\n\ndef f():\n    pass\n", "a = 1\n"),
    "inserted.py": (
        "a = 1\n\nb = 2\n",
        "a = 1\n\ndef f(x,y): pass\nb = 2\n",
        "a = 1\n\n\ndef f(x, y):\n    pass\n\n\nb = 2\n",
        "a = 1\n\nb = 2\n",
    ),
    "appended.rb": ("a\n", "a\ndef f\nx\nend", "a\n\ndef f\n  x\nend\n", "a\n"),
    "no_newline.txt": ("one", "one\ntwo", "one\ntwo\n", "one"),
    "newline_below.sh": ("one\nend", "one\ntwo\nend", "one\ntwo\nend\n", "one\nend\n"),
    "edited.py": ("a\nf(x)\nb\n", "a\nf(x, y)\nb\n", "a\nf(\n    x,\n    y,\n)\nb\n", "a\nf(x)\nb\n"),
    "added.html": (
        "<ul>\n  <li>1</li>\n  <li>2</li>\n</ul>\n",
        "<ul>\n  <li>1</li>\n  <li>new</li>\n  <li>2</li>\n</ul>\n",
        "<ul>\n    <li>1</li>\n    <li>new</li>\n    <li>2</li>\n</ul>\n",
        "<ul>\n    <li>1</li>\n    <li>2</li>\n</ul>\n",
    ),
    "replaced.yaml": (
        "a:\n  b: 1\n  c: 2\n  d: 3\n",
        "a:\n  b: 1\n  c: 5\n  d: 3\n",
        "a:\n    b: 1\n    c: 5\n    d: 3\n",
        "a:\n    b: 1\n    c: 2\n    d: 3\n",
    ),
    "indented.py": (
        "def f():\n  a()\n  b()\n",
        "def f():\n  a()\n  if x:\n    y()\n  b()\n",
        "def f():\n    a()\n    if x:\n        y()\n    b()\n",
        "def f():\n    a()\n    b()\n",
    ),
    "deleted.yaml": ("a:\n  b: 1\n  c: 2\n", "a:\n  b: 1\n", "a:\n    b: 1\n", "a:\n    b: 1\n    c: 2\n"),
    "with_an_edit.py": ("a\nb\nc\n", "a\nb\nc\nd\n", "mine\na\n\nb\nc\n\nd\n", "mine\na\n\nb\nc\n"),
    "own_paragraph.md": ("top\n", "top\nnew\n", "top\nnew\n\nmine\n", "top\n\nmine\n"),
}
# The formatter has joined lines of the turn with older ones.
JOINED = {
    "joined.py": ("f(\n    x,\n)\n", "f(\n    x,\n    y\n)\n", "f(x, y)\n", "f(\n    x,\n)\n"),
    "paragraph.md": ("one two\nsix\n", "one two\nnew words\nsix\n", "one two new\nwords six\n", "one two\nsix\n"),
    "long.md": ("a b\ne f\ng h\n", "a b\nc d\ne f\ng h\n", "a b c\nd e\nf g h\n", "a b\ne f\ng h\n"),
}
# Here the indentation has a meaning, which the undo would change.
NESTED = {
    "new_parent.yaml": ("a:\nb: 1\n", "a:\nparent:\nb: 1\n", "a:\nparent:\n  b: 1\n"),
    "deleted_child.yaml": ("a:\n  b:\n    c: 2\n  d: 3\n", "a:\n  b:\n  d: 3\n", "a:\n    b:\n    d: 3\n"),
}


def saved_after_a_turn(box, path, committed, written, saved):
    repo = Recorded(box, {path: committed} if committed else {"other": "other\n"})
    repo.begin_turn("ana")
    repo.write("ana", path, written)
    box.write(path, saved)
    repo.record("you")
    return repo


@pytest.mark.parametrize("last", [True, False], ids=["turn", "writer"])
@pytest.mark.parametrize("path", FORMATTED)
def test_undo_removes_the_layout_added_to_the_undone_lines(box, path, last):
    *versions, expected = FORMATTED[path]
    repo = saved_after_a_turn(box, path, *versions)
    assert repo.undo("ana", last=last).left == []
    assert (repo.read(path) if path in repo.picture() else None) == expected


@pytest.mark.parametrize("path", NESTED)
def test_an_undo_that_would_change_the_nesting_is_refused(box, path):
    assert saved_after_a_turn(box, path, *NESTED[path]).undo("ana", last=True).refused


@pytest.mark.parametrize("path", JOINED)
def test_lines_joined_with_a_turns_lines_get_their_earlier_layout_back(box, path):
    *versions, expected = JOINED[path]
    repo = saved_after_a_turn(box, path, *versions)
    assert repo.undo("ana", last=True).left == []
    assert repo.read(path) == expected


def test_a_line_joining_the_turns_and_the_users_text_is_kept_and_reported(box):
    repo = saved_after_a_turn(box, "a.md", "old\n", "old\nnew\n", "old\nnew\nmine\n")
    repo.run("you", "echo old new mine >a.md")
    assert [place.why for place in repo.undo("ana", last=True).left] == ["shared"]
    assert repo.read("a.md") == "old new mine\n"


@pytest.mark.parametrize("first_writer", ["you", "ana"])
def test_formatting_right_after_a_commit_is_undone_whole(box, first_writer):
    repo = Recorded(box, {"a.py": "top = 1\nend = 2\n"})
    repo.begin_turn("ana")
    repo.edit(first_writer, "a.py", "end", "x = f(a,b)\nend")
    repo.begin_turn("ana")
    repo.run("ana", r"git commit -qam x && printf 'top = 1\nx = f(a, b)\n\nend = 2\n' >a.py")
    assert "f(a, b)" in repo.synapse("diff", "ana")
    repo.undo("ana", last=True)
    assert repo.status() == []
