"""Tests for `hub start`, `hub stop`, `hub restart`, `hub status` and `hub run`."""

import os
import signal
import subprocess
import sys
from pathlib import Path

from tests.support.box import PROGRAMS, Box
from tests.support.waiting import until


def test_a_second_start_reports_the_running_hub(box: Box) -> None:
    first = box.synapse("hub", "start", "--json").json()
    again = box.synapse("hub", "start", "--json").json()
    assert first["pid"] == again["pid"] == box.hub_pid()


def test_status_reports_the_hubs_socket_pid_and_journal(box: Box) -> None:
    """The JSON has exactly the expected keys, and the socket and the journal that it names exist."""
    box.done("synapse-git", "hub", "start")
    found = box.synapse("hub", "status", "--json").json()
    assert set(found) == {"socket", "pid", "version", "hub_id", "seq", "journal"}
    assert Path(found["socket"]).is_socket()
    assert Path(found["journal"]).is_file()
    out = box.synapse("hub", "status").out
    assert f"pid {found['pid']}" in out
    assert found["socket"] in out


def test_status_does_not_start_a_hub(box: Box) -> None:
    """Without a hub, it exits with 3, reports HUB_UNREACHABLE and says how to start one."""
    ended = box.synapse("hub", "status")
    assert ended.code == 3
    assert "HUB_UNREACHABLE" in ended.err
    assert "synapse-git hub start" in ended.err
    assert box.hub_pid() == 0
    assert box.synapse("hub", "status", "--json").json()["reason"] == "HUB_UNREACHABLE"


def test_stop_waits_until_the_hub_is_gone(box: Box) -> None:
    """`hub stop` succeeds with or without a running hub, and claims survive the stop."""
    assert box.synapse("hub", "stop").out == "no hub was running\n"
    box.cwd = box.init()
    box.done("synapse-git", "claim", "-t", "t", "src", agent="ana")
    pid = box.hub_pid()
    ended = box.synapse("hub", "stop")
    assert ended.code == 0
    assert f"pid {pid}" in ended.out
    assert box.hub_pid() == 0
    assert box.synapse("hub", "stop", "--json").json() == {"stopped": False, "pid": None}
    assert [claim["task_id"] for claim in box.synapse("status", "--json").json()["claims"]] == ["t"]


def test_run_serves_in_the_foreground_until_sigterm(box: Box) -> None:
    with subprocess.Popen(
        [PROGRAMS / "synapse-git", "hub", "run"], env=box.env, cwd=box.cwd, stderr=subprocess.PIPE
    ) as hub:
        assert until(box.hub_pid) == hub.pid
        hub.send_signal(signal.SIGTERM)
        assert hub.wait(10) == 0


def test_a_configured_hub_is_used_and_never_started(box: Box) -> None:
    """SYNAPSE_HUB names the hub's socket. If nothing answers there, the command fails and does not start a hub."""
    elsewhere = {"SYNAPSE_HUB": str(box.home / "none.sock")}
    ended = box.synapse("status", env=elsewhere)
    assert ended.code == 3
    assert "SYNAPSE_HUB" in ended.err
    assert box.synapse("hub", "stop", env=elsewhere).code == 0
    box.done("synapse-git", "hub", "start")
    real = box.synapse("hub", "status", "--json").json()["socket"]
    assert box.synapse("status", env={"SYNAPSE_HUB": real}).code == 0


def test_stop_works_although_the_socket_is_open_to_others(box: Box) -> None:
    """Clients refuse a socket with loose permissions. The fix is a restart, so `hub stop` must still work."""
    box.done("synapse-git", "hub", "start")
    found = box.synapse("hub", "status", "--json").json()
    Path(found["socket"]).chmod(0o666)
    ended = box.synapse("status")
    assert ended.code == 3
    assert "synapse-git hub restart" in ended.err
    assert box.synapse("hub", "stop").code == 0
    assert box.synapse("status").code == 0


def test_restart_starts_a_hub_or_replaces_it_and_keeps_the_claims(box: Box) -> None:
    """It also replaces a hub whose socket has loose permissions. It leaves alone a hub that SYNAPSE_HUB names."""
    first = box.synapse("hub", "restart", "--json").json()
    box.cwd = box.init()
    box.done("synapse-git", "claim", "-t", "t", "src", agent="ana")
    assert box.synapse("hub", "restart", env={"SYNAPSE_HUB": first["socket"]}).code == 2
    assert box.hub_pid() == first["pid"]
    Path(first["socket"]).chmod(0o666)
    box.done("synapse-git", "hub", "restart")
    assert box.hub_pid() not in (0, first["pid"])
    assert [claim["task_id"] for claim in box.synapse("status", "--json").json()["claims"]] == ["t"]


_SILENT_LISTENER = """
import os, signal, socket, sys
listener = socket.socket(socket.AF_UNIX)
listener.bind(sys.argv[1])
os.chmod(sys.argv[1], 0o600)
listener.listen()
signal.pause()
"""


def test_stop_ends_a_hub_that_hangs(box: Box) -> None:
    """The process behind the socket never answers, so `hub stop` has to get its PID from the kernel."""
    box.state.mkdir(parents=True, mode=0o700)
    path = os.path.join(box.env["XDG_RUNTIME_DIR"], "hung.sock")
    (box.state / "address").write_text(path + "\n")
    child = subprocess.Popen([sys.executable, "-c", _SILENT_LISTENER, path])
    try:
        until(box.hub_pid)
        ended = box.synapse("hub", "stop")
        assert ended.code == 0
        assert f"pid {child.pid}" in ended.out
        assert child.wait(10) < 0
    finally:
        child.kill()
        child.wait()
