"""Have Claude Code do several tasks at once in a clean checkout. Tasks with overlapping paths take turns."""

import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import synapse_git

TASKS = {
    "login": (["src"], "Add a login."),
    "search": (["src", "docs"], "Add a search, and describe it."),
    "guide": (["docs"], "Write a guide for new users."),
}

# `claude -p` exits with status 0 on Ctrl-C, so only the signal shows that its work is unfinished.
interrupted = threading.Event()


def interrupt(*_: object) -> None:
    """Let the running tasks set their drafts aside. A second Ctrl-C also ends the tasks that wait."""
    interrupted.set()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    print("Stopping. Press Ctrl-C again to quit at once.", file=sys.stderr)


def stop_if_interrupted() -> None:
    """Fail the task after Ctrl-C. The handler runs in the main thread, so give that thread a moment."""
    if interrupted.wait(1):
        raise InterruptedError("interrupted")


def work(name: str, paths: list[str], prompt: str) -> None:
    """Do one task and commit it. After an exception, the paths are released for the next task."""
    # Colleagues can read the note, so it does not quote the prompt.
    with synapse_git.claim(*paths, task=name, note="fleet.py") as task:
        stop_if_interrupted()

        def run(*command: str) -> None:
            subprocess.run(command, env=task.env, stdin=subprocess.DEVNULL, check=True)

        try:
            run("claude", "-p", f"{prompt} Change only: {', '.join(paths)}", "--permission-mode", "acceptEdits")
            stop_if_interrupted()
            task.check()
            # The tasks share Git's index, so they take turns with it.
            commit = 'git add -- "$@" && git commit -qm "$SYNAPSE_TASK" -- "$@"'
            run("synapse-git", "with", "index", "--", "sh", "-c", commit, "sh", *paths)
        except subprocess.CalledProcessError, InterruptedError:
            # Set the draft aside, or the next task in these paths would commit it.
            task.check()
            run("synapse-git", "with", "index", "--", "git", "stash", "push", "-u", "-m", name, "--", *paths)
            raise


signal.signal(signal.SIGINT, interrupt)
with ThreadPoolExecutor() as pool:
    attempts = {name: pool.submit(work, name, *details) for name, details in TASKS.items()}
    # Any thread may receive Ctrl-C, but Python runs the handler only in this one. So this thread must keep waking up.
    while wait(attempts.values(), timeout=0.05).not_done:
        pass
for name, attempt in attempts.items():
    print(f"{name}: {attempt.exception() or 'done'}")
sys.exit(any(attempt.exception() for attempt in attempts.values()))
