"""A use of a name breaks if the name is bound on its own branch but not in the merge.

That holds however the name is reached, for example through a re-export or a path alias.
"""

import pytest

from synapse_git.merging import break_wording
from synapse_git.merging.breaks import finder, time_limit
from tests.bench.breaks import cost
from tests.merging.breaks.pair import Pair, received


def names(breaks):
    return [(found.kind, found.name, found.path) for found in breaks]


@pytest.mark.parametrize(
    ("ending", "frame", "imported", "use", "name"),
    [
        ("py", "@\na = 1\n", "import os", "os.sep", "os"),
        ("py", "@\na = 1\n", "from os import sep as slash", "print(slash)", "slash"),
        ("ts", "@\nlet a;\n", "import fs from 'fs';", "fs.open();", "fs"),
        ("js", "@\nlet a;\n", "const { join } = require('path');", "join();", "join"),
        ("go", 'package a\nimport (\n\t"os"\n@\n)\n', '\t"net/http"', "var b http.Client", "http"),
        ("rs", "@\nfn a() {}\n", "use std::fs::File;", "fn b() { File::open(1); }", "File"),
        ("java", "@\nclass A {}\n", "import java.util.List;", "class B { List<A> all; }", "List"),
    ],
)
def test_a_removed_import_breaks_although_another_file_has_it(box, ending, frame, imported, use, name):
    path, old = f"a.{ending}", frame.replace("@", imported)
    pair = Pair(box, {path: old, f"b.{ending}": old}, {path: frame.replace("@", "")}, {path: f"{old}{use}\n"})
    assert names(pair.breaks()) == [("gone", name, path)]
    assert names(pair.breaks(machines=received(pair.send_one()))) == [("gone", name, path)]


TOTAL = "export function total() {}\n"
WORKSPACE = {
    "package.json": '{"workspaces": ["core"]}',
    "core/package.json": '{"name": "@shop/core", "main": "dist/index.js"}',
    "core/src/index.ts": "export * from './cart';\nexport type * from './tax';\n",
    "core/src/cart.ts": TOTAL,
    "core/src/tax.ts": "export type Rate = 1;\n",
    "unrelated.ts": TOTAL,
}
ALIAS = '{"compilerOptions": {"paths": {"@/*": ["./lib/*"]}}}'
IMPORT = {"new.ts": "import { total } from '@shop/core';\n"}
GO = {"go.mod": "module a.test/shop\n", "cart/sum.go": "package cart\n\nfunc Total() {}\n"}
GO_USE = {"new.go": 'package main\n\nimport "a.test/shop/cart"\n\nvar a = cart.Total\n'}
HOOK = "def __getattr__(name):\n    if name == 'old':\n        return 1\n    raise AttributeError(name)\n"
METHOD = "class Cart:\n    a = 1\n    def total(self): ...\n"
JAVA = "package a;\n\npublic class Cart {\n  int net;\n  int gross;\n}\n"

