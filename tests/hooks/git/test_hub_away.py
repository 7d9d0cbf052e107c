"""Git hooks when the hub is stopped, hangs, cannot start or is untrusted, or when our program is gone."""

import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from synapse_git import __version__
from synapse_git.base import own_python
from synapse_git.client import hook_protocol, hub_client
from synapse_hooks import start_hub
from synapse_hooks.git import hook_config
from tests.support.box import Box, Result
from tests.support.hooking import SHELLS, act, allowed, claim, refused, run_hook_by, script, wait_long_at_the_pipe
from tests.support.waiting import until

WARN = ("git", "config", "synapse.guard.hubDown", "warn")


@pytest.fixture
def held(own_hub: Box) -> Box:
    """bob holds ``src/b.py``; ana has changed that and more."""
    claim(own_hub, "bob", "src/b.py")
    own_hub.write("src/b.py")
    own_hub.write("src/a.py")
    return own_hub


def _commit(box: Box, path: str = "src/a.py", **env: str) -> Result:
    """Commit ``path`` as ana."""
    return box.git("commit", "-qm", "x", path, agent="ana", env=env)


def _left_by_hooks(box: Box) -> list[str]:
    """Return the command lines of processes that still have a file in the hub's pipes directory open.

    The hub, its children and the test are left out. The hub starts Git after each commit, and between fork and exec
    that child has the hub's files open too.
    """
    found, hub = [], box.hub_pid()
    for process in Path("/proc").glob("[0-9]*"):
        pid = int(process.name)
        with suppress(OSError, psutil.NoSuchProcess):
            files = [os.readlink(file) for file in (process / "fd").iterdir()]
            is_at_pipes = any(file.startswith(f"{box.state}/pipes") for file in files)
            if is_at_pipes and pid not in (hub, os.getpid()) and psutil.Process(pid).ppid() != hub:
                found.append((process / "cmdline").read_text())
    return found


def test_a_hub_that_does_not_run_is_started(held: Box) -> None:
    """The claims are still there after the start."""
    held.stop_hub()
    refused(_commit(held, "src/b.py"), "src/b.py")
    allowed(_commit(held))
    assert held.hub_pid()


@contextmanager
def _stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        until(lambda: psutil.Process(pid).status() == psutil.STATUS_STOPPED)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def _questions(box: Box) -> list[Path]:
    """Return the unanswered question files, one for each hook that has timed out at the pipes."""
    return list((box.state / "pipes").glob("*/question"))


def _request(box: Box) -> bytes:
    return hook_protocol.request("prepare-commit-msg", "1", str(box.cwd), [], {}, b"", __version__)


@pytest.mark.real_deadlines
@pytest.mark.serial
def test_a_hub_that_hangs_is_waited_for_once(held: Box) -> None:
    """The commit is refused in time, with advice. If the settings allow it anyway, its later hooks do not wait."""
    with _stopped(held.hub_pid()):
        ended = _commit(held)
        assert ended.code == 1 and "synapse-git hub restart" in ended.err
        assert len(_questions(held)) == 1
        held.done(*WARN)
        act(held, "install", strict=True)
    until(lambda: (held.state / "pipes/pid").exists() and not _questions(held))
    allowed(_commit(held, "src/a.py"))
    held.write("src/a.py", "more\n")
    with _stopped(held.hub_pid()):
        editor = str(script(held.home / "editor", "echo x >$1"))
        ended = allowed(held.git("commit", "src/a.py", agent="ana", env={"GIT_EDITOR": editor}))
        assert len(_questions(held)) == 1  # three hooks or more ask
        assert "This change is allowed unchecked" in ended.err
    refused(_commit(held, "src/b.py"), "src/b.py")


@pytest.mark.parametrize("shell", SHELLS)
def test_the_wait_for_a_hanging_hub_times_out_in_every_shell(held, shell):
    run_hook_by(held, shell)
    with _stopped(held.hub_pid()):
        ended = _commit(held)
        assert ended.code == 1 and "synapse-git hub restart" in ended.err
        assert len(_questions(held)) == 1


