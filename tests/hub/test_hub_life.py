"""The life cycle of a machine's one hub: the first client starts it, and its claims survive kill -9."""

import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base import hub_process, processes
from synapse_git.base.errors import HubUnreachable, SynapseError
from synapse_git.client.hub_client import HubConnection, connect
from tests.faults.scale import times
from tests.support.box import Box
from tests.support.waiting import settle, until

JSON = (("Content-Type", "application/json"),)
CLIENTS = """
import os, sys, time
from synapse_git.client.hub_client import connect
for _ in range(int(sys.argv[1]) - 1):
    if not os.fork():
        break
end = time.monotonic() + 30
with connect(os.environ, deadline=end, start_deadline=end) as line:
    os.write(1, line.ask("GET", "/v2/health").body + b"\\n")
os._exit(0)
"""


def ask(
    box: Box, method: str, target: str, body: dict[str, Any] | None = None, seconds: float = 15.0
) -> dict[str, Any]:
    """Send one request to the box's hub, and start the hub if necessary."""
    end = time.monotonic() + seconds
    with connect(box.env, deadline=end, start_deadline=end) as line:
        answer = line.ask(method, target, JSON, json.dumps(body).encode() if body is not None else b"")
    return {**json.loads(answer.body), "http": answer.status}


def claim(box: Box, task: str, agent: str = "ana", **more: Any) -> dict[str, Any]:
    """Claim a path named after the task."""
    return ask(box, "POST", "/v2/claim", {"task_id": task, "agent": agent, "paths": [task], "worktree": "wt:x"} | more)


def kill(box: Box, number: signal.Signals = signal.SIGKILL) -> None:
    """Signal the box's hub, and wait until that process no longer answers."""
    pid = box.hub_pid()
    assert pid
    os.kill(pid, number)
    until(lambda: box.hub_pid() != pid)


def test_concurrent_first_clients_are_all_served_by_one_hub(box: Box) -> None:
    clients = times(25, 100)
    answers = box.done(sys.executable, "-c", CLIENTS, str(clients)).splitlines()
    assert [json.loads(answer)["pid"] for answer in answers] == [box.hub_pid()] * clients


def test_after_kill_9_the_next_client_finds_every_claim(box: Box) -> None:
    """A killed hub leaves a socket file and a journal. The next hub takes over both."""
    first = claim(box, "t1")
    kill(box)
    again = claim(box, "t1", agent="ben")
    assert again["reason"] == "LEASE_LIVE" and again["conflicts"][0]["owner"] == "ana"
    assert claim(box, "t2")["epoch"] > first["epoch"]


def test_sigterm_checkpoints_the_journal_and_removes_the_socket(box: Box) -> None:
    """No write-ahead log remains, so the journal of a stopped hub is a single file."""
    claim(box, "t1")
    path = ask(box, "GET", "/v2/health")["socket"]
    kill(box, signal.SIGTERM)
    wal = box.state / "journal.db-wal"
    until(lambda: not os.path.exists(path) and not wal.exists())


def test_the_socket_is_0600_and_its_directories_0700(box: Box) -> None:
    """Other users cannot access the socket or any state file."""
    path = Path(ask(box, "GET", "/v2/health")["socket"])
    assert path.stat().st_mode & 0o777 == 0o600
    assert path.parent.stat().st_mode & 0o777 == 0o700 and box.state.stat().st_mode & 0o777 == 0o700
    assert {file.name: file.stat().st_mode & 0o077 for file in box.state.iterdir() if file.stat().st_mode & 0o077} == {}


def test_another_runtime_directory_finds_the_same_hub(box: Box, tmp_path: Path) -> None:
    """A missing or different XDG_RUNTIME_DIR changes nothing, before and after a restart."""
    first = ask(box, "GET", "/v2/health")
    del box.env["XDG_RUNTIME_DIR"]
    assert ask(box, "GET", "/v2/health")["pid"] == first["pid"]
    kill(box)
    other = tmp_path / "run"
    other.mkdir(mode=0o700)
    box.env["XDG_RUNTIME_DIR"] = str(other)
    assert ask(box, "GET", "/v2/health")["socket"] == first["socket"]


