"""A shell command that writes a file holds it briefly: other writers wait, but are not locked out."""

import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from synapse_git.history.attribution.file_writers import Call
from synapse_hub.guard.calls.checks import writing_commands
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.calls.intent.call_scopes import NearbyWorktrees
from synapse_hub.guard.calls.intent.call_steps import steps_of
from synapse_hub.shell.parser import read
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

SED = "sed -i s/a/b/ a.py"
SCRIPT = """python3 -c 'text = open("a.py").read(); open("a.py", "w").write(text + "b")'"""
READER = """python3 -c 'print(open("a.py").read())'"""


@pytest.fixture
def file(tmp_path):
    path = tmp_path.resolve() / "a.py"
    path.write_text("a\n")
    return path


def announced(line, file, began):
    intent = Intent("a command", commands=list(read(line, str(file.parent))))
    around = NearbyWorktrees([], reached=set(), usual=set(), hides_directory=False)
    return Call("1", "ana", began, intent.reason, steps=steps_of(intent, {}, around))


@pytest.mark.parametrize(
    ("line", "holds"),
    [
        (SED, True),
        (SCRIPT, True),
        ("echo b >>a.py", True),
        ("black a.py", True),
        (READER, False),
        ("sed -n p a.py >copy", False),
        ("pytest a.py", False),
    ],
)
def test_only_a_command_that_writes_the_file_holds_it(file, line, holds):
    call = announced(line, file, began=time.time() + 60)
    assert writing_commands.holds(call, str(file), agent_pid=0) is holds


def test_a_script_waits_only_for_the_files_that_it_writes(file):
    assert writing_commands.likely_files(read(SCRIPT, str(file.parent))) == [str(file)]
    assert writing_commands.likely_files(read(READER, str(file.parent))) == []


@pytest.mark.parametrize(
    ("was_written", "age_s", "runs", "holds"),
    [(False, 2, True, True), (False, 2, False, False), (False, 9, True, False), (True, 2, True, False)],
)
def test_a_command_holds_the_file_briefly_until_it_has_written(file, monkeypatch, was_written, age_s, runs, holds):
    began = file.stat().st_ctime - (1 if was_written else 0)
    call = announced(f"{SED} && pytest", file, began)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child, monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: began + age_s)
        agent_pid = os.getpid() if runs else child.pid
        assert writing_commands.holds(call, str(file), agent_pid) is holds


def test_an_edit_waits_for_a_command_that_has_read_the_file(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    one = SimulatedAgent.started(box, repo, route=OwnProcess)
    two = SimulatedAgent.started(box, repo)
    copy = box.home / "copy"
    with ThreadPoolExecutor() as pool:
        command = pool.submit(one.run, f"cat src/a.py >{copy}; echo 'z = 1' >>{copy}; sleep 1; cat {copy} >src/a.py")
        until(lambda: copy.exists() and "z" in copy.read_text())
        two.edit("src/a.py", "a = 1", "a = 2")
        command.result()
    one.exit()
    assert (repo / "src/a.py").read_text() == "a = 2\nz = 1\n"
