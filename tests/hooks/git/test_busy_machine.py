"""A hub that is slow to start or to answer is waited for, and no change goes unchecked meanwhile."""

import json
import os
import signal
import sys
import time

import pytest

from synapse_git import __version__
from synapse_git.base import hub_process
from synapse_git.client import hook_protocol, hub_client
from synapse_hooks import start_hub
from synapse_hub.guard.agent_hooks import unchecked
from tests.support.hooking import claim
from tests.support.waiting import until

# A hub that busy-waits until the file `gate` exists, either before it has a socket or just before its first answer.
HUB = """
import os, sys
gate, stage = sys.argv[1:]

def work():
    open(gate + ".reached", "w").close()
    while not os.path.exists(gate):
        pass

if stage == "imports":
    work()
from synapse_hub import __main__ as hub
make_app = hub.make_app
hub.make_app = lambda services: work() or make_app(services)
hub.main(["run", "--detach"])
"""


class SlowHubs:
    def __init__(self, box):
        self.gate = box.home / "gate"
        self.stage = "imports"
        self.pids = []

    def spawn(self, _state, env):
        self.pids.append(os.posix_spawn(sys.executable, [sys.executable, "-c", HUB, self.gate, self.stage], env))
        until(self.gate.with_suffix(".reached").exists)
        return self.pids[-1]


@pytest.fixture
def slow(own_hub, monkeypatch):
    """bob holds src/b.py, and no hub runs. Those that this process starts are slow."""
    claim(own_hub, "bob", "src/b.py")
    own_hub.stop_hub()
    hubs = SlowHubs(own_hub)
    monkeypatch.chdir(own_hub.cwd)
    monkeypatch.setattr(hub_process, "spawn", hubs.spawn)
    yield hubs
    for pid in hubs.pids:
        hub_process.end(pid, signal.SIGKILL)


def _payload(box, tool, **arguments):
    return json.dumps({"session_id": "s", "cwd": str(box.cwd), "tool_name": tool, "tool_input": arguments}).encode()


def _edit(box, startup_s=0.0):
    payload = _payload(box, "Write", file_path=str(box.cwd / "src/b.py"), content="new\n")
    sender = (hook_protocol.AGENT_HOOK, str(os.getpid()), str(box.cwd))
    request = hook_protocol.request(*sender, ["claude", "PreToolUse"], box.env, payload, __version__)
    return start_hub.answer(request, box.env, startup_s=startup_s).decode()


@pytest.mark.parametrize("stage", ["imports", "socket"])
def test_an_edit_is_deferred_until_the_starting_hub_can_check_it(own_hub, slow, stage):
    slow.stage = stage
    for _ in range(2):
        told = _edit(own_hub, startup_s=4.0)
        assert '"deny"' in told and "Repeat the call" in told
    assert len(slow.pids) == 1
    slow.gate.touch()
    until((own_hub.state / "pipes/pid").exists)
    assert "src/b.py is held by bob" in _edit(own_hub)


def test_a_client_waits_past_its_deadline_for_a_hub_that_makes_progress(own_hub, slow, monkeypatch):
    slow.spawn("", own_hub.env)
    monkeypatch.setattr(hub_process, "spawn", lambda *_: slow.gate.touch() or slow.pids[0])
    now = time.monotonic()
    with hub_client.connect(own_hub.env, deadline=now, start_deadline=now) as line:
        assert line.ask("GET", "/v2/health").status == 200


def test_a_hub_that_freezes_as_it_starts_does_not_lock_the_agent_out(own_hub, slow, monkeypatch):
    pid = slow.spawn("", own_hub.env)
    os.kill(pid, signal.SIGSTOP)
    os.waitpid(pid, os.WUNTRACED)
    monkeypatch.setattr(hub_process, "spawn", lambda *_: pid)
    told = _edit(own_hub, startup_s=4.0)
    assert '"deny"' not in told and "did not start in time" in told


def test_an_overloaded_machine_defers_only_calls_that_need_a_check(box, repo, monkeypatch):
    def is_put_off(command):
        payload = _payload(box, "Bash", command=command)
        return "Repeat the call" in unchecked.answer(["claude", "PreToolUse"], payload, str(repo), unchecked.TOO_SLOW)

    changing = ["sed -i s/a/b/ src/a.py", "echo >>src/a.py", "git switch other", "git add -A", "git reset --hard"]
    others = ["ls", "git status", "make >/dev/null", f"echo >{box.home}/note", "synapse-git doctor"]
    monkeypatch.setattr(os, "getloadavg", lambda: (10_000.0, 0.0, 0.0))
    assert list(filter(is_put_off, changing + others)) == changing
    monkeypatch.setattr(os, "getloadavg", lambda: (0.0, 0.0, 0.0))
    assert not any(map(is_put_off, changing + others))
