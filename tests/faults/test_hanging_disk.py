"""A checkout whose disk hangs, as on a lost network mount, does not affect work in other checkouts."""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from synapse_git import __version__
from synapse_git.base.errors import SynapseError
from synapse_git.client import hook_protocol, hub_client
from synapse_git.client.hub_client import HubConnection
from tests.faults.scale import long_only
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box
from tests.support.hooking import allowed, claim, refused
from tests.support.stopwatch import Stopwatch
from tests.support.waiting import until

# More requests than the hub could handle at once if all checkouts shared its workers.
_QUESTIONS = 12


def _hang(checkout: Path) -> None:
    """Replace the reflog of ``HEAD`` with a named pipe, so that reading it blocks forever."""
    log = checkout / ".git/logs/HEAD"
    log.unlink()
    os.mkfifo(log)


def _edit(checkout: Path, number: int) -> bytes:
    """Build the request that an agent's hook sends before an edit in ``checkout``."""
    edit = {"tool_name": "Edit", "tool_input": {"file_path": f"{checkout}/src/a.py"}}
    payload = json.dumps({"session_id": f"s{number}", "cwd": str(checkout), "hook_event_name": "PreToolUse", **edit})
    arguments = ("claude", "PreToolUse")
    return hook_protocol.request(
        "agent-hook", str(os.getpid()), str(checkout), arguments, {}, payload.encode(), __version__
    )


def _ask_through_pipe(hooks: Path, number: int, question: bytes) -> int:
    """Send a request as the hook script does, and return the descriptor of the pipe for the answer."""
    place = hooks / str(number)
    (place / "question").write_bytes(question)
    answer = os.open(place / "answer", os.O_RDONLY | os.O_NONBLOCK)
    with open(hooks / "ring", "w", encoding="ascii") as ring:
        ring.write(f"{number}\n")
    return answer


@long_only
@pytest.mark.real_deadlines
def test_a_hanging_disk_does_not_block_other_checkouts(repo: Path, box: Box) -> None:
    """While many requests hang, commits elsewhere are still allowed or refused, and still release their claims."""
    elsewhere = box.copy(repo, "elsewhere")
    box.done("git", "config", "synapse.guard.releaseOn", "commit", cwd=elsewhere)
    claim(box, "bob", "src/b.py")
    claim(box, "bob", "src/b.py", cwd=elsewhere, task="t2")
    claim(box, "cyd", "docs", cwd=elsewhere, task="t3")
    for checkout in (repo, elsewhere):
        box.done("git", "switch", "-qc", "looked-at", cwd=checkout)
    for listed in hub_client.query(box.env, "/v2/worktrees").document["worktrees"]:
        look = partial(hub_client.query, box.env, "/v2/overview", worktree=listed["worktree"])  # reads no disk
        until(lambda look=look: b'"branch":"looked-at"' in look().body)
    _hang(repo)
    with ThreadPoolExecutor(_QUESTIONS) as pool:
        waiting = [_ask_through_pipe(box.state / "pipes", 41 - n, _edit(repo, n)) for n in range(_QUESTIONS)]
        asked = [pool.submit(_post, box.address(), _edit(repo, 100 + n)) for n in range(_QUESTIONS)]
        box.write("src/b.py", cwd=elsewhere)
        stopwatch = Stopwatch(box.hub_pid())
        refused(box.git("commit", "-qam", "x", agent="ana", cwd=elsewhere), "src/b.py")
        box.done("git", "checkout", "-q", ".", cwd=elsewhere)
        box.write("docs/guide.md", cwd=elsewhere)
        # No hook reports this commit to the hub.
        allowed(box.git("-c", "core.hooksPath=/dev/null", "commit", "-qam", "x", agent="cyd", cwd=elsewhere))
        until(lambda: "t3" not in box.synapse("status", "--all").out)
        assert stopwatch.elapsed_s() < 10
        assert not any(one.result() for one in asked)
    for answer in waiting:
        os.close(answer)
    box.done("synapse-git", "hub", "stop")
    assert "hub ended" in (box.state / "hub.log").read_text()  # and was not killed


@long_only
@pytest.mark.real_deadlines
def test_a_hanging_check_is_refused_before_the_agent_gives_up(repo: Path, box: Box) -> None:
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    box.done("git", "switch", "-qc", "moved")
    _hang(repo)
    began = time.monotonic()
    refusal = agent.begin_command("git reset --hard").refusal
    # The hub and the hook each have a deadline. On a loaded machine the hook's may come first.
    assert "the check took more than" in refusal or "the request timed out" in refusal
    assert time.monotonic() - began < 10


def _post(address: str, question: bytes) -> bool:
    """Does the hub answer within two seconds?"""
    try:
        with HubConnection(address, time.monotonic() + 2) as line:
            return bool(line.ask("POST", "/v2/hooks", [("Content-Type", "application/octet-stream")], question).body)
    except SynapseError:
        return False
