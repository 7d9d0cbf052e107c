"""The examples in the source's docstrings give the results that they show."""

import doctest
import importlib
import re
from pathlib import Path

import pytest

import synapse_git
import synapse_hooks
import synapse_hub


def modules_with_examples():
    for package in (synapse_git, synapse_hub, synapse_hooks):
        folder = Path(package.__file__).parent
        for path in sorted(folder.rglob("*.py")):
            if re.search(r"^\s*>>> ", path.read_text(encoding="utf-8"), re.MULTILINE):
                parts = path.relative_to(folder.parent).with_suffix("").parts
                yield ".".join(parts).removesuffix(".__init__")


@pytest.mark.parametrize("name", list(modules_with_examples()))
def test_the_examples_in_docstrings_are_true(name):
    results = doctest.testmod(importlib.import_module(name), verbose=False)
    assert results.attempted > 0
    assert results.failed == 0
