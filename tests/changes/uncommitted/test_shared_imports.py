"""Test imports that several writers have changed.

An import statement is divided name by name. A commit includes the imports that its code needs, even if another writer
added them. `|` separates lines, and `shared_files.versions` explains the rest of the notation.
"""

import ast
import random
import re

import pytest

from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan, versions, written

# For each file: the marked-up changes, and the expected text if only bob commits.
NEEDED = {
    "first.py": ("A+import os, re|A+|x = 1|B+z = re.I", "import re||x = 1|z = re.I"),
    "alias.py": ("A+from m import (|A+ a,  # b|A+ b as c,|A+)|x = 1|B+c()", "from m import (| b as c,|)|x = 1|c()"),
    "continued.py": ("A+from m import a, \\|A+  b|x = 1|B+a()", "from m import a|x = 1|a()"),
    "listed.py": ("from m import (|A+ a,|A+ b,| c,|)|B+b()", "from m import (| b,| c,|)|b()"),
    "shadowed.py": ("A+import re|x = 1|B+def f(re): return re  # re", "x = 1|def f(re): return re  # re"),
    "submodule.py": ("import a.b|A+import a.c|A+import a.d|x = 1|B+a.d.f()", "import a.b|import a.d|x = 1|a.d.f()"),
    "local.py": ("def f():|A+    import re|    pass|B+    re.I", "def f():|    import re|    pass|    re.I"),
    "second.py": (
        "def f():|A+ import re| one()|def g():|A+ import re| two()|B+ re.I",
        "def f():| one()|def g():| import re| two()| re.I",
    ),
    "called.js": ("A+var log = require('debug')('x')|x;|B+log()", "var log = require('debug')('x')|x;|log()"),
    "middle.py": ("A+import os|A+import re|A+import sys|x = 1|B+re.I", "import re|x = 1|re.I"),
    "swapped.py": ("A-from m import a, b|A+from m import b, c|x = 1|B+c()", "from m import a, b, c|x = 1|c()"),
    "relocated.py": ("A-from m import a|A+from n import a|x = 1|B+a()", "from m import a|x = 1|a()"),
    "hunk.py": (
        "A-from m import a|A-from n import c|A+from m import a, b|A+from n import c, d|x = 1|B+b()",
        "from m import a, b|from n import c|x = 1|b()",
    ),
    "default.js": ("A+import fs, { a } from 'fs';|x;|B+fs.f();", "import fs from 'fs';|x;|fs.f();"),
    "named.jsx": ("A+import R, { A, B } from 'r'|x;|B+<B />", "import { B } from 'r'|x;|<B />"),
    "require.js": ("A+const { a, b: c } = require('m');|x;|B+c();", "const { b: c } = require('m');|x;|c();"),
    "chain.js": ("A+var a = require('a'), b = require('b');|x;|B+b()", "var b = require('b');|x;|b()"),
    "chain_end.js": ("A+var a = require('a'),|A+  b = require('b').c;|x;|B+b()", "var b = require('b').c;|x;|b()"),
    "chain_longer.js": (
        "A-var a = require('a');|A+var a = require('a'),|A+  b = require('b'),|A+  c = require('c');|x;|B+b()",
        "var a = require('a'),|  b = require('b');|x;|b()",
    ),
    "comma_first.js": (
        "var a = require('a')|A+  , b = require('b')|A+  , c = require('c')|x;|B+c()",
        "var a = require('a')|  , c = require('c')|x;|c()",
    ),
    "member.js": ("A+var join = require('path').join|x;|B+join()", "var join = require('path').join|x;|join()"),
    "type.ts": ("A+import {|A+ type A,|A+ B|A+} from 'm';|x;|B+let y: A;", "import {| type A|} from 'm';|x;|let y: A;"),
    "a.rs": ("A+use m::{a, n::{B, C}};|fn x() {}|B+fn y(b: B) {}", "use m::n::B;|fn x() {}|fn y(b: B) {}"),
    "A.java": ("A+import m.List;|A+import m.Map;|class A {|B+  List y;|}", "import m.List;|class A {|  List y;|}"),
    "B.java": (
        "A+import static m.M.max;|class B {|B+  int y = max();|}",
        "import static m.M.max;|class B {|  int y = max();|}",
    ),
    "a.go": (
        'package a|A-import "os"|A+import (|A+\t"fmt"|A+\t"os"|A+|A+\t"a.b/c"|A+)|var x = 1|B+var y fmt.State',
        'package a|import (|\t"fmt"|\t"os"|)|var x = 1|var y fmt.State',
    ),
}
# bob's lines need these imports of ana's, although they contain no plain use of the imported name.
IMPLIED = {
    "future.py": "A+from __future__ import annotations|x = 1|B+def f(a: Later): ...",
    "star.py": "A+from math import *|x = 1|B+print(ceil(x))",
    "quoted.py": 'A+from m import Money|x = 1|B+def f(a: list["Money"]): ...',
    "public.py": 'A+from m import thing|x = 1|B+__all__ = ["thing"]',
    "Star.java": "A+import java.util.*;|class Star {|B+  Map y;|}",
    "element.jsx": "A+import React from 'react';|x;|B+f(<b />);",
    "star.rs": "A+use m::*;|fn x() {}|B+fn y(a: Thing) {}",
    "trait.rs": "A+use std::io::Write;|fn x() {}|B+fn y() { out.write_all(b); }",
    "method.rs": "A+use std::fmt;|fn x() {}|B+impl Show for S { fn fmt(&self) -> fmt::Result {} }",
    "variable.rs": "A+use std::env;|fn x() {}|B+fn y() { let env = env::vars(); }",
    "variable.go": 'package a|A+import "net/url"|var x = 1|B+func f() { url, _ := url.Parse(s) }',
    "embed.go": 'package a|A+import _ "embed"|var x = 1|B+//go:embed a|B+var y string',
    "version.go": 'package a|A+import "a.b/core/v1"|var x = 1|B+var y v1.Pod',
}
UNNEEDED = {
    "no_future.py": "A+from __future__ import annotations|x = 1|B+def f(a): return a",
    "no_star.py": "A+from math import *|x = 1|B+def f(a): print(a.real)",
    "literal.py": 'A+import json|x = 1|B+y: Literal["json"] = "json"',
    "no_trait.rs": "A+use std::io::Write;|fn x() {}|B+fn y() { a.len(); }",
    "parameter.go": 'package a|A+import "os/user"|var x = 1|B+func f(user U) { user.Save() }',
}
for path, marked in IMPLIED.items():
    NEEDED[path] = (marked, re.sub(r"[AB]\+", "", marked))
