"""What ties changes together, in each language. ana writes first, and bob's changes are to stand alone."""

import pytest

from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.work.checkout_work import Work
from tests.changes.recorded import Recorded

pytestmark = pytest.mark.quick


def versions(marked):
    """HEAD, the file after ana, after bob, and with bob's changes alone.

    Lines end with `|`. One that begins with `A` or `B` and a sign is added or removed by that writer.
    """

    def text(writers):
        kept = []
        for line in marked.split("|"):
            if line[:2] not in ("A+", "A-", "B+", "B-"):
                kept.append(line)
            elif (line[0] in writers) == (line[1] == "+"):
                kept.append(line[2:])
        return "".join(f"{line}\n" for line in kept)

    return [text(writers) for writers in ("", "A", "AB", "B")]


def written(box, files):
    repo = Recorded(box, {path: text for path, marked in files.items() if (text := versions(marked)[0])})
    for number, writer in ((1, "ana"), (2, "bob")):
        for path, marked in files.items():
            if versions(marked)[number] != versions(marked)[number - 1]:
                repo.write(writer, path, versions(marked)[number])
    return repo


def plan(repo, writer):
    return repo.with_recorder(lambda recorder: commit_plan.plan(Work.of(recorder), commit_plan.Request([writer])))


TIED = {
    "decorator.py": "import app||B+@app.public|A+def health():|A+    pass|A+|def delete():|    pass",
    "wrapped_decorator.py": "x = 1|B+@route(|B+    'a',|B+)|A+def a():|A+    pass|def b():|    pass",
    "else.py": "if a:|    one()|A+if b:|A+    two()|B+else:|B+    three()",
    "into_else.py": "if a:|    one()|A+else:|A+    two()|B+    three()",
    "method.py": "class A:|    x = 1|A+class B:|A+    y = 1|B+    z = 1",
    "comment.py": "x = 1|B+# Never fails.|A+def a():|A+    pass|def b():|    pass",
    "strings.py": "names = [|A-    'a'|A+    'a',|A+    'b',|B+    'c',|]",
    "condition.py": "ok = (|    a|A+    or b|B+    and c|)",
    "docstring.py": 'def f():|A+    """Runs.|B+    cleanup()|A+    """|    pass',
    "else.js": "if (a) {|  one();|}|A+if (b) {|A+  two();|A+}|B+else {|B+  three();|B+}",
    "case.js": "switch (a) {|  case 1:|    one();|A+  case 2:|A+    two();|B+    three();|}",
    "chain.js": "app|  .use(a)|A+other|A+  .use(b)|B+  .use(c)",
    "decorator.ts": "class A {|B+  @Public()|A+  health() {}|  remove() {}|}",
    "Annotation.java": "class A {|B+  @PermitAll|A+  void health() {}|  void remove() {}|}",
    "attribute.rs": "fn a() {}|B+#[test]|A+fn b() {}|fn c() {}",
    "case.go": "package a|func f() {|\tswitch x {|\tcase 1:|\t\tone()|A+\tcase 2:|A+\t\ttwo()|B+\t\tthree()|\t}|}",
    "label.js": "switch (a) {|B+  case 1:|A+  case 2:|A+    return two();|  default:|    fail();|}",
    "flat_list.yaml": "allow:|- a|A+deny:|A+- b|B+- c",
    "script": "#!/bin/sh|one|A+if a; then|A+  two|B+else|B+  three|A+fi",
    "continued.sh": "cc \\|A-  a.c|A+  a.c \\|B+  b.c \\|A+  c.c|strip a",
    "section.toml": "[a]|x = 1|A+[b]|A+y = 1|B+z = 1",
    "section.ini": "[a]|x = 1|A+|A+[b]|B+z = 1",
    "parent.yaml": "web:|  port: 1|A+db:|A+  port: 2|B+  public: true",
    "release.md": "# Log||A+## 2.0|A+|A+- one|B+- two|A+|## 1.0||- old",
    "release.rst": "1.0|---||- old|A+|A+Next|A+----|A+|B+- two",
    "fence.md": "Text||A+```sh|A+one|B+two|A+```",
    "sub-entry.md": "- Parser|  - Faster|A+- Server|B+  - Uses TLS",
    "elsif.rb": "if a|  one|end|A+if b|A+  two|B+elsif c|B+  three|A+end",
    "comma.c": "int a[] = {|A-  1|A+  1,|A+  2,|B+  3,|};",
    "attribute.cs": "class A {|B+  [AllowAnonymous]|A+  void Health() {}|  void Remove() {}|}",
    "duplicate.toml": "[a]|A-x = 1|y = 1|z = 1|B+x = 2",
}
# Each change looks like a whole unit, but no parser confirms it.
UNPARSED = {
    "keys.yaml": "web:|  port: 1|A+  host: a|B+  public: true",
    "functions.c": "int a;|A+void f() {|A+  one();|A+}|B+void g() {|B+  two();|B+}",
    "statements.kt": "fun f() {|A+  one()|B+  two()|  three()|}",
    "condition.h": "int a;|A+#ifdef DEBUG|A+int b;|B+int c;|A+#endif",
    "script.vue": "<template/>|A+<script>|A+let a|B+let b|A+</script>",
    "documents.yml": "kind: a|A+---|A+kind: b|B+data: c",
    "deletions.sql": "DELETE FROM a|A-WHERE b|B-AND c|;",
    "CMakeLists.txt": "project(a)|A+if(WIN32)|B+link(b)|A+endif()",
    ".bashrc": "one|A+cat <<END|B+two|A+END",
    "cell.ipynb": '{"source": [|A+ "if a:",|B+ "    two()",|A+ "    one()",| "three()"|]}',
}
TIED |= UNPARSED
FREE = {
    "functions.py": "x = 1|A+|A+|A+@a|A+def a():|A+    pass|B+|B+|B+@b|B+def b():|B+    pass",
    "entries.py": "names = [|    'a',|A+    'b',|B+    'c',|]",
    "signature.py": "A-def f(a):|A+def f(a, b=1):|B+    check(a)|    return a",
    "imports.py": "# Sorted.|A+import a|B+import b|import c",
    "docstring.py": 'def f():|    """Runs.||A+    One (or two.|B+    Three.|    """',
    "methods.js": "class A {|  a() {}|A+  b() {|A+    one();|A+  }|B+  c() {|B+    two();|B+  }|}",
    "jsx.tsx": "const a = (|  <ul>|A+    <li>a</li>|B+    <li>b</li>|  </ul>|);",
    "statements.go": "package a|func f() {|A+\tone()|B+\ttwo()|\tthree()|}",
    "arms.rs": "fn f() {|    match a {|A+        1 => one(),|B+        2 => two(),|        _ => (),|    }|}",
    "Methods.java": "class A {|A+  @Test|A+  void a() {}|B+  @Test|B+  void b() {}|  void c() {}|}",
    "sections.toml": "[a]|x = 1|A+|A+[b]|A+y = 1|B+|B+[c]|B+z = 1",
    "entries.md": "## Next||A+- one (see|A+  below|B+- two|- old",
    "fenced.md": "```sh|one|A+# Then:|A+two|B+three|```",
    "requirements.in": "one|A+two|B+three",
    ".gitignore": "*.o|A+*.a|B+*.so",
    ".env.example": "A=1|A+B=1|B+C=1",
    "prices.csv": "a,1|A+b,2|B+c,3",
    "CHANGES": "Next|A+- one|B+- two",
    "apart.rb": "A+one|two|B+three",
    "comments.json": '{|  // why|A+  "a": 1,|B+  "b": 1,|  "c": 1|}',
    "broken_before.py": "print 'old'|A+x = 1|B+y = 2",
}


