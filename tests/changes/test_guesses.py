"""What is only probably an agent's is never undone without a word."""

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
def test_an_installer_writes_only_manifests_and_lock_files(box, agent, command):
    with agent.calling("Bash", command=command):
        for path in ("web/package.json", "uv.lock", "notes.md"):
            box.write(path)
    box.done("synapse-git", "undo", agent.name)
    assert box.done("git", "status", "--porcelain", "--untracked-files=all") == "?? notes.md\n"


@pytest.fixture
def generated(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.write("ana", "sure.txt", "text\n")
    box.write("generated.txt")
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: Cause(Writer(("ana",), "probably"))))
    repo.synapse("install")
    return repo


def test_a_generators_files_are_undone_and_listed_apart(generated):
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
def test_a_reset_or_deleted_file_holds_no_save_of_yours(box, commands, guessed):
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
def test_a_terminal_is_asked_about_them_first(box, generated, answer, status):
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
def test_what_rests_on_a_call_that_may_not_have_run_is_left(box, last):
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
def test_what_you_have_adopted_is_no_part_of_the_agents_undo(box, choice):
    repo = Recorded(box, {"shortened": "1\n2\n3\n"})
    repo.begin_turn("ana")
    repo.run("ana", r"echo text >notes; printf '\0' >picture; sed -i 2d shortened; echo text >generated")
    repo.synapse("install")
    repo.synapse("adopt", "ana", "notes", "picture", "shortened")
    repo.synapse("undo", "ana", *choice)
    assert repo.status() == [" M shortened", "?? notes", "?? picture"]
