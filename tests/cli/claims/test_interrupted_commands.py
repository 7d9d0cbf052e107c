"""A command that we run may exit with 0 when it is interrupted. Its caller must still see a failure."""

import os
import signal
import subprocess
from functools import partial

import pytest

from tests.support.box import PROGRAMS

RUN = ("run", "src", "--")
WITH = ("with", "deploy", "--")
ALONE = ("alone", "--")
SESSION = ("session", "run", "--agent", "ana", "--")


def interrupted(box, words, number, status=0):
    """Send the signal to the process group, as a terminal does. The command then exits with ``status``."""
    script = f"trap 'exit {status}' INT TERM HUP; echo ready; while :; do sleep 0.05; done"
    line = [PROGRAMS / "synapse-git", *words, "sh", "-c", script]
    # Under `nohup`, the command would inherit that SIGHUP is ignored, and never end.
    options = {"start_new_session": True, "preexec_fn": partial(signal.signal, signal.SIGHUP, signal.SIG_DFL)}
    with subprocess.Popen(line, cwd=box.cwd, env=box.env, stdout=subprocess.PIPE, **options) as process:
        assert process.stdout.readline() == b"ready\n"
        os.killpg(process.pid, number)
        return process.wait(30)


@pytest.mark.parametrize("words", [RUN, WITH, ALONE, SESSION], ids=lambda words: words[0])
def test_a_command_succeeds_only_if_it_was_not_interrupted(box, repo, words):
    assert box.synapse(*words, "true").code == 0
    assert interrupted(box, words, signal.SIGINT) in (130, -signal.SIGINT)
    assert interrupted(box, words, signal.SIGTERM) == 143
    assert interrupted(box, words, signal.SIGHUP) == 129
    assert interrupted(box, words, signal.SIGTERM, status=5) == 5


@pytest.mark.parametrize("words", [RUN, WITH], ids=lambda words: words[0])
def test_ctrl_c_ends_a_shell_loop_whatever_the_command_returns(box, repo, words):
    """A shell leaves its loop only if its child has died of the signal."""
    assert interrupted(box, words, signal.SIGINT, status=0) == -signal.SIGINT
    assert interrupted(box, words, signal.SIGINT, status=1) == -signal.SIGINT
