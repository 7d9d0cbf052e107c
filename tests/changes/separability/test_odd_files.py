"""Unusual bytes and deep nesting hide no dependency, and do not stop the checks of other files."""

import pytest

from synapse_git.languages import parsers
from tests.changes.separability.shared_files import plan, written

TERMS = "| + 1" * 1500
# In each file, ana defines `fee`, and bob uses it.
TIED = {
    "stray.py": "# pasted\r\r|A+fee = 2|x = 1|B+total = fee",
    "many.py": "\r\r\r\r\r\r|A+fee = 2|x = 1|B+total = fee",
    "statements.py": "A+a = 1\rfee = a|x = 1|B+b = 1\rtotal = fee",
    "comment.py": "A+# pasted\rfee = 2|x = 1|B+# pasted\rtotal = fee",
    "broken.py": "def half(:|    pass|A+# pasted\rfee = 2|x = 1|B+total = fee",
    "scopes.py": "def f():\r    fee = 1|A+fee = 2|x = 1|B+def g():\r    return fee",
    "feed.py": "\f|# a\v\x85\u2028b|A+fee = 2|x = 1|B+total = fee",
    "mark.py": "\ufeff# pasted\r\r|A+fee = 2|x = 1|B+total = fee",
    "coding.py": "# coding: utf-7|# +AAo-+AAo-+AAo-|A+fee = 2|x = 1|B+total = fee",
    "deep.py": f"A+fee = 2|total = (1{TERMS}|B+ + fee| + 1)",
    "comment.js": "A+// pasted\rconst fee = 2;|let x;|B+let total = fee;",
    "stray.go": "package a|// pasted\r\r|A+var fee = 2|var x = 1|B+var total = fee",
    "stray.rs": "// pasted\r\r|A+fn fee() {}|fn x() {}|B+fn total() { fee(); }",
    "Comment.java": "class A {|A+// pasted\rint fee = 2;|int x;|B+int total = fee;|}",
}


@pytest.mark.parametrize("path", TIED)
def test_an_odd_file_has_its_dependency_and_leaves_others_free(box, path):
    repo = written(box, {path: TIED[path], "plain.py": "A+one = 1|x = 1|B+two = 2"})
    assert {(tie.path, tie.reason) for tie in plan(repo, "bob").ties} == {(path, "name")}
    assert {place.path for place in repo.undo("ana").left} == {path}


@pytest.mark.parametrize("start", ["# pasted\r\r", "a = 1\rb = a", "if a:\r    b = 1"])
def test_independent_changes_below_a_carriage_return_are_divided(box, start):
    repo = written(box, {"a.py": f"{start}|A+fee = 2|x = 1|B+total = x"})
    assert not plan(repo, "bob").ties
    repo.undo("ana")
    assert repo.read("a.py") == f"{start}\nx = 1\ntotal = x\n"


def test_positions_in_python_count_lines_as_git_does():
    source = parsers.source("a.py", b"# pasted\r\r\na = 1\rb = a\n")
    assert source.is_valid
    assert [(one.name, one.row, one.column) for one in source.declarations().definitions] == [("a", 1, 0), ("b", 1, 6)]
    assert parsers.source("a.py", b"\r\r\r\nreturn\na = 1\nb = 1\nc = 1\n").errors == [range(1, 2)]


def test_a_comment_marker_in_a_string_is_kept_before_a_carriage_return():
    assert parsers.source("A.java", b'class A { String u = "http://a";\rint b; /* http://a */\r}\n').is_valid


@pytest.mark.parametrize(
    "code",
    [f"def f(x=0x{'f' * 5000}): pass", f"try: pass\nexcept {'a|' * 400}b: pass"],
    ids=["long number", "deep handler"],
)
def test_python_that_ast_cannot_write_back_still_has_its_names(code):
    source = parsers.source("a.py", f"{code}\ntotal = fee\n".encode())
    assert "total" in {definition.name for definition in source.declarations().definitions}
    assert [use.name for use in source.uses({"fee"})] == ["fee"]
