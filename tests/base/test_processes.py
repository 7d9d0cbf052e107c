"""Looking up processes, through /proc and through psutil as on macOS."""

import ast
import os
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from synapse_git.base import processes
from synapse_git.repo import running_hooks
from synapse_hub.watch import other_processes
from tests.support.waiting import until


@pytest.fixture
def without_proc(monkeypatch):
    monkeypatch.setattr(processes, "_has_proc", lambda: False)


@pytest.mark.parametrize("has_proc", [False, *([True] if sys.platform == "linux" else [])])
def test_a_process_can_be_looked_up_until_it_exits(has_proc, monkeypatch):
    monkeypatch.setattr(processes, "_has_proc", lambda: has_proc)
    with subprocess.Popen(["cat", "-", "two words"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdin.write(b"x")
        child.stdin.flush()
        child.stdout.read(1)
        found = processes.look_up(child.pid)
        assert (found.parent, found.program) == (os.getpid(), "cat")
        assert processes.command_line(child.pid)[:3] == ["cat", "-", "two words"]
        assert processes.is_running(child.pid, found.start)
        assert not processes.is_running(child.pid, "1")
        child.kill()
        until(lambda: not processes.is_running(child.pid, found.start))  # a zombie by now
    assert processes.command_line(child.pid) == [""]


def test_start_time_is_independent_of_time_zone_and_clock_changes(without_proc):
    ask = f"""
import psutil
from synapse_git.base import processes
from tests.support.waiting import until
booted = psutil.boot_time()
psutil._psplatform.boot_time = lambda: booted + 3600
processes._has_proc = lambda: False
print(processes.look_up({os.getpid()}).start)
"""
    told = subprocess.check_output([sys.executable, "-c", ask], env={**os.environ, "TZ": "NPT-5:45"}, text=True)
    assert told.strip() == processes.look_up(os.getpid()).start


def test_a_process_hidden_by_a_sandbox_counts_as_running(without_proc, monkeypatch):
    def denied(_):
        raise psutil.AccessDenied

    monkeypatch.setattr(psutil.Process, "status", denied)
    assert processes.look_up(os.getpid()) is None
    assert processes.is_running(os.getpid(), "any")


def test_a_system_error_from_psutil_only_hides_the_command_line(without_proc, monkeypatch, tmp_path):
    """psutil 7.2.2 raises it on macOS. It also reads the command line for a name of 15 characters or more."""

    def broken(_):
        raise SystemError("<built-in function proc_cmdline> returned a result with an exception set")

    monkeypatch.setattr(psutil._psplatform.Process, "cmdline", broken)
    monkeypatch.setattr(psutil._psplatform.Process, "name", lambda _: "a-long-program-name")
    before = other_processes.snapshot() - {os.getppid()}
    assert processes.command_line(os.getpid()) == [""]
    assert processes.look_up(os.getpid()).program == "a-long-program-name"
    assert not running_hooks.are_running(os.getcwd(), str(tmp_path))
    assert other_processes.left_running(before, str(tmp_path), -1) == []


def test_a_terminal_that_was_opened_after_the_first_look_up_is_found(without_proc):
    processes.has_terminal(os.getpid())
    master, terminal = os.openpty()
    command = [sys.executable, "-c", "import os; os.login_tty(0); input()"]
    with open(master, "rb"), open(terminal, "rb"), subprocess.Popen(command, stdin=terminal) as child:
        try:
            until(lambda: processes.has_terminal(child.pid))
        finally:
            child.kill()


def test_psutil_on_a_mac_does_not_shift_a_start_time_when_the_clock_is_corrected(without_proc):
    source = (Path(psutil.__file__).parent / "_psosx.py").read_text()  # it cannot be imported on Linux
    (function,) = [node for node in ast.parse(source).body if getattr(node, "name", "") == "adjust_proc_create_time"]
    started_at = processes.started_at(os.getpid())
    booted_at = psutil.boot_time()
    module = {"INIT_BOOT_TIME": booted_at, **vars(psutil._psplatform), "boot_time": lambda: booted_at + 10}
    exec(ast.unparse(function), module)
    assert module["adjust_proc_create_time"](started_at) == started_at