for path, marked in UNNEEDED.items():
    NEEDED[path] = (marked, re.sub(r"A\+.*?\||B\+", "", marked))
# For each file: the text in HEAD, after ana, after bob, and with only the name that bob imports added.
EXTENDED = {
    "a.py": ("from m import b", "from m import b, c", "from m import a, b, c", "from m import a, b"),
    "new.py": ("", "from date import c", "from date import c, date", "from date import date"),
    "wrapped.py": (
        "from m import b",
        "from m import b, c",
        "from m import (| a,| b,| c,|)",
        "from m import (| a,| b,|)",
    ),
    "list.py": ("", "from m import (| c,|)", "from m import (| a,| c,|)", "from m import (| a,|)"),
    "removed.py": ("from m import b, c", "from m import b", "from m import a, b", "from m import a, b, c"),
    "a.ts": ("import b from 'm'", "import b, {c} from 'm'", "import b, {a, c} from 'm'", "import b, {a} from 'm'"),
    "a.js": ("", "let {c} = require('m')", "let {c, a} = require('m')", "let {a} = require('m')"),
    "chain.js": (
        "var b = require('b');",
        "var b = require('b'),|  c = require('c');",
        "var b = require('b'),|  c = require('c'),|  a = require('a');",
        "var b = require('b'),|  a = require('a');",
    ),
    "a.rs": ("use m::b;", "use m::b::{self, c};", "use m::b::{self, a, c};", "use m::b::{self, a};"),
    "a.go": ("", 'import "c"', 'import (|\t"a"|\t"c"|)', 'import (|\t"a"|)'),
}


def text(lines, end="\n"):
    return "".join(line + end for line in lines.split("|")) if lines else ""


def contents(planned):
    assert planned.ties == []
    return {part.file.path: part.blob.content.decode() for part in planned.parts}


def test_a_commit_has_just_the_imports_that_it_needs(box):
    repo = written(box, {path: marked for path, (marked, _) in NEEDED.items()})
    assert contents(plan(repo, "bob")) == {path: text(part) for path, (_, part) in NEEDED.items()}
    assert "includes the import of re by ana" in repo.synapse("commit", "-m", "x", "--of", "bob")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_an_undo_leaves_the_imports_that_others_need(box):
    repo = written(box, {path: marked for path, (marked, _) in NEEDED.items()})
    outcome = repo.undo("ana")
    assert outcome.left == [] and ("re",) in [file.kept_imports for file in outcome.done]
    assert {path: repo.read(path) for path in NEEDED} == {path: text(part) for path, (_, part) in NEEDED.items()}
    repo.synapse("commit", "-m", "x", "--of", "bob")
    assert repo.status() == []


