"""A stand-in for a coding agent's process, which runs commands on request.

The hub recognises a session by its process, so the session's hooks and commands must be children of this one.

Each line of input is ``[action, command, standard input, further variables]``, and each answer ``[status, out, err]``.
The action is ``run``, ``start`` for a background job, or ``wait``, which closes the job's input and awaits its end.
With the argument ``terminal`` the process gets a controlling terminal, as an interactive chat has.
"""

import fcntl
import json
import os
import subprocess
import sys
import termios


def open_terminal():
    """Make a new terminal the standard input. The process must lead its session."""
    _, terminal = os.openpty()
    fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)
    os.dup2(terminal, 0)


def start(command, variables):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    return subprocess.Popen(["sh", "-c", command], env=os.environ | variables, text=True, **pipes)


def wait(process, text):
    out, err = process.communicate(text)
    return [process.returncode, out, err]


def serve(requests):
    job = None
    for line in requests:
        action, command, text, variables = json.loads(line)
        if action == "start":
            job = start(command, variables)
            answer = [0, "", ""]
        elif action == "wait":
            answer = wait(job, text)
        else:
            answer = wait(start(command, variables), text)
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    with open(os.dup(0)) as pipe:
        if "terminal" in sys.argv:
            open_terminal()
        serve(pipe)