def test_the_extra_wait_for_a_hanging_hub_is_short(held, monkeypatch):
    """After the script's one second, the first hook waits half a second more, and later hooks a tenth."""
    connect, timeouts_s = hub_client.connect, []

    def recording_connect(env, *, deadline, **others):
        timeouts_s.append(deadline - time.monotonic())
        return connect(env, deadline=deadline, **others)

    monkeypatch.chdir(held.cwd)
    monkeypatch.setattr(hub_client, "connect", recording_connect)
    with _stopped(held.hub_pid()):
        for most_s in (0.5, 0.1):
            timeouts_s.clear()
            assert b"HUB_UNREACHABLE" in start_hub.answer(_request(held), held.env, late=True)
            assert timeouts_s and sum(timeouts_s) <= most_s


def test_a_hub_that_caught_up_just_after_the_timeout_is_asked(held, monkeypatch):
    """By the time the hook checks whether the hub is busy, the hub is idle again."""
    pid = held.hub_pid()

    def caught_up(_):
        os.kill(pid, signal.SIGCONT)
        hub_client.query(held.env, "/v2/health")
        return False

    monkeypatch.chdir(held.cwd)
    monkeypatch.setattr("synapse_git.base.processes.is_busy", caught_up)
    monkeypatch.setattr(start_hub, "_HANGING_S", 10.0)
    with _stopped(pid):
        assert start_hub.answer(_request(held), held.env, late=True) == b"ok\n"


SLOW_HUB = """
import time
from starlette.applications import Starlette
from synapse_hub.__main__ import main
from synapse_hub.api import server

server._ROUND_S = 60  # the periodic task would take back the mark of a hub that hangs
answer = Starlette.__call__

async def slowly(app, scope, receive, send):
    end = time.monotonic() + 1.5
    while scope.get("path") == "/v2/ping" and time.monotonic() < end:
        pass
    await answer(app, scope, receive, send)

Starlette.__call__ = slowly
main(["run"])
"""


def test_a_hub_that_is_only_slow_is_waited_for(held, monkeypatch):
    """As under load, the hub misses the ping's timeout but is working. This holds even if it has just hung."""
    held.stop_hub()
    monkeypatch.chdir(held.cwd)
    with subprocess.Popen([sys.executable, "-c", SLOW_HUB], env=held.env, stderr=subprocess.DEVNULL):
        try:
            until(lambda: (held.state / "pipes/pid").exists() and held.hub_pid())
            assert start_hub.answer(_request(held), held.env, late=True) == b"ok\n"
            (held.state / "pipes/pid").rename(held.state / "pipes/hung")
            assert start_hub.answer(_request(held), held.env, late=True) == b"ok\n"
        finally:
            held.stop_hub()


@pytest.mark.skipif(sys.platform != "linux", reason="looks into /proc")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_hook_leaves_no_process_behind(held: Box, number: signal.Signals) -> None:
    """The signal reaches Git and the hook, as Ctrl-C does. Nothing else can end this hook's wait."""
    command, pipes = ["git", "commit", "-qm", "x", "src/a.py"], held.state / "pipes"
    with _stopped(held.hub_pid()), ExitStack() as stack:
        ring, *_ = (stack.enter_context(open(pipe, "r+b", 0)) for pipe in (pipes / "ring", *pipes.glob("*/answer")))
        env = held.env | {"SYNAPSE_AGENT": "ana"}
        with subprocess.Popen(command, cwd=held.cwd, env=env, start_new_session=True) as running:
            assert select.select([ring], [], [], 30)[0]
            for hook in psutil.Process(running.pid).children():
                for timer in hook.children():
                    with suppress(psutil.NoSuchProcess):
                        timer.suspend()  # or it would end by itself
            os.killpg(running.pid, number)
        until(lambda: not _left_by_hooks(held))


