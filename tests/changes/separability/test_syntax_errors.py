"""Dependencies are still found in files with a syntax error, and in Python that is newer than the interpreter."""

import re

import pytest

from synapse_git.languages import parsers
from tests.changes.separability.samples import BROKEN, FREE, NEWER, TIED
from tests.changes.separability.shared_files import plan, written

PYTHON = {
    "name.py": "A+def gross(): ...|x = 1|B+gross()",
    "empty.py": "def f():|B-    one()|    # Then:|A+    two()",
    "indent.py": "x = 1|A+if x:|# Then:|B+    two()",
    "await.py": "A-def f():|A+async def f():|    one()|B+    await two()",
    "alias.py": "A+type Cents = int|x = 1|B+y: Cents = 1",
}


@pytest.mark.parametrize("start", [NEWER, BROKEN, NEWER + BROKEN], ids=["newer", "broken", "both"])
def test_python_that_ast_rejects_is_still_checked(box, start):
    tied = PYTHON | {"else.py": TIED["else.py"]}
    free = {"functions.py": FREE["functions.py"], "edited.py": "A-def g(): ...|A+def g(a=1): ...|x = 1|B+g()"}
    repo = written(box, {path: start + marked for path, marked in (tied | free).items()})
    assert {tie.path for tie in plan(repo, "bob").ties} == tied.keys()
    assert {place.path for place in repo.undo("ana").left} == tied.keys()


def test_newer_python_is_valid():
    assert parsers.source("a.py", NEWER.replace("|", "\r\n").encode()).is_valid


def test_names_are_checked_despite_a_syntax_error_in_each_language(box):
    files = {
        "a.js": "function bad() { 1 +* 2; }|A+function gross() {}|let x;|B+gross();",
        "a.go": "package a|func bad() { x := }|A+func gross() {}|var x = 1|B+var y = gross()",
        "a.rs": "fn bad() { let = ; }|A+fn gross() {}|fn x() {}|B+fn y() { gross(); }",
        "A.java": "class A {|  int bad = ;|A+  int gross() {}|  int x;|B+  int y = gross();|}",
        "a.py": "A+def gross(): ...|x = 1|B+gross()|B+def half(",
        "b.py": "def half(:|    pass|A+def net(): ...|x = 1|B+net()",
    }
    ties = plan(written(box, files), "bob").ties
    assert {(tie.path, tie.reason) for tie in ties} == {(path, "name") for path in files}


def test_a_new_syntax_error_is_found_despite_an_old_one(box):
    marked = "function bad() { 1 +* 2; }|let y;|x = [|A-  1|A+  1,|  // Then:|B+  2|];"
    assert [tie.reason for tie in plan(written(box, {"a.js": marked}), "bob").ties] == ["syntax"]


def test_tree_sitter_finds_the_names_that_ast_finds():
    code = """
import os.path, json as js
from .shop.cart import total as sum_up, tax
LIMIT, (low, *rest) = js.loads(tax)
class Cart(Base):
    size: int = LIMIT
    def __init__(self, owner): pass
    def add(self, item: Item, count=low, price: int = 0):
        self.items[item] = self.last = [part for part in item.parts if (seen := part)]
        with open(item) as file:
            return sum_up(f"{file}", key=lambda one: one.price)
    def send(self, **options):
        match options:
            case Point(x=left) | Color.RED as whole: pass
"""
    names = set(re.findall(r"\w+", code))
    by_ast = parsers.source("a.py", code.encode())
    by_tree_sitter = parsers.source("a.py", f"{code}1 +* 2\n".encode())
    # A text with a syntax error has no scopes.
    assert set(by_tree_sitter.mentions(names)) == {one._replace(scopes=()) for one in by_ast.mentions(names)}


@pytest.mark.parametrize("content", [b"\0", b"x = '\xff'", b"a\rb\r(", b"class A[", b'"""', b"if x:\n", b"1 1\n" * 50])
def test_any_broken_python_is_reported_as_an_error(content):
    assert parsers.source("a.py", content).errors
