"""Files that the first release quarantined can be listed, applied and recovered."""

from __future__ import annotations

import json
import sys

import pytest

from tests.support.releases import RELEASES, Installation

# This script quarantines files as the first release's watcher did, when it restored a holder's content.
_QUARANTINE = """
import hashlib, os, sys
from synapse_git import quarantine
for path in sys.argv[1:]:
    found = hashlib.sha256(open(path, "rb").read()).hexdigest() if os.path.exists(path) else None
    about = {"agent": "bob", "owner": "ana", "task_id": "login", "namespace": "n", "seen": "s"}
    quarantine.replace(os.getcwd() + "/.git", os.getcwd(), path, b"by ana\\n", 0o755, expected=found, about=about)
"""


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    return Installation(tmp_path_factory.mktemp("program"), RELEASES[0])


@pytest.fixture
def name(place, old):
    """The name of the quarantine entry with Bob's content of src/a.py. A second entry has his deletion of src/b.py."""
    place.write("src/a.py", "by bob \x1b[2J\n")
    (place.cwd / "src/b.py").unlink()
    place.done(old.python, "-I", "-c", _QUARANTINE, "src/a.py", "src/b.py")
    return place.synapse("quarantine", "list", "--json").json()["entries"][0]["name"]


def test_list_and_show_print_the_same_json_as_the_first_release(place, old, name):
    for words in (["list"], ["show", name]):
        before = json.loads(place.done(old.program, "quarantine", *words, "--json"))
        assert place.synapse("quarantine", *words, "--json").json() == before
    assert place.synapse("quarantine", "list").out.splitlines()[1].split()[:4] == [name, "src/a.py", "bob", "ana"]
    assert "-by ana\n+by bob \\x1b[2J\n" in place.synapse("quarantine", "show", name).out
    assert place.synapse("quarantine", "show", "none").code == 4


def test_apply_respects_claims_and_keeps_what_it_replaces(place, name):
    file = place.cwd / "src/a.py"
    place.done("synapse-git", "claim", "src", agent="ana")
    refused = place.synapse("quarantine", "apply", name, agent="bob")
    assert (refused.code, file.read_text()) == (1, "by ana\n") and "SCOPE_CONFLICT" in refused.err

    kept = place.synapse("quarantine", "apply", name, "--json", agent="ana").json()["kept"]
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("by bob \x1b[2J\n", 0o755)
    place.done("synapse-git", "quarantine", "apply", kept, agent="ana")
    assert file.read_text() == "by ana\n"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells whether a file is open for writing")
def test_apply_leaves_a_file_that_a_program_is_still_writing(place, name):
    file = place.cwd / "src/a.py"
    with file.open("a") as editor:
        refused = place.synapse("quarantine", "apply", name)
        editor.write("saved late\n")
    assert (refused.code, file.read_text()) == (4, "by ana\nsaved late\n") and "open for writing" in refused.err


def test_apply_does_not_write_through_a_link(place, name):
    (place.cwd / "src").rename(place.cwd / "moved")
    (place.cwd / "src").symlink_to("moved")
    assert place.synapse("quarantine", "apply", name).code == 4
    assert (place.cwd / "moved/a.py").read_text() == "by ana\n"


def test_recover_lists_and_restores_a_quarantined_file(place, name):
    assert [one["path"] for one in place.synapse("recover", "--json").json()["lost"]] == ["src/a.py"]
    assert "bob" in place.synapse("recover", "--list", "src/a.py").out
    assert "--force" in place.synapse("recover", "src/a.py").err
    place.done("synapse-git", "recover", "src/a.py", "--force")
    assert (place.cwd / "src/a.py").read_text() == "by bob \x1b[2J\n"
