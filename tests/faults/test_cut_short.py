"""Installing and uninstalling the Git hooks survive a kill before any one of their file changes."""

import re
import signal
import sys
from itertools import count
from pathlib import Path

import pytest

from tests.faults.scale import LONG, variants
from tests.support.box import Box
from tests.support.hooking import act, log, picture, script

# The short form tries every 23rd step, and the long form every step.
STRIDE = 1 if LONG else 23

_KILLED = """
import os, signal, sys
from synapse_hooks.git import install

left = int(sys.argv[1])
changes = {"os.rename", "os.link", "os.remove", "os.mkdir", "os.rmdir", "os.symlink", "os.chmod"}

def before(event, arguments):
    global left
    writes = event == "open" and isinstance(arguments[2], int) and arguments[2] & (os.O_WRONLY | os.O_RDWR | os.O_CREAT)
    if event in changes or writes:
        left -= 1
        if not left:
            os.kill(os.getpid(), signal.SIGKILL)

sys.addaudithook(before)
getattr(install, sys.argv[2])(sys.argv[3], os.environ)
"""


def _run_and_kill(box: Box, verb: str, step: int) -> bool:
    """Run ``verb``, and kill it just before its file change number ``step``. True if it was killed."""
    ended = box.run(sys.executable, "-I", "-B", "-c", _KILLED, str(step), verb, box.cwd)
    assert ended.code in (0, -signal.SIGKILL), ended.text
    # A kill can leave Git's config lock behind. The user removes it by hand, as after a crash of Git itself.
    (box.cwd / ".git/config.lock").unlink(missing_ok=True)
    return ended.code != 0


def _hooks(repository: Path) -> dict[str, tuple[str, str]]:
    """Return the state of the hooks and the config, with each installation's random directory name masked."""
    found = picture(repository / ".git")
    mode, config = found["config"]
    found["config"] = mode, re.sub(r"/repositories/\w+/", "/repositories/NAME/", config)
    return {path: entry for path, entry in found.items() if path.startswith(("hooks", "config", "synapse/made"))}


def _assert_users_hook_runs_once(box: Box) -> None:
    log(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["theirs"]


@pytest.mark.parametrize("mode", variants(["beside", "include"], short=["beside"]))
def test_a_killed_install_or_uninstall_can_be_completed(box: Box, mode: str) -> None:
    """After each kill the user's own hook runs exactly once, and a second run gives the same files as a clean run."""
    box.cwd = box.init()
    where = ".git/hooks" if mode == "beside" else ".githooks"
    script(box.cwd / where / "pre-commit", "echo theirs >>$HOME/log")
    if mode == "include":
        box.done("git", "config", "core.hooksPath", where)
    bare = _hooks(box.cwd)
    act(box, "install")
    whole = _hooks(box.cwd)
    act(box, "uninstall")
    assert _hooks(box.cwd) == bare
    steps = 0
    for step in count(1, STRIDE):
        installing = _run_and_kill(box, "install", step)
        _assert_users_hook_runs_once(box)
        act(box, "install")
        assert _hooks(box.cwd) == whole, step
        uninstalling = _run_and_kill(box, "uninstall", step)
        _assert_users_hook_runs_once(box)
        act(box, "uninstall")
        assert _hooks(box.cwd) == bare, step
        steps += installing + uninstalling
        if not installing and not uninstalling:
            break
    assert steps > 1