def test_a_long_home_gets_a_short_socket(box: Box, tmp_path: Path) -> None:
    """A path over the limit of sockaddr_un is replaced by a private short one."""
    home = tmp_path / ("h" * 120)
    home.mkdir()
    box.env["XDG_STATE_HOME"] = str(home)
    del box.env["XDG_RUNTIME_DIR"]
    box.state = home / "synapse-git"
    path = ask(box, "GET", "/v2/health")["socket"]
    assert len(path) <= 103
    kill(box, signal.SIGTERM)
    shutil.rmtree(os.path.dirname(path), ignore_errors=True)


def test_without_home_the_state_directory_is_still_found(box: Box) -> None:
    """Without HOME, the directory comes from XDG_STATE_HOME or from the password database."""
    del box.env["HOME"]
    assert ask(box, "GET", "/v2/health")["granting"]


def test_a_stale_socket_and_a_wrong_address_are_replaced(box: Box) -> None:
    """Files left by a crash or by a user's edit do not keep a hub from starting."""
    box.state.mkdir(parents=True, mode=0o700)
    stale = Path(hub_process.candidates(str(box.state), box.env)[0])
    stale.parent.mkdir(mode=0o700)
    with socket.socket(socket.AF_UNIX) as dead:
        dead.bind(str(stale))
        os.chmod(stale, 0o600)
    (box.state / "address").write_text("/proc/nowhere/hub.sock\n")
    assert ask(box, "GET", "/v2/health")["socket"] == str(stale)


@pytest.mark.parametrize("damage", [b"a\0b", b"", b"relative/path\n", b"\xff" * 5000])
def test_a_damaged_address_file_is_rewritten(box: Box, damage: bytes) -> None:
    first = ask(box, "GET", "/v2/health")
    kill(box, signal.SIGTERM)
    (box.state / "address").write_bytes(damage)
    assert ask(box, "GET", "/v2/health")["socket"] == first["socket"]


def test_a_socket_that_another_hub_serves_is_left_alone(box: Box, tmp_path: Path) -> None:
    """Two hubs may share a runtime directory, and even a recorded address. Each keeps its own socket."""
    first = ask(box, "GET", "/v2/health")
    other = {**box.env, "XDG_STATE_HOME": str(tmp_path / "other")}
    (tmp_path / "other/synapse-git").mkdir(parents=True, mode=0o700)
    shutil.copy(box.state / "address", tmp_path / "other/synapse-git/address")
    with subprocess.Popen([sys.executable, "-I", "-m", "synapse_hub", "run"], env=other) as second:
        recorded = tmp_path / "other/synapse-git/address"
        until(lambda: recorded.read_text().strip() != first["socket"])
        assert ask(box, "GET", "/v2/health")["hub_id"] == first["hub_id"]
        second.terminate()


def test_a_regular_file_at_the_socket_path_is_left_alone(box: Box) -> None:
    """The hub uses another path, and does not delete the user's file."""
    taken = Path(hub_process.candidates(str(box.state), box.env)[0])
    taken.parent.mkdir(mode=0o700)
    taken.write_text("precious")
    assert ask(box, "GET", "/v2/health")["socket"] != str(taken)
    assert taken.read_text() == "precious"


def test_a_second_hub_on_one_journal_is_impossible(box: Box) -> None:
    """A lock stops the second hub, which exits with an explanation."""
    ask(box, "GET", "/v2/health")
    second = box.run(sys.executable, "-I", "-m", "synapse_hub", "run", timeout_s=30)
    assert second.code == 3 and "another hub runs" in second.err


def test_claims_survive_the_removal_of_the_hubs_socket(box: Box) -> None:
    """The runtime directory may be cleaned at logout. The next client still reaches a hub."""
    claim(box, "t1")
    os.unlink(ask(box, "GET", "/v2/health")["socket"])
    assert claim(box, "t1", agent="ben")["reason"] == "LEASE_LIVE"


def test_a_running_hub_rewrites_its_lost_address_file(box: Box) -> None:
    """Meanwhile a client can neither find the hub nor start another. It waits, and the same hub serves it."""
    claim(box, "t1")
    first = ask(box, "GET", "/v2/health")
    (box.state / "address").write_bytes(b"")
    assert claim(box, "t1", agent="ben")["reason"] == "LEASE_LIVE"
    assert ask(box, "GET", "/v2/health")["pid"] == first["pid"]


