"""Tests share code through helper modules, so that a test file can be changed or deleted by itself.

Neither import-linter nor ruff can forbid modules by a prefix of their names.
"""

import ast
from pathlib import Path

import pytest

TESTS = Path(__file__).parent


def imported_test_modules(source):
    """The dotted names that ``source`` imports from a `test_*.py`, also inside functions."""
    names = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            package = "." * node.level + (node.module or "")
            names += [f"{package}.{alias.name}" for alias in node.names]
    return [name for name in names if name.startswith(("tests.", ".")) and ".test_" in name]


@pytest.mark.parametrize(
    "source",
    [
        "from tests.cli.test_a import helper",
        "from tests.cli import helper, test_a",
        "from .test_a import helper",
        "from . import test_a",
        "def late():\n    import tests.cli.test_a as a",
    ],
)
def test_each_spelling_of_an_import_is_found(source):
    assert len(imported_test_modules(source)) == 1


@pytest.mark.slow
def test_nothing_imports_a_test_module():
    imported = {path: imported_test_modules(path.read_text()) for path in TESTS.rglob("*.py")}
    assert {path: names for path, names in imported.items() if names} == {}