def test_changes_that_touch_are_tied_unless_each_is_a_whole_unit(box):
    repo = written(box, TIED | {f"free/{path}": marked for path, marked in FREE.items()})
    planned = plan(repo, "bob")
    assert {tie.path for tie in planned.ties} == TIED.keys()
    contents = {part.file.path: part.blob.content.decode() for part in planned.parts}
    assert {path: contents[f"free/{path}"] for path in FREE} == {path: versions(FREE[path])[3] for path in FREE}
    assert {place.path for place in repo.undo("ana").left} == TIED.keys()
    assert plan(repo, "ana").ties == []


def test_each_can_append_an_object_to_json(box):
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
def test_a_part_may_not_use_a_name_that_it_leaves_undefined(box, name, files):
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
def test_a_name_that_is_defined_without_the_other_writer_ties_nothing(box, files):
    assert plan(written(box, files), "bob").ties == []


def test_a_refusal_names_the_place_and_commands_that_work(box):
    repo = written(box, {"a.py": "x = 1|A+def gross(): ...", "b.py": "y = 1|B+from a import gross"})
    repo.write("cy", "c.py", "from b import gross\n")
    assert "b.py:2" in box.synapse("diff", "bob").err
    refused = box.synapse("commit", "-m", "x", "--of", "cy")
    assert refused.code == 1 and "c.py:1: it uses gross" in refused.err
    repo.synapse(*refused.err.rpartition("synapse-git ")[2].split())
    assert repo.status() == []


def test_a_row_stays_with_its_table(box):
    repo = Recorded(box, {"a.md": "| old |\n|---|\n"})
    repo.write("ana", "a.md", repo.read("a.md") + "\n| new |\n|---|\n| one |\n")
    repo.write("bob", "a.md", repo.read("a.md") + "| two |\n")
    assert [tie.reason for tie in plan(repo, "bob").ties] == ["touch"]
    repo.synapse("commit", "-m", "table", "--of", "ana")
    repo.write("cy", "a.md", repo.read("a.md") + "| three |\n")
    assert plan(repo, "cy").ties == []


def test_force_overrides_a_name_but_no_syntax_error(box):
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


def test_the_last_writer_is_undone_although_it_has_mended_the_others_code(box):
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