def test_a_hub_exits_when_its_state_directory_is_removed(box: Box) -> None:
    """A new hub starts on a new directory, and clients must not be led to the old hub's socket."""
    first = ask(box, "GET", "/v2/health")
    shutil.rmtree(box.state)
    assert ask(box, "GET", "/v2/health")["pid"] != first["pid"]
    until(lambda: not processes.look_up(first["pid"]))
    assert box.address() == first["socket"] or not Path(first["socket"]).exists()


def test_an_exiting_hub_does_not_remove_its_successors_socket(box: Box) -> None:
    first = ask(box, "GET", "/v2/health")
    with socket.socket(socket.AF_UNIX) as following:
        following.bind(first["socket"] + ".next")
        following.listen()
        os.replace(first["socket"] + ".next", first["socket"])
        assert hub_process.end(first["pid"], signal.SIGTERM)
        assert Path(first["socket"]).exists()


def test_a_missing_journal_gives_a_clear_error_and_no_grant(box: Box) -> None:
    """It is safer to have no hub than a hub that has forgotten its claims."""
    claim(box, "t1")
    box.stop_hub()
    os.unlink(box.state / "journal.db")
    with pytest.raises(HubUnreachable, match=r"the hub exited at startup: [^:]*journal\.db is gone"):
        claim(box, "t1", agent="ben")


def test_twenty_kills_under_load_lose_nothing_and_reuse_no_epoch(box: Box) -> None:
    """Every acknowledged grant is there afterwards, and no epoch was given twice."""
    acknowledged: dict[str, dict[str, Any]] = {}
    stop = threading.Event()

    def work(name: str) -> None:
        number = 0
        while not stop.is_set():
            number += 1
            task = f"{name}-{number % 20}"
            try:
                answer = claim(box, task, agent=name)
            except SynapseError, OSError:
                continue
            if answer["http"] == 200:
                acknowledged[f"{task} {answer['epoch']}"] = answer

    workers = [threading.Thread(target=work, args=(f"w{number}",), daemon=True) for number in range(4)]
    chance = random.Random(7)
    ask(box, "GET", "/v2/health")
    for worker in workers:
        worker.start()
    for _ in range(20):
        wanted = len(acknowledged) + chance.randint(3, 40)
        until(lambda: len(acknowledged) >= wanted)  # noqa: B023
        if box.hub_pid():
            kill(box)
        ask(box, "GET", "/v2/health", seconds=30)
    stop.set()
    for worker in workers:
        worker.join(60)
    epochs = [answer["epoch"] for answer in acknowledged.values()]
    assert len(epochs) > 50 and len(set(epochs)) == len(epochs)
    latest: dict[str, int] = {}
    for answer in acknowledged.values():
        latest[answer["task_id"]] = max(latest.get(answer["task_id"], 0), answer["epoch"])
    live = {one["task_id"]: one["epoch"] for one in ask(box, "GET", "/v2/claims?limit=1000")["claims"]}
    # An unacknowledged renewal may have come later; an acknowledged one is never missing.
    assert {task for task, epoch in latest.items() if live.get(task, 0) < epoch} == set()


@pytest.mark.skipif(sys.platform != "linux", reason="reads another process's clock")
def test_an_idle_hub_uses_almost_no_cpu(box: Box) -> None:
    """Two rounds of housekeeping cost about 0.01 s. The first round starts threads, so it is not measured."""
    ask(box, "GET", "/v2/health")
    clock = ~box.hub_pid() << 3 | 2  # as clock_getcpuclockid(3) computes it
    settle(box)
    before_s = time.clock_gettime(clock)
    time.sleep(4.2)
    assert time.clock_gettime(clock) - before_s < 0.03


def test_the_client_refuses_a_socket_that_others_can_use(box: Box) -> None:
    """Mode and owner are checked before a byte is sent."""
    path = ask(box, "GET", "/v2/health")["socket"]
    os.chmod(path, 0o666)
    with pytest.raises(HubUnreachable, match="open to other users"):
        HubConnection(path, time.monotonic() + 5)
