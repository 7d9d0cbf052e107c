"""Tests for the Python API `synapse_git.claim` and the example scripts, mostly run as separate programs."""

import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

import synapse_git
from synapse_git.client import hub_client
from tests.cli.waiting_claims import until_queued
from tests.support.waiting import until

DOCS = Path(__file__).parents[3] / "docs"
LATE_WORKER = """
import subprocess, pytest, synapse_git
with pytest.raises(synapse_git.Lost), synapse_git.claim("src", task="job") as late:
    with pytest.raises(synapse_git.Busy, match="the run around it"), synapse_git.claim("src/a.py"):
        pass
    subprocess.run("synapse-git release -t job --force --reason stuck".split(), check=True)
    with synapse_git.claim("src", task="job") as retry:
        assert subprocess.run("synapse-git checkpoint --data stale".split(), env=late.env).returncode == 1
        with pytest.raises(synapse_git.Lost):
            late.save("stale")
        assert retry.load() is None
    print("the retry has finished")
"""
FORKS_AND_DIES = """
import os, sys, synapse_git
with synapse_git.claim("src"):
    if not os.fork():
        sys.stdin.read()
    os.kill(os.getpid(), 9)
"""
FLEET_WITH_CTRL_C_IN_A_THREAD = """
import os, runpy, signal, sys, threading, time
def interrupt_this_thread():
    while not os.path.exists("src/half"):
        time.sleep(0.01)
    signal.pthread_kill(threading.get_ident(), signal.SIGINT)
    open("../signalled", "w").close()
threading.Thread(target=interrupt_this_thread, daemon=True).start()
runpy.run_path(sys.argv[1])
"""
STAND_IN = """#!/bin/sh
for folder in $(echo "${2##*:}" | tr -d ,); do echo $SYNAPSE_TASK >>$folder/done; done
[ $SYNAPSE_TASK != search ]
"""


def test_the_examples_of_the_reference_run(box, repo):
    for example in re.findall(r"```python\n(.*?)```", (DOCS / "reference/scripting.md").read_text(), re.DOTALL):
        box.done(sys.executable, "-W", "error", "-c", example)
    assert sorted((repo / "NEWS").read_text().split()) == ["Cheaper", "Faster", "Safer"]
    assert not hub_client.claims(box.env)


def test_the_example_fleet_commits_nothing_of_a_failed_task(box, repo):
    claude = box.write("stand-in/claude", STAND_IN, cwd=box.home)
    claude.chmod(0o755)
    ended = box.run(sys.executable, DOCS / "fleet.py", env={"PATH": f"{claude.parent}:{box.env['PATH']}"})
    assert ended.code == 1
    assert box.done("git", "show", "HEAD:src/done", "HEAD:docs/done").split() == ["login", "guide"], ended.text
    assert "search" in box.done("git", "stash", "list")


def test_the_examples_commit_nothing_after_ctrl_c(box, repo):
    exits_with_0 = "#!/bin/sh\ntrap '' INT; echo half >>src/a.py; kill -INT 0; sleep 1\n"
    claude = box.write("stand-in/claude", exits_with_0, cwd=box.home)
    claude.chmod(0o755)
    env = box.env | {"PATH": f"{claude.parent}:{box.env['PATH']}"}
    before = box.done("git", "rev-list", "--branches")
    for line in ([sys.executable, DOCS / "fleet.py"], ["bash", DOCS / "worker.sh", "job", "exec claude", "src"]):
        ended = subprocess.run(line, cwd=repo, env=env, start_new_session=True, capture_output=True, timeout=120)
        assert ended.returncode != 0 and box.done("git", "rev-list", "--branches") == before, ended
    assert "half" in (repo / "src/a.py").read_text()
    assert "Add a login" not in box.done("synapse-git", "log")


def test_the_example_fleet_stops_when_another_thread_receives_the_ctrl_c(box, repo):
    exits_at_once = "#!/bin/sh\ntouch src/half docs/half; until [ -e ../signalled ]; do sleep 0.01; done\n"
    claude = box.write("stand-in/claude", exits_at_once, cwd=box.home)
    claude.chmod(0o755)
    before = box.done("git", "rev-list", "--branches")
    line = [sys.executable, "-c", FLEET_WITH_CTRL_C_IN_A_THREAD, DOCS / "fleet.py"]
    ended = box.run(*line, env={"PATH": f"{claude.parent}:{box.env['PATH']}"})
    assert ended.code == 1 and box.done("git", "rev-list", "--branches") == before, ended.text


