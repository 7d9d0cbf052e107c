"""Tests calls whose recording takes longer than their hook may wait.

A hook's deadline limits its answer, never the recording of the call. The tests delay the recording with a Git clean
filter that blocks.
"""

import os
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from synapse_git.history.storage import unrecorded_calls
from tests.history.in_process import store_of
from tests.hub.watch.watching import owners
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

PERSON = [""]
# Longer than the tolerance within which a write after a call's end still counts as the call's.
LATER_S = 0.5


class Gate:
    """A clean filter that blocks the recorder on a changed ``slow.nb`` for as long as the gate is shut."""

    def __init__(self, box):
        self._shut = box.home / "shut"
        self.reached = box.home / "reached"
        script = f"while [ -e {self._shut} ]; do touch {self.reached}; sleep 0.1; done; cat"
        box.done("git", "config", "filter.gate.clean", script)

    def shut(self):
        self._shut.touch()

    def open(self):
        self._shut.unlink(missing_ok=True)


@pytest.fixture
def gate(box, repo):
    box.write(".gitattributes", "*.nb filter=gate\n")
    for path in ("slow.nb", "lib/one.txt", "lib/two.txt", "notes/mine.txt"):
        box.write(path, "old\n")
    box.done("sh", "-c", "git add . && git commit -qm files")
    made = Gate(box)
    yield made
    made.open()


@pytest.fixture
def agent(box, gate):
    """An agent that has written ``good.txt`` in its first turn, and has begun its second turn."""
    agent = SimulatedAgent.started(box)
    agent.play_turn("first", ["echo good >good.txt"])
    agent.event("UserPromptSubmit", prompt="format")
    return agent


def begin_formatter(box, agent, gate, command="prettier --write ."):
    """Begin a call that writes two files. The watcher blocks on the first, so it has not read later writes."""
    assert agent.begin("Bash", {"command": command}).ok
    gate.shut()
    box.write("slow.nb", "formatted\n")
    until(gate.reached.exists)
    box.write("lib/one.txt", "formatted\n")


@contextmanager
def after_its_end(box, agent, gate):
    """Run the block after the call's end hook has reached the hub, but before the call is recorded."""
    with ThreadPoolExecutor() as pool, store_of(box.env, box.cwd) as store:
        pool.submit(agent.end)
        try:
            until(lambda: unrecorded_calls.pending_since(store))
            time.sleep(LATER_S)
            yield
        finally:
            gate.open()


def turn(box, number):
    return next(listed for listed in box.synapse("turns", "--json").json()["turns"] if listed["turn"] == number)


def files_of(box, number):
    return {file["path"] for file in turn(box, number)["files"]}


@pytest.mark.real_deadlines
def test_undo_waits_for_a_recording_that_outlasts_the_hook(box, agent, gate):
    begin_formatter(box, agent, gate)
    agent.end()
    box.write("notes/mine.txt", "saved\n")
    agent.event("Stop")
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(["synapse-git", "undo"], cwd=box.cwd, env=box.env, text=True, **pipes) as undo:
        first_line = undo.stdout.readline()
        gate.open()
        assert "Undid turn 2" in undo.stdout.read()
    assert first_line.startswith("Waiting until")
    assert owners(box) == {"good.txt": [agent.name], "notes/mine.txt": PERSON}


@pytest.mark.real_deadlines
def test_the_next_turn_can_write_while_the_previous_is_being_recorded(box, agent, gate):
    begin_formatter(box, agent, gate)
    agent.end()
    agent.event("UserPromptSubmit", prompt="go on")
    command = """python3 -c 'open("lib/two.txt", "w").write("renamed")'"""
    assert not agent.begin("Bash", {"command": command}).was_checked
    with store_of(box.env, box.cwd) as store:
        until(lambda: len(store.facts(unrecorded_calls.OPEN_CALL)) == 2)
    box.done("sh", "-c", command)
    gate.open()
    agent.end()
    assert files_of(box, 2) == {"slow.nb", "lib/one.txt"}
    assert files_of(box, 3) == {"lib/two.txt"}


def test_changes_made_after_the_end_hook_are_not_part_of_the_turn(box, agent, gate):
    begin_formatter(box, agent, gate)
    with after_its_end(box, agent, gate):
        box.write("lib/two.txt", "saved\n")
        box.write("lib/new.txt", "saved\n")
        (box.cwd / "notes/mine.txt").unlink()
    assert files_of(box, 2) == {"slow.nb", "lib/one.txt"}
    assert owners(box)["lib/two.txt"] == owners(box)["lib/new.txt"] == PERSON
    # Only the parent directory's timestamp shows when a file was deleted, so the call may have deleted it.
    assert len(turn(box, 2)["doubtful"]) == 1


def test_a_call_keeps_the_changes_its_command_spells_out_despite_a_later_save(box, agent, gate):
    command = "echo 'written by the agent in this call' >>notes/mine.txt; rm lib/two.txt"
    begin_formatter(box, agent, gate, f"prettier --write .; {command}")
    box.done("sh", "-c", command)
    with after_its_end(box, agent, gate):
        box.write("notes/mine.txt", "saved\n" + (box.cwd / "notes/mine.txt").read_text())
        box.write("lib/new.txt", "saved\n")
    box.done("synapse-git", "undo", "--last")
    assert (box.cwd / "notes/mine.txt").read_text() == "saved\nold\n"
    assert owners(box) == {"good.txt": [agent.name], "notes/mine.txt": PERSON, "lib/new.txt": PERSON}


def test_a_new_hub_finishes_the_recording_of_a_killed_hub(box, agent, gate):
    begin_formatter(box, agent, gate)
    with after_its_end(box, agent, gate):
        os.kill(box.hub_pid(), signal.SIGKILL)
        box.write("notes/mine.txt", "saved\n")
    box.done("synapse-git", "undo", "--last")
    assert owners(box) == {"good.txt": [agent.name], "notes/mine.txt": PERSON}
    assert "Waiting" not in box.synapse("turns").text


def test_a_call_is_recorded_in_another_worktree_however_long_that_takes(box, agent, gate):
    other = box.cwd.parent / "other"
    box.done("git", "worktree", "add", "-q", other)
    assert agent.begin("Bash", {"command": f"cd {other} && prettier --write ."}).ok
    gate.shut()
    box.write("slow.nb", "formatted\n", cwd=other)
    until(gate.reached.exists)
    box.write("lib/one.txt", "formatted\n", cwd=other)
    with after_its_end(box, agent, gate):
        time.sleep(2)  # as long as a sync point waits for a worktree that is not the agent's own
    assert files_of(box, 2) == {"slow.nb", "lib/one.txt"}


def test_bare_undo_stops_at_a_turn_whose_recording_has_failed(box, agent):
    assert agent.begin("Bash", {"command": "prettier --write ."}).ok
    index = box.cwd / ".git/index"
    intact = index.read_bytes()
    index.write_bytes(b"broken")
    box.write(".git/info/exclude", "*.tmp\n")  # a new rule makes the recorder ask `git status`
    box.write("lib/one.txt", "formatted\n")
    agent.end()
    index.write_bytes(intact)
    agent.event("Stop")
    stopped = box.synapse("undo").text
    assert "Stopped at turn 2" in stopped
    assert "recorded" in stopped
    assert (box.cwd / "good.txt").exists()