@pytest.mark.skipif(sys.platform != "linux", reason="looks into /proc")
def test_no_process_is_left_after_a_commit(held: Box) -> None:
    """The timer process that limits the wait ends with the hook."""
    for number in range(3):
        held.write("src/a.py", f"{number}\n")
        allowed(_commit(held))
        assert _left_by_hooks(held) == []


def test_forty_commits_at_once_are_all_answered(held: Box) -> None:
    """There are more hooks than pipe slots, so the rest reach the hub another way."""
    roots = []
    for number in range(40):
        roots.append(held.copy(held.cwd, f"../copy-{number}"))
    claim(held, "bob", "src/b.py", cwd=roots[0], task="copy")

    def commit(root: Path) -> Result:
        return held.git("commit", "-qm", "x", "src/a.py", agent="ana", cwd=root)

    with ThreadPoolExecutor(40) as pool:
        for ended in pool.map(commit, roots):
            allowed(ended)
    refused(held.git("commit", "-qam", "x", agent="ana", cwd=roots[0]), "src/b.py")


def test_pipe_slots_of_killed_hooks_are_reclaimed(held: Box) -> None:
    """A hook that was killed before it notified the hub leaves its question behind. Other hooks still work."""
    for place in (held.state / "pipes").glob("[0-9]*"):
        (place / "question").write_text("left")
        os.utime(place / "question", (1, 1))
    allowed(_commit(held))
    until(lambda: not _questions(held))


def test_a_pipe_of_another_user_is_never_talked_to(held: Box) -> None:
    """That user could approve anything. The hook uses the socket instead, whose owner the kernel reports."""
    if os.geteuid():
        pytest.skip("only root can give a file away")
    ring = held.state / "pipes/ring"
    os.chown(ring, 12345, 12345)
    listener = os.open(ring, os.O_RDWR | os.O_NONBLOCK)
    refused(_commit(held, "src/b.py"), "src/b.py")
    with pytest.raises(BlockingIOError):
        os.read(listener, 10)
    os.close(listener)


def test_a_commit_is_refused_with_advice_if_the_hub_cannot_start(held: Box) -> None:
    held.stop_hub()
    (held.state / "journal.db").write_bytes(b"broken")
    ended = _commit(held)
    assert ended.code == 1
    for part in ("HUB_UNREACHABLE", "synapse-git doctor", "synapse.guard.hubDown warn"):
        assert part in ended.err
    assert held.done("git", "status", "--porcelain", "src/a.py") == " M src/a.py\n"


def test_a_sandbox_that_blocks_the_hub_is_reported(held: Box) -> None:
    """Neither a pipe nor a socket reaches the hub. The message says what the sandbox must allow."""
    inside = "mount --bind $HOME $HOME && mount -o remount,ro,bind $HOME && exec git commit -qm x src/a.py"
    enter = ["unshare", "-Urm", "sh", "-c", inside]
    if not shutil.which("unshare") or held.run("unshare", "-Urm", "true").code:
        pytest.skip("no namespaces here")
    ended = held.run(*enter, agent="ana", env={"SYNAPSE_HUB": "/nowhere"})
    assert ended.code == 1
    assert f"may not write to {held.state}/pipes" in ended.err


def test_a_socket_that_others_could_use_is_not_trusted(held: Box) -> None:
    path = Path(held.env["XDG_RUNTIME_DIR"]) / "open.sock"
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        path.chmod(0o666)
        listener.listen(1)
        ended = _commit(held, SYNAPSE_HUB=str(path))
    assert ended.code == 1
    assert "open to other users" in ended.err


# ---- without the program ----


def _replace(box: Box, old: str, new: str) -> None:
    """Replace ``old`` by ``new`` in all hook scripts, including those that Git finds through its config."""
    for hook in (*(box.cwd / ".git/hooks").iterdir(), *Path(hook_config.configured_directory(box.env)).glob("*")):
        hook.write_bytes(hook.read_bytes().replace(os.fsencode(old), os.fsencode(new)))
        wait_long_at_the_pipe(hook)


