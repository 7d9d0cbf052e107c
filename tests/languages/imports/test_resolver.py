"""Resolving an import to the source file that it refers to."""

import posixpath

import pytest

from synapse_git.languages.imports.resolver import Resolver


class Files(dict):
    def has(self, path):
        return path in self

    def read(self, path):
        return self.get(path, "").encode()

    def in_directory(self, directory):
        return [path for path in self if posixpath.dirname(path) == directory]

    def landmarks(self):
        return self


def options(text):
    return '{"compilerOptions": {' + text + "}}"


def package(text):
    return {"package.json": '{"workspaces": ["libs/*"]}', MANIFEST: '{"name": "core", ' + text + "}"}


CART = "libs/core/src/cart.ts"
MANIFEST = "libs/core/package.json"
ALIAS = options('"paths": {"@/*": ["none/*", "libs/core/src/*"]}')
ALIAS_UP = ALIAS.replace("libs", "../libs")
MAIN = package('"version": "2.0.0", "main": "dist/esm/cart.js"')
PNPM = {**MAIN, "package.json": "{}"}


def resolve(files, module):
    return Resolver(Files({CART: "", **files})).resolve("app/new.ts", module)


@pytest.mark.parametrize(
    ("files", "module"),
    [
        ({"jsconfig.json": ALIAS}, "@/cart.js"),
        ({"tsconfig.json": '\ufeff// a "b\n' + ALIAS.replace("]}", ",], /* c */ },")}, "@/cart"),
        ({"tsconfig.json": options('"baseUrl": "libs"')}, "core/src/cart"),
        ({"tsconfig.json": options('"baseUrl": "libs", "paths": {"*": ["x"], "~*": ["core/src/*"]}')}, "~cart"),
        ({"app/tsconfig.json": '{"extends": ["../a", "../b.json"]}', "a.json": ALIAS_UP, "b.json": ALIAS}, "@/cart"),
        ({"app/tsconfig.json": '{"references": [{"path": "./a.json"}]}', "app/a.json": ALIAS_UP}, "@/cart"),
        (
            {
                **MAIN,
                "tsconfig.json": '{"extends": "core/a.json"}',
                "libs/core/a.json": ALIAS.replace("libs", "${configDir}/libs"),
            },
            "@/cart",
        ),
        (MAIN, "core"),
        (MAIN, "core/src/cart"),
        ({**MAIN, "package.json": '{"workspaces": {"packages": ["./libs/**"]}}'}, "core"),
        ({**PNPM, "pnpm-workspace.yaml": "packages:\r\n  # it's all\r\n  - app\r\n  - 'libs/*'\r\na: 1"}, "core"),
        ({**PNPM, "app/package.json": '{"dependencies": {"base": "file:../libs/core"}}'}, "base"),
        (package('"exports": {"import": {"types": "./dist/cart.d.mts"}}'), "core"),
        (package('"exports": {"./parts/*": "./src/*.ts"}'), "core/parts/cart"),
        ({"package.json": '{"imports": {"#core/*": "./libs/core/src/*.js"}}'}, "#core/cart"),
    ],
)
def test_imports_are_resolved_through_aliases_and_package_manifests(files, module):
    assert resolve(files, module) == (CART,)


@pytest.mark.parametrize(
    ("files", "module"),
    [
        ({"tsconfig.json": ALIAS, "app/tsconfig.json": "{}"}, "@/cart"),
        ({"tsconfig.json": '{"extends": "./tsconfig.json"}'}, "@/cart"),
        ({"tsconfig.json": options('"baseUrl": 1, "paths": [null]'), "package.json": "[" * 5000}, "@/cart"),
        (PNPM, "core"),
        ({**PNPM, "pnpm-workspace.yaml": 'packages: ["libs/*", "!**/core/**"]'}, "core"),
        ({**MAIN, "app/package.json": '{"dependencies": {"core": "^1.0.0"}}'}, "core"),
        (package('"exports": {"./*": "./src/*.ts", "./cart": null}'), "core/cart"),
        ({}, "../../libs/core/src/cart"),
    ],
)
def test_unmapped_or_external_imports_resolve_to_no_file(files, module):
    assert resolve(files, module) == ()


@pytest.mark.parametrize("module", ["a.test/lib/cart", "b.test/fork/cart"])
def test_a_go_package_is_found_in_another_module(module):
    files = Files({"lib/go.mod": 'module "a.test/lib" // ours\n', "lib/cart/a.go": "", "lib/cart/a_test.go": ""})
    files["app/go.mod"] = "module a.test/app\nreplace (\n\tb.test/fork v1.0.0 => ../lib\n)\n"
    assert Resolver(files).resolve("app/main.go", module) == ("lib/cart/a.go",)
