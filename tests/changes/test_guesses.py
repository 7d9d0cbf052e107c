"""Changes that are only probably an agent's are never undone silently."""

import os
import pty
import subprocess
import time

import pytest

from synapse_git.history.lines.writers import Cause, Writer
from tests.changes.recorded import Recorded
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS


@pytest.fixture
def agent(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    return SimulatedAgent.started(box)


@pytest.mark.parametrize("command", ["npm install left-pad", "python3 -m pip install -e .", "uv sync", "yarn"])
def test_only_manifests_and_lock_files_are_attributed_to_an_installer(box, agent, command):
    with agent.calling("Bash", command=command):
        for path in ("web/package.json", "uv.lock", "notes.md"):
            box.write(path)
    box.done("synapse-git", "undo", agent.name)
    assert box.done("git", "status", "--porcelain", "--untracked-files=all") == "?? notes.md\n"


@pytest.fixture
def generated(box):
    """A repository in which sure.txt is certainly ana's, and generated.txt only probably."""
    repo = Recorded(box, {"a": "1\n"})
    repo.write("ana", "sure.txt", "text\n")
    box.write("generated.txt")
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: Cause(Writer(("ana",), "probably"))))
    repo.synapse("install")
    return repo


def test_guessed_files_are_undone_and_listed_separately(generated):
    sure, guessed = generated.synapse("undo", "ana").split("while its commands ran")
    assert "sure.txt" in sure and "generated.txt" not in sure and "generated.txt: deleted" in guessed
    assert generated.status() == []


@pytest.mark.parametrize(
    ("commands", "guessed"),
    [
        (["git reset -q --hard; git clean -qfd"], []),
        (["echo generated >>a", "git reset -q --hard"], []),
        (["git reset -q --hard", "echo generated >a"], ["a"]),
        (["mv notes renamed"], ["notes", "renamed"]),
    ],
)
def test_reset_or_deleted_files_are_not_flagged_as_guessed(box, commands, guessed):
    """A file that was only reset or deleted cannot contain a save by the user. One with new content can."""
    repo = Recorded(box, {"a": "1\n"})
    repo.write("bob", "a", "1\nwork of bob\n")
    repo.write("bob", "notes", "notes of bob\n")
    repo.begin_turn("ana")
    for command in commands:
        box.done("sh", "-ec", command)
        repo.with_recorder(lambda recorder: recorder.record(None, lambda _: Cause(Writer(("ana",), "probably"))))
    outcome = repo.undo("ana", last=True)
    assert sorted(file.path for file in outcome.done if file.guessed) == guessed
    assert repo.status() == [" M a", "?? notes"]


@pytest.mark.parametrize(("answer", "status"), [(b"k\n", ["?? generated.txt"]), (b"y\n", [])])
def test_undo_in_a_terminal_asks_before_undoing_guessed_files(box, generated, answer, status):
    outer, inner = pty.openpty()
    words = [PROGRAMS / "synapse-git", "undo", "ana"]
    with subprocess.Popen(words, stdin=inner, stdout=inner, stderr=inner, cwd=box.cwd, env=box.env) as undo:
        os.close(inner)
        shown = b""
        while b"[y/k/N]" not in shown:
            shown += os.read(outer, 1000)
        os.write(outer, answer)
    os.close(outer)
    assert b"generated.txt" in shown and b"sure.txt" not in shown
    assert (undo.returncode, generated.status()) == (0, status)


@pytest.mark.parametrize("last", [False, True])
def test_changes_from_an_unconfirmed_call_are_kept_unless_forced(box, last):
    """The file changed during a tool call that may not have run yet, so it may not be the agent's."""
    repo = Recorded(box, {"a": "1\n"})
    repo.begin_turn("ana")
    repo.write("ana", "a", "2\n")
    box.write("saved.txt")
    waiting = Cause(Writer(("ana",), "probably", seen=time.time()))
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: waiting))
    assert [(place.path, place.why) for place in repo.undo("ana", last=last).left] == [("saved.txt", "unconfirmed")]
    assert repo.status() == ["?? saved.txt"]
    repo.undo("ana", last=last, force=True)
    assert repo.status() == []


@pytest.mark.parametrize("choice", [[], ["--last"]])
def test_undoing_an_agent_keeps_changes_that_the_user_adopted(box, choice):
    repo = Recorded(box, {"shortened": "1\n2\n3\n"})
    repo.begin_turn("ana")
    repo.run("ana", r"echo text >notes; printf '\0' >picture; sed -i 2d shortened; echo text >generated")
    repo.synapse("install")
    repo.synapse("adopt", "ana", "notes", "picture", "shortened")
    repo.synapse("undo", "ana", *choice)
    assert repo.status() == [" M shortened", "?? notes", "?? picture"]
