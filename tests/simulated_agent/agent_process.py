"""The process of a simulated agent: the parent of its hooks and commands, as the guard expects of a real one.

``python agent_process.py [TERMINAL]`` reads ``[FUNCTION, ARGUMENT, ...]`` as a line of JSON, and answers
``[STATUS, OUTPUT, ERRORS]``. An empty TERMINAL leaves it without one.
"""

import fcntl
import json
import os
import subprocess
import sys
import termios

_jobs = []


def run(argv, env, text):
    ended = subprocess.run(argv, env=os.environ | env, input=text, capture_output=True, text=True, errors="replace")
    return ended.returncode, ended.stdout, ended.stderr


def start_job(argv, env):
    quiet = subprocess.DEVNULL
    _jobs.append(subprocess.Popen(argv, env=os.environ | env, stdin=quiet, stdout=quiet, stderr=quiet))


def stop_jobs():
    while _jobs:
        job = _jobs.pop()
        job.terminate()
        job.wait()


def ask_child(request):
    """Forward ``request`` to a nested agent process, which is started on first use."""
    if not _jobs:
        pipe = subprocess.PIPE
        _jobs.append(subprocess.Popen([sys.executable, "-S", __file__], stdin=pipe, stdout=pipe, text=True))
    print(json.dumps(request), file=_jobs[0].stdin, flush=True)
    return json.loads(_jobs[0].stdout.readline())


def main(terminal=None):
    if terminal is not None:
        os.setsid()  # leave the terminal in which the tests run
    if terminal:
        fcntl.ioctl(os.open(terminal, os.O_RDWR), termios.TIOCSCTTY, 0)
    functions = {function.__name__: function for function in (run, start_job, stop_jobs, ask_child)}
    for line in sys.stdin:
        name, *arguments = json.loads(line)
        print(json.dumps(functions[name](*arguments) or (0, "", "")), flush=True)
    stop_jobs()


if __name__ == "__main__":
    main(*sys.argv[1:])
