"""Commands load rarely used modules only when they use them."""

import importlib
import inspect
import platform
import re
import sys

import pytest

from synapse_git.base.lazy_imports import DEFERRED, SHORTCUTS
from tests.box import PROGRAMS

_USE_LATER = """
import sys
from synapse_git.base import lazy_imports
lazy_imports.install()
import textwrap
from synapse_git.repo import refs
assert "dedent" not in vars(sys.modules["textwrap"])
print(textwrap.dedent("  text"), refs.head.__module__)
from platform import machine
assert machine is sys.modules["platform"].machine
"""


def test_a_deferred_module_works_like_the_real_one(box):
    assert box.done(sys.executable, "-I", "-c", _USE_LATER) == "text synapse_git.repo.refs\n"


def test_the_deferred_modules_exist_and_are_no_packages():
    assert [name for name in DEFERRED if hasattr(importlib.import_module(name), "__path__")] == []


@pytest.mark.parametrize("text", ["", "One line. ", "  indented", "a\ttab", "Two\n    lines\n", "\u2003wide space"])
def test_the_shortcut_cleans_a_help_text_as_inspect_does(text):
    assert SHORTCUTS["inspect"]["cleandoc"](text) == inspect.cleandoc(text)


def test_the_shortcut_names_the_system_as_platform_does():
    assert SHORTCUTS["platform"]["system"]() == platform.system()


@pytest.mark.parametrize("words", [("claim", "src/b.py", "--agent", "ana"), ("diff",)])
def test_frequent_commands_do_without_the_slow_modules(box, repo, words):
    box.write("src/a.py")
    ended = box.run(PROGRAMS / "synapse-git", *words, env={"PYTHONVERBOSE": "1"})
    assert ended.code == 0, ended.err
    loaded = set(re.findall(r"^import '([\w.]+)'", ended.err, re.MULTILINE))
    assert "click" in loaded
    assert not loaded & {"platform", "shutil", "tempfile"}