def test_the_example_worker_lands_only_claimed_files_on_master(box, repo):
    box.done("sh", "-c", "git branch -m master && git worktree add -q ../eva")
    eva = repo.parent / "eva"
    stray = box.run("sh", DOCS / "worker.sh", "job", "echo new | tee src/new stray", "src", cwd=eva)
    assert stray.code == 1 and "outside its claim" in stray.err and "stray" in stray.err
    box.done("sh", DOCS / "worker.sh", "job", "echo new >src/new", "src", cwd=eva)
    assert box.done("git", "diff", "--name-only", "master~", "master").split() == ["src/new"]

    box.done("sh", DOCS / "worker.sh", "wider", "synapse-git claim --add stray && touch stray", "src", cwd=eva)
    assert box.done("git", "diff", "--name-only", "master~", "master").split() == ["stray"]


def test_a_second_ctrl_c_ends_the_example_fleet_while_its_tasks_wait(box, repo):
    box.done("synapse-git", "claim", "src", "docs", agent="ana")
    line = [sys.executable, DOCS / "fleet.py"]
    options = {"stderr": subprocess.PIPE, "text": True, "start_new_session": True}
    with subprocess.Popen(line, cwd=repo, env=box.env, **options) as fleet:
        try:
            until(lambda: len(box.synapse("status", "--json").json()["waits"]) == 3, 60)
            fleet.send_signal(signal.SIGINT)
            assert any("Ctrl-C again" in said for said in fleet.stderr)
            fleet.send_signal(signal.SIGINT)
            assert fleet.wait(30) == -signal.SIGINT
        finally:
            fleet.kill()
    until(lambda: not box.synapse("status", "--json").json()["waits"])


def test_likely_arguments_work_or_raise_a_helpful_error(box, repo):
    """The error gives advice for the Python API, not for the command line."""

    def enter(arguments):
        return box.run(sys.executable, "-c", f"import synapse_git\nwith synapse_git.claim({arguments}): pass")

    assert enter("'src', wait='10m'").code == 0
    for arguments, hint in (("'src/*.py'", "glob"), ("['src']", "*paths"), ("'src', wait='soon'", "duration")):
        error = enter(arguments).err.splitlines()[-1]
        assert error.startswith("synapse_git") and hint in error and "synapse-git run" not in error


def test_a_worker_that_lost_its_claim_cannot_affect_the_retry(box, repo):
    assert "the retry has finished" in box.done(sys.executable, "-c", LATE_WORKER)


def test_a_program_that_is_killed_while_it_waits_leaves_no_process(box, repo):
    box.done("synapse-git", "claim", "src", agent="ana")
    line = [sys.executable, "-c", "import synapse_git\nwith synapse_git.claim('src'): pass"]
    with subprocess.Popen(line, cwd=repo, env=box.env, stderr=subprocess.PIPE) as program:
        until_queued(box)
        program.kill()
        # The `synapse-git run` that the program started shares its stderr, so this also waits for that process.
        _, said = program.communicate(timeout=30)
    assert b"waiting for ana" in said


def test_a_forked_child_does_not_keep_a_killed_programs_claim(box, repo):
    line = [sys.executable, "-c", FORKS_AND_DIES]
    with subprocess.Popen(line, cwd=repo, env=box.env, stdin=subprocess.PIPE) as program:
        assert program.wait(60) == -9
        box.done("synapse-git", "claim", "src", "--wait", "30")


def test_a_missing_program_is_an_error_with_the_fix(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "executable", str(tmp_path / "venv/python"))
    with pytest.raises(synapse_git.Error, match="Install it"), synapse_git.claim("src"):
        pass


def test_importing_the_package_loads_nothing_else():
    code = "import sys; before = {*sys.modules}; import synapse_git; print(*{*sys.modules} - before)"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "synapse_git\n"


UNTIL_MERGED = """
import subprocess, pytest, synapse_git
with synapse_git.claim("src", task="login", agent="ana", until_merged=True) as task:
    task.save("review")
    subprocess.run("echo more >>src/a.py && git commit -qam more", shell=True, env=task.env, check=True)
with pytest.raises(synapse_git.Busy), synapse_git.claim("src", agent="ben", wait=0, until_merged=True):
    pass
with synapse_git.claim("docs", task="guide", until_merged=True) as task:
    subprocess.run("synapse-git release -t guide".split(), env=task.env, check=True)
    with pytest.raises(synapse_git.Lost):
        task.check()
"""


def test_a_claim_until_a_merge_outlives_its_block(box, repo):
    box.done(sys.executable, "-W", "error", "-c", UNTIL_MERGED)
    (claim,) = hub_client.claims(box.env)
    assert (claim["owner"], claim["until_merged"], claim["checkpoint"]) == ("ana", True, "review")