# The base, the two sides, the name that breaks, and whether an outline shows it too.
CASES = {
    "behind a barrel": (WORKSPACE, {"core/src/cart.ts": ""}, IMPORT, "total", True),
    "moved behind a barrel": (WORKSPACE, {"core/src/cart.ts": "", "core/src/tax.ts": TOTAL}, IMPORT, "", True),
    "dropped from a barrel": (WORKSPACE, {"core/src/index.ts": ""}, IMPORT, "total", False),
    "renamed package": (WORKSPACE, {"core/package.json": '{"name": "base"}'}, IMPORT, "@shop/core", False),
    "half-written manifest": (WORKSPACE, {"core/package.json": '{"name": '}, IMPORT, "", True),
    "cycle of barrels": (WORKSPACE, {"core/src/cart.ts": "export * from '.';\n"}, IMPORT, "total", True),
    "default export": (
        {"a.ts": "export default 1;\n"},
        {"a.ts": TOTAL},
        {"b.ts": "import a from './a';\n"},
        "default",
        True,
    ),
    "no longer exported": (
        {"a.ts": TOTAL},
        {"a.ts": "function total() {}\n"},
        {"a.ts": TOTAL + "total();\n"},
        "",
        True,
    ),
    "now a global": (
        {"a.ts": "import { vi } from 'vitest';\nvi.a();\n"},
        {"a.ts": "vi.a();\n"},
        {"a.ts": "import { vi } from 'vitest';\nvi.a();\nvi.b();\n"},
        "",
        True,
    ),
    "moved Go package": (GO, {"cart/sum.go": None, "internal/cart/sum.go": GO["cart/sum.go"]}, GO_USE, "cart", True),
    "renamed Go file": (GO, {"cart/sum.go": None, "cart/all.go": GO["cart/sum.go"]}, GO_USE, "", True),
    "renamed Go module": (GO, {"go.mod": "module a.test/shop/v2\n"}, GO_USE, "a.test/shop/cart", False),
    "other Go package": (GO, {"cart/sum.go": "package cart\n", "b/b.go": GO["cart/sum.go"]}, GO_USE, "Total", True),
    "moved Java class": (
        {"a/Cart.java": JAVA},
        {"a/Cart.java": None, "b/Cart.java": JAVA.replace("a;", "b;")},
        {"c/New.java": "import a.Cart;\n"},
        "Cart",
        True,
    ),
    "Java turned Kotlin": (
        {"a/Cart.java": JAVA},
        {"a/Cart.java": None, "a/Cart.kt": "class Cart"},
        {"c/New.java": "import a.Cart;\n"},
        "",
        True,
    ),
    "other Rust module": (
        {"src/a.rs": "pub fn total() {}\n"},
        {"src/a.rs": "", "src/b.rs": "pub fn total() {}\n"},
        {"src/new.rs": "use crate::a::total;\n"},
        "total",
        True,
    ),
    "hook for other names": (
        {"a.py": "total = 1\n" + HOOK},
        {"a.py": HOOK},
        {"b.py": "from a import total\n"},
        "total",
        True,
    ),
    "moved with its alias": (
        {"tsconfig.json": ALIAS, "lib/cart.ts": TOTAL},
        {"tsconfig.json": ALIAS.replace("lib", "src"), "lib/cart.ts": None, "src/cart.ts": TOTAL},
        {"new.ts": "import { total } from '@/cart';\n"},
        "",
        True,
    ),
    "moved Go module": (GO, dict.fromkeys(GO) | {f"api/{path}": GO[path] for path in GO}, GO_USE, "", True),
    "dropped baseUrl": (
        {"tsconfig.json": '{"compilerOptions": {"baseUrl": "."}}', "cart.ts": TOTAL},
        {"tsconfig.json": "{}"},
        {"new.ts": "import { total } from 'cart';\n"},
        "cart",
        False,
    ),
    "variable of a top-level loop": (
        {"a.ts": "import path from 'path';\nlet a;\n"},
        {"a.ts": "let a;\n"},
        {"a.ts": "import path from 'path';\nlet a;\nfor (const path of a) { open(path); }\n"},
        "",
        True,
    ),
    "Go package named as a version": (
        {"go.mod": "module shop\n", "api/v1/a.go": "package v1\n\nfunc Total() {}\n"},
        {"api/v1/a.go": "package v1\n"},
        {"new.go": 'package main\n\nimport "shop/api/v1"\n\nvar a = v1.Total\n'},
        "Total",
        True,
    ),
    "Java class beside a wildcard": (
        {"a/Cart.java": JAVA},
        {"a/Cart.java": None},
        {"a/New.java": "package a;\nimport java.util.*;\nclass New { Cart cart; }\n"},
        "Cart",
        True,
    ),
    "Java import turned wildcard": (
        {"A.java": "import java.util.List;\nclass A {}\n"},
        {"A.java": "import java.util.*;\nclass A {}\n"},
        {"A.java": "import java.util.List;\nclass A {}\nclass B { List<A> all; }\n"},
        "",
        True,
    ),
    "crate with sorted keys": (
        {"Cargo.toml": '[package]\nauthors = ["A"]\nname = "shop"\n', "src/lib.rs": "pub fn total() {}\n"},
        {"src/lib.rs": ""},
        {"tests/new.rs": "use shop::total;\n"},
        "total",
        True,
    ),
    "module turned package": (
        {"a.py": METHOD},
        {"a.py": None, "a/__init__.py": "", "a/cart.py": METHOD},
        {"b.py": "from a import Cart\n"},
        "Cart",
        False,
    ),
    "hook for this name": ({"a.py": "old = 1\n"}, {"a.py": HOOK}, {"b.py": "from a import old\n"}, "", True),
    "never bound": ({"a.py": "total = 1\n"}, {"a.py": ""}, {"b.py": "import os\nprint(total)\n"}, "", True),
    "another class has the method": (
        {"a.py": METHOD, "b.py": METHOD},
        {"a.py": METHOD.replace("total", "amount")},
        {"c.py": "from a import Cart\nclass Big(Cart):\n    def f(self): self.total()\n"},
        "total",
        False,
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_a_name_breaks_only_if_the_merge_leaves_it_unbound(box, case):
    *files, name, is_in_outline = CASES[case]
    pair, expected = Pair(box, *files), name.split()
    assert [found.name for found in pair.breaks()] == expected
    by_outline = pair.breaks(machines=received(pair.send_one()))
    assert [found.name for found in by_outline] == (expected if is_in_outline else [])


@pytest.mark.parametrize(("root", "package"), [("src", "tests/shop"), ("src", "src"), ("libs/a", "libs/a/shop/core")])
def test_python_imports_resolve_despite_confusing_package_layouts(box, root, package):
    """The layouts are tests that mirror the package, a stray `__init__.py`, and a namespace package."""
    path = f"{root}/shop/core/cart.py"
    base = {path: "total = 1\n", f"{package}/__init__.py": ""}
    pair = Pair(box, base, {path: ""}, {"tests/new.py": "from shop.core.cart import total\n"})
    assert names(pair.breaks()) == [("gone", "total", "tests/new.py")]


def test_a_long_chain_of_calls_is_searched_to_its_end(box):
    [found] = Pair(box, *cost.calls_in_one_expression(1000)).breaks()
    assert found.name == "total"


def test_a_timed_out_search_is_reported_and_can_be_repeated(box, monkeypatch):
    pair = Pair(box, *cost.typescript_exports(1))
    with pair.survey() as survey:
        sources = {source.party.branch: source for source in survey.own()}
        with monkeypatch.context() as patch:
            patch.setattr(time_limit, "SEARCH_S", 0)
            assert survey.breaks(sources["one"]) == []
        [_, line, _] = break_wording.left_out([*survey.finder.left_out.values()])
        assert all(word in line for word in ("one", "two", "cart.ts", "new.ts", "time limit"))
        assert survey.breaks(sources["two"])


def test_skipped_branches_are_not_reported_as_merging_cleanly(box):
    many = {f"many/f{number}.py": "" for number in range(finder.MAX_FILES + 1)}
    pair = Pair(box, {"a.py": ""}, many, {"b.py": "import a\n"})
    printed = box.done("synapse-git", "conflicts", cwd=pair.root)
    assert "Left out of the search for breaks" in printed and "cleanly" not in printed
