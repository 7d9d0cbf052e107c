"""pygit2 is loaded without certificates."""

import sys

import pytest

from tests.support.box import PROGRAMS

_NOWHERE = {"SSL_CERT_FILE": "/nowhere/file", "SSL_CERT_DIR": "/nowhere"}
_PRINT_VARIABLES = """
import os, synapse_git.base.libgit2
print(*sorted(f"{name}={value}" for name, value in os.environ.items() if name.startswith("SSL_")))
"""


@pytest.mark.parametrize("variables", [{}, _NOWHERE])
def test_the_environment_stays_as_it_was(box, variables):
    ended = box.run("env", "-i", *map("=".join, variables.items()), sys.executable, "-I", "-c", _PRINT_VARIABLES)
    assert (ended.code, ended.out.split()) == (0, sorted(map("=".join, variables.items()))), ended.text


def test_commands_and_the_hub_load_without_certificates(box, repo):
    ended = box.run(PROGRAMS / "synapse-git", "conflicts", env=_NOWHERE)
    assert ended.code == 0, ended.text
    ended = box.run(sys.executable, "-I", "-c", "import synapse_hub.__main__", env=_NOWHERE)
    assert ended.code == 0, ended.text