@pytest.mark.parametrize("what", ["missing", "broken"])
def test_a_missing_or_broken_interpreter_is_reported(held: Box, what: str) -> None:
    """A running hub is asked as usual. Without one, the commit is refused, with the command that repairs it."""
    place = script(held.home / "python", "exit 1") if what == "broken" else Path("/gone/away")
    _replace(held, own_python.path(), str(place))
    refused(_commit(held, "src/b.py"), "src/b.py")
    held.stop_hub()
    ended = _commit(held)
    assert ended.code == 1
    assert str(place) in ended.err and "synapse-git install" in ended.err
    assert "No such file" not in ended.err
    held.done(*WARN)
    assert "It goes in" in allowed(_commit(held)).err
    allowed(held.synapse("install"))
    refused(_commit(held, "src/b.py"), "src/b.py")


def test_an_override_without_the_program_is_recorded_once(held: Box) -> None:
    """A commit adds one line, however many of its hooks run. A very long reason is truncated."""
    held.stop_hub()
    _replace(held, own_python.path(), "/gone/away")
    env = {"SYNAPSE_OVERRIDE": "why\tnot\n" * 5000, "GIT_EDITOR": str(script(held.home / "editor", "echo x >$1"))}
    head = held.done("git", "rev-parse", "HEAD").strip()
    ended = allowed(held.git("commit", "-a", agent="ana", env=env))
    record = held.cwd / ".git/synapse/unchecked"
    assert "It goes in, and is recorded in .git/synapse/unchecked" in ended.err
    (line,) = record.read_text().splitlines()
    at, hook, after, agent, why = line.split("\t")
    assert (hook, after, agent) == ("prepare-commit-msg", head, "ana")
    assert at.startswith("20") and 900 < len(why) <= 1000
    allowed(held.synapse("install"))
    (event,) = [event for event in held.synapse("log", "--json").json()["events"] if event["kind"] == "guard_override"]
    assert (event["agent"], event["reason_text"]) == ("ana", f"{why} (after {head[:12]})")
    assert not record.exists()


def test_a_commit_without_the_program_is_refused_once(held: Box) -> None:
    """From Git 2.54 on, two of our hooks run for it."""
    held.stop_hub()
    _replace(held, own_python.path(), "/gone/away")
    ended = _commit(held)
    assert ended.code == 1
    assert ended.err.startswith("refused: synapse-git cannot run")
    assert ended.err.count("cannot run") == 1


@pytest.mark.parametrize("above", [1, 2])
def test_hooks_left_behind_by_an_uninstall_allow_commits(held: Box, above: int) -> None:
    """`install.sh --uninstall` leaves a marker file, which shows that the program was removed on purpose."""
    held.stop_hub()
    environment = held.home / "share/synapse-git/environment"
    environment.mkdir(parents=True)
    _replace(held, own_python.path(), f"{environment}/bin/python3")
    assert _commit(held).code == 1
    place = environment if above == 1 else environment.parent
    place.with_name(place.name + ".uninstalled").touch()
    assert allowed(_commit(held)).err == ""


def test_an_unexpected_error_refuses_briefly_and_logs_the_traceback(held: Box, tmp_path: Path) -> None:
    held.stop_hub()
    source = Path(start_hub.__file__)
    copy = tmp_path / "start_hub.py"
    copy.write_text(
        source.read_text().replace("def _ask(", "def _ask(*_: object, **__: object):\n    1 / 0\n\n\ndef _(")
    )
    _replace(held, f"-m{start_hub.__name__}", str(copy))
    ended = _commit(held)
    assert ended.code == 1
    assert "this is a bug (ZeroDivisionError" in ended.err
    assert "Traceback" not in ended.err
    assert "Traceback" in (held.state / "hub.log").read_text()
