"""Ctrl-Z in the live view gives the shell a usable terminal, and ``fg`` brings the view back."""

import os
import pty
import select
import subprocess
import sys
import termios

import pytest

from tests.support.waiting import until

ENTER_SCREEN, LEAVE_SCREEN, SHOW_CURSOR = "\x1b[?1049h", "\x1b[?1049l", "\x1b[?25h"
# Unlike bash and zsh, a plain sh does not repair the terminal's modes after a job has stopped.
SHELL = "import fcntl, os, termios; fcntl.ioctl(0, termios.TIOCSCTTY, 0); os.execlp('sh', 'sh', '-i')"


@pytest.mark.parametrize("program", ["synapse-git", "git synapse"])
def test_suspend_and_resume(box, repo, program):
    terminal, other_end = pty.openpty()
    modes = termios.tcgetattr(other_end)
    env = box.env | {"TERM": "xterm", "PS1": "prompt> "}
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), other_end)
    shell = subprocess.Popen([sys.executable, "-c", SHELL], cwd=repo, env=env, start_new_session=True, **streams)

    def type_until(keys, text):
        os.write(terminal, keys.encode())
        shown = bytearray()

        def has_arrived():
            if select.select([terminal], [], [], 0)[0]:
                shown.extend(os.read(terminal, 65536))
            return text.encode() in shown

        until(has_arrived)
        return shown.decode(errors="replace")

    try:
        type_until("", "prompt> ")
        type_until(f"{program} status --watch\n", "quit")
        shown = type_until("\x1a", "prompt> ")
        assert LEAVE_SCREEN in shown and SHOW_CURSOR in shown
        assert termios.tcgetattr(other_end) == modes
        assert ENTER_SCREEN in type_until("fg\n", "quit")
        type_until("q", "prompt> ")
    finally:
        os.close(terminal)
        os.close(other_end)
        shell.kill()
        shell.wait()