@pytest.mark.parametrize(("way", "end"), [("commit", "\r\n"), ("undo", "\n"), ("undo turn", "\n")])
def test_each_name_in_an_import_line_keeps_its_writer(box, way, end):
    head, anas, both, bobs = ({path: text(row[at], end) + end for path, row in EXTENDED.items()} for at in range(4))
    repo = Recorded(box, head)
    for writer, files in (("ana", anas), ("bob", both)):
        repo.begin_turn(writer)
        for path, content in files.items():
            (repo.root / path).write_bytes(content.encode())
        repo.record(writer)
    assert (contents(plan(repo, "ana")), contents(plan(repo, "bob"))) == (anas, bobs)
    if way != "commit":
        assert repo.undo("ana", last=way == "undo turn").left == []
        assert {path: repo.read(path) for path in EXTENDED} == bobs
    repo.synapse("commit", "-m", "x", "--of", "bob")
    if way == "commit":
        repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_an_import_of_uncommitted_code_is_a_dependency(box):
    origins = {
        "rates.py": "A+VAT = 1",
        "tools.py": "x = 1|A+def cut(): ...",
        "tax/Rate.java": "A+package tax;|A+class Rate {}",
        "data.json": "A+{}",
        "requirements.txt": "flask|A+Pillow",
        "package.json": '{"dependencies": {|A+"@a/b": "1",|"c": "1"}}',
        "go.mod": "module a|A+require b.c/d v1.0.0",
        "Cargo.toml": '[dependencies]|A+serde-json = "1"',
    }
    tied = {
        "module.py": "A+from . import rates|x = 1|B+rates.f()",
        "star.py": "A+from rates import *|x = 1|B+print(VAT)",
        "export.py": "A+from .tools import cut|x = 1|B+cut()",
        "package.py": "A+from PIL import Image|x = 1|B+Image()",
        "fallback.py": "A+try:|A+    import re|A+except ImportError:|A+    re = None|x = 1|B+re.I",
        "json.js": "A+import data from './data.json';|x;|B+f(data);",
        "package.js": "A+import e from '@a/b/e';|x;|B+e();",
        "a.go": 'package a|A+import "b.c/d/e"|var x = 1|B+var y = e.F()',
        "a.rs": "A+use serde_json::Value;|fn x() {}|B+fn y(v: Value) {}",
    }
    free = {
        "old.py": "A+import flask, re|A+from .tools import x|y = 1|B+flask.f(re, x)",
        "old.js": "A+import c from 'c';|x;|B+c();",
    }
    without = {"Cart.java": "A+import tax.*;|class Cart {|B+  Item item;|}"}
    planned = plan(written(box, origins | tied | free | without), "bob")
    assert {tie.path for tie in planned.ties} == tied.keys()
    assert {part.file.path for part in planned.parts if b"import" in part.blob.content} == free.keys()


def test_the_users_imports_and_ordinary_lists_are_not_shared(box):
    repo = Recorded(box, {"a.py": "x = 1\n", "b.py": "names = [a]\n"})
    repo.write("you", "a.py", "import re\nx = 1\n")
    repo.write("ana", "b.py", "names = [a, b]\n")
    repo.edit("bob", "a.py", "1\n", "1\nre.I\n")
    repo.edit("bob", "b.py", "b]", "b, c]")
    assert [tie.reason for tie in plan(repo, "bob").ties] == ["name", "rewrite"]


@pytest.mark.parametrize("seed", range(6))
def test_three_writers_of_shared_imports_commit_or_undo_in_any_order(box, seed):
    """The oracle is the set of names that each writer has added or used, and `ast` reads the results."""
    choose = random.Random(seed)
    imports = {"first": ["m_old"], "second": ["m_older"], "third": []}
    wanted = {"ana": set(), "bob": set(), "cy": set()}

    def source():
        lines = []
        for module, names in imports.items():
            if len(names) > 3:
                lines += [f"from {module} import (", *(f"    {name}," for name in sorted(names)), ")"]
            elif names:
                lines.append(f"from {module} import {', '.join(sorted(names))}")
        for writer, names in wanted.items():
            lines += ["", f"def {writer}():", *(f"    {writer}_uses({name})" for name in sorted(names)), "    pass"]
        return text("|".join(lines))

    def imported(code):
        return sorted(node.name for node in ast.walk(ast.parse(code)) if isinstance(node, ast.alias))

    repo = Recorded(box, {"a.py": source()})
    for step, writer in enumerate([*wanted, *choose.choices(list(wanted), k=5)]):
        name = f"{choose.choice('agpz')}{step}"
        if step and choose.random() < 0.3:
            name = choose.choice(sorted(set().union(*wanted.values())))
        else:
            imports[choose.choice(list(imports))].append(name)
        wanted[writer].add(name)
        box.write("a.py", source())
        repo.record(writer, choose.choice([None, ["a.py"]]))
    committed = {"m_old", "m_older"}
    for writer in choose.sample(list(wanted), 3):
        names = wanted.pop(writer)
        if choose.random() < 0.7:
            repo.synapse("commit", "-m", "x", "--of", writer)
            committed |= names
        else:
            assert repo.undo(writer).left == []
        assert imported(repo.git("show", "HEAD:a.py")) == sorted(committed)
        assert imported(repo.read("a.py")) == sorted(committed.union(*wanted.values()))
    assert repo.status() == []


