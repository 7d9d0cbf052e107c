"""Test which changes depend on each other, in each language.

ana writes first, and the tests ask whether bob's changes can stand without hers. A plan lists the dependencies as its
``ties``. `shared_files.versions` explains the notation of the files.
"""

import pytest

from tests.changes.recorded import Recorded
from tests.changes.separability.samples import FREE, TIED
from tests.changes.separability.shared_files import plan, versions, written


def test_adjacent_changes_are_dependent_unless_each_is_self_contained(box):
    repo = written(box, TIED | {f"free/{path}": marked for path, marked in FREE.items()})
    planned = plan(repo, "bob")
    assert {tie.path for tie in planned.ties} == TIED.keys()
    contents = {part.file.path: part.blob.content.decode() for part in planned.parts}
    assert {path: contents[f"free/{path}"] for path in FREE} == {path: versions(FREE[path])[3] for path in FREE}
    assert {place.path for place in repo.undo("ana").left} == TIED.keys()
    # In chain.js, bob adds a call to ana's new method chain. That may be a fix, so she cannot commit without it.
    assert [tie.path for tie in plan(repo, "ana").ties] == ["chain.js"]


def test_objects_that_two_writers_append_to_json_are_independent(box):
    objects = ['  "a": {\n    "x": 1\n  }', '  "b": {\n    "y": 1\n  }', '  "c": {\n    "z": 1\n  }']
    head, anas, both, bobs = (
        "{\n" + ",\n".join(objects[int(at)] for at in some) + "\n}\n" for some in ("0", "01", "012", "02")
    )
    repo = Recorded(box, {"package.json": head})
    repo.write("ana", "package.json", anas)
    repo.write("bob", "package.json", both)
    assert repo.undo("ana").left == []
    assert repo.read("package.json") == bobs


@pytest.mark.parametrize(
    ("name", "files"),
    [
        ("limit", {"a.py": "A-def f():|A+def f(limit):|    x = 1|B+    print(limit)"}),
        ("gross", {"a.py": "x = 1|A+def gross(): ...", "b.py": "B+from a import gross|y = 1"}),
        ("gross", {"a.py": "class Cart:|    x = 1|A+    def gross(self): ...", "b.py": "y = 1|B+cart.gross()"}),
        ("retries", {"a.py": "A-def send(): ...|A+def send(retries=0): ...", "b.py": "y = 1|B+a.send(retries=2)"}),
        ("gross", {"a.py": "x = 1|A+def gross(): ...", "b.py": "from a import *|B+gross()"}),
        ("update", {"a.py": "x = 1|A+def update(): ...", "b.py": "import a|B+a.update()"}),
        ("tools", {"tools.py": "A+x = 1", "b.py": "B+import tools|y = 1"}),
        ("old", {"a.py": "x = 1|B-def old(): ...", "b.py": "A-from a import old|y = 1"}),
        (
            "gross",
            {"a.ts": "let x;|A+export function gross() {}", "b.ts": "B+import { gross as g } from './a';|let y;"},
        ),
        ("gross", {"a.js": "let x;|A+exports.gross = () => 1;", "b.js": "B+const { gross } = require('./a');|let y;"}),
        ("my-tools", {"my-tools.js": "A+module.exports = 1;", "b.js": "B+const t = require('./my-tools');|let y;"}),
        (
            "gross",
            {"a.ts": "A-function gross() {}|A+export function gross() {}", "b.ts": "B+import { gross } from './a';|y;"},
        ),
        (
            "gross",
            {
                "a.js": "function gross() {}|A+module.exports = { gross };",
                "b.js": "B+const { gross } = require('./a');|y;",
            },
        ),
        ("gross", {"lib/a.ts": "x;|A+export function gross() {}", "b.ts": "B+import { gross } from './lib';|y;"}),
        ("Card", {"ui/Card.tsx": "A+export default 1;", "b.tsx": "B+import C from '@/ui/Card';|let y;"}),
        (
            "Card",
            {
                "tsconfig.json": '{"compilerOptions": {"paths": {"@ui/*": ["ui/*"]}}}',
                "ui/Card.tsx": "A+export default 1;",
                "b.tsx": "B+import C from '@ui/Card';|let y;",
            },
        ),
        (
            "gross",
            {
                "package.json": '{"workspaces": ["p"]}',
                "p/package.json": '{"name": "core"}',
                "p/index.ts": "export * from './a';",
                "p/a.ts": "x;|A+export function gross() {}",
                "b.ts": "B+import { gross } from 'core';|y;",
            },
        ),
        ("cart", {"go.mod": "module shop", "cart/a.go": "A+package cart", "b.go": 'package b|B+import _ "shop/cart"'}),
        (
            "gross",
            {"a.js": "x;|A+export let gross;", "a.d.ts": "export let gross;", "b.ts": "B+import { gross } from './a';"},
        ),
        ("b.css", {"b.css": "A+a {}", "b.js": "B+import './b.css';|let y;"}),
        ("gross", {"a.rs": "impl A {|A+fn gross() {}|}", "b.rs": "fn y() {|B+assert!(a.gross());|}"}),
        ("gross", {"a.go": "package a|A+func gross() {}", "b.go": "package a|B+var y = gross()"}),
        ("gross", {"a.rs": "fn x() {}|A+pub fn gross() {}", "b.rs": "B+use crate::a::gross;|fn y() {}"}),
        ("gross", {"A.java": "class A {|A+  int gross() {}|}", "B.java": "class B {|B+  int y = new A().gross();|}"}),
    ],
)
def test_a_commit_or_undo_may_not_leave_a_used_name_undefined(box, name, files):
    repo = written(box, files)
    assert [tie.reason for tie in plan(repo, "bob").ties if f"uses {name}" in tie.detail] == ["name"]
    before = repo.picture()
    assert any(name in place.detail for place in repo.undo("ana").left) and repo.picture() == before
    assert plan(repo, "ana").ties == []


@pytest.mark.parametrize(
    "files",
    [
        {"a.py": "x = 1|A+def join(): ...", "b.py": "B+from os.path import join|y = 1|B+join()"},
        {"x/a.ts": "x;|A+export let gross;", "a.ts": "export let gross;", "b.ts": "B+import { gross } from './a';|y;"},
        {"a.py": "A+import re|x = 1", "b.py": "import re|B+y = re.I"},
        {"a.py": "def f():|A+    total = 1|    pass", "b.py": "y = 1|B+cart.total"},
        {"a.py": "class A:|    x = 1|A+    def get(self): ...", "b.py": "y = 1|B+y.get()"},
        {"a.py": "class A:|    x = 1|A+    def flush(self): ...", "b.py": "y.flush()|B+z.flush()"},
        {"a.py": "A-def f(): ...|A+def f(a=1): ...|x = 1|B+f()"},
        {"a.js": "let x;|A+function gross() {}", "b.js": "let y;|B+say('gross'); // gross"},
    ],
)
def test_a_name_defined_without_the_other_writer_is_no_dependency(box, files):
    assert plan(written(box, files), "bob").ties == []


def test_a_refusal_names_the_line_and_offers_a_working_command(box):
    repo = written(box, {"a.py": "x = 1|A+def gross(): ...", "b.py": "y = 1|B+from a import gross"})
    repo.write("cy", "c.py", "from b import gross\n")
    assert "b.py:2" in box.synapse("diff", "bob").err
    refused = box.synapse("commit", "-m", "x", "--of", "cy")
    assert refused.code == 1 and "c.py:1: it uses gross" in refused.err
    repo.synapse(*refused.err.rpartition("synapse-git ")[2].split())
    assert repo.status() == []


def test_a_markdown_row_depends_on_its_uncommitted_table(box):
    repo = Recorded(box, {"a.md": "| old |\n|---|\n"})
    repo.write("ana", "a.md", repo.read("a.md") + "\n| new |\n|---|\n| one |\n")
    repo.write("bob", "a.md", repo.read("a.md") + "| two |\n")
    assert [tie.reason for tie in plan(repo, "bob").ties] == ["touch"]
    repo.synapse("commit", "-m", "table", "--of", "ana")
    repo.write("cy", "a.md", repo.read("a.md") + "| three |\n")
    assert plan(repo, "cy").ties == []


def test_force_overrides_an_undefined_name_but_not_a_syntax_error(box):
    repo = written(box, {"a.py": "A+re = 0|x = 1|y = 2|B+z = re.I", "b.toml": TIED["duplicate.toml"]})
    assert box.synapse("commit", "-m", "x", "--of", "bob", "--force").code == 1
    repo.synapse("commit", "-m", "x", "--of", "bob", "--force", "--", "a.py")
    assert repo.git("show", "HEAD:a.py") == "x = 1\ny = 2\nz = re.I\n"


def test_a_file_with_a_bom_and_crlf_is_checked_like_any_other(box):
    head, anas, both, _ = ("\ufeff" + text.replace("\n", "\r\n").rstrip() for text in versions(TIED["else.py"]))
    repo = Recorded(box, {"a.py": head})
    repo.write("ana", "a.py", anas)
    repo.write("bob", "a.py", both)
    assert repo.undo("ana").refused
    assert repo.undo("bob").left == [] and repo.read("a.py") == anas


def test_the_last_writer_can_be_undone_even_if_that_restores_broken_code(box):
    repo = written(box, {"a.py": "x = 1|A+if gross():|B+    pass|B+def gross(): ..."})
    assert repo.undo("bob").left == []
    assert repo.read("a.py") == "x = 1\nif gross():\n"


@pytest.mark.parametrize("last", [False, True])
def test_a_use_that_was_written_before_the_definition_does_not_stop_its_undo(box, last):
    repo = Recorded(box, {"a.py": "x = 1\n"})
    repo.write("ana", "test_a.py", "from a import gross\n")
    repo.begin_turn("bob")
    repo.edit("bob", "a.py", "x = 1\n", "x = 1\ndef gross(): ...\n")
    repo.write("you", "notes.py", "y = 2\n")
    assert repo.undo("bob", last=last).left == []


def test_a_line_under_a_replaced_heading_is_said_to_be_in_the_same_section(box):
    (tie,) = plan(written(box, {"a.md": "A-# Shop|A+# Store|B+Open all day"}), "bob").ties
    assert "section" in tie.detail