@pytest.mark.parametrize("rest", ["", "from m import a", "from m import c"])
def test_an_import_that_another_writer_removed_is_committed_only_if_needed(box, rest):
    repo = Recorded(box, {"a.py": text("from m import a|x = 1|def b(): ...|y = 2|b()")})
    repo.write("ana", "a.py", text("from m import a, b, unused|x = 1|y = 2|b()"))
    repo.write("bob", "a.py", text(rest) + text("x = 1|y = 2"))
    assert contents(plan(repo, "bob")) == {"a.py": text(rest) + text("x = 1|def b(): ...|y = 2")}
    assert contents(plan(repo, "ana")) == {"a.py": text("from m import a, b|x = 1|y = 2|b()")}
    for writer in ("ana", "bob"):
        repo.synapse("commit", "-m", "x", "--of", writer)
    assert repo.status() == []


def test_an_import_that_another_writer_corrected_is_outdated(box):
    repo = Recorded(box, {"a.py": "x = 1\n"})
    repo.write("ana", "a.py", text("from wrong import a|x = 1|a()"))
    repo.edit("bob", "a.py", "wrong", "right")
    assert [tie.reason for tie in plan(repo, "ana").ties] == ["outdated"]


def test_a_commit_is_refused_if_its_imports_would_not_fit_its_code(box):
    tied = {
        "class.py": "A-import datetime|A+from datetime import datetime|x = 1|B+datetime.today()",
        "shadow.py": "from os.path import join|A+from shlex import join|x = 1|B+join(x)",
        "value.ts": "A-import type { K } from 'k';|A+import { K } from 'k';|x;|B+new K();",
        "unused.go": 'package a|import "fmt"|A+var a fmt.State|var x = 1|B-var b fmt.State',
    }
    free = {"type.ts": "A-import type { K } from 'k';|A+import { K } from 'k';|x;|B+let k: K;"}
    repo = written(box, tied | free)
    assert {tie.path for tie in plan(repo, "bob").ties} == tied.keys()
    for writer in ("ana", "bob"):
        repo.synapse("commit", "-m", "x", "--of", writer)


@pytest.mark.parametrize("way", ["commit", "undo"])
def test_a_byte_order_mark_changes_nothing(box, way):
    paths = ("first.py", "middle.py", "alias.py", "swapped.py", "hunk.py", "default.js", "A.java")
    files = {path: ["\ufeff" + version for version in versions(NEEDED[path][0])] for path in paths}
    repo = Recorded(box, {path: files[path][0] for path in paths})
    for number, writer in enumerate(("ana", "bob"), 1):
        for path in paths:
            repo.write(writer, path, files[path][number])
    expected = {path: "\ufeff" + text(NEEDED[path][1]) for path in paths}
    assert contents(plan(repo, "bob")) == expected
    if way == "undo":
        assert repo.undo("ana").left == []
        assert {path: repo.read(path) for path in paths} == expected
    repo.synapse("commit", "-m", "x", "--of", "bob")
    if way == "commit":
        repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_a_commit_reports_the_side_effect_imports_that_it_omits(box):
    files = {
        "a.js": "A+import 'polyfill';|x;|B+y;",
        "a.go": 'package a|A+import _ "image/png"|var x = 1|B+var y = 2',
        "a.py": "A+import os|A+import readline  # noqa: F401|x = 1|B+input()",
        "layout.js": "A-import 'old'|A+import 'old';|x;|B+y;",
    }
    report = written(box, files).synapse("commit", "-m", "x", "--of", "bob")
    assert set(re.findall("lacks the import of (.*) by ana", report)) == {"polyfill", "image/png", "readline"}
