"""Have Claude Code do several tasks at once in a clean checkout. Tasks with overlapping paths take turns."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import synapse_git

TASKS = {
    "login": (["src"], "Add a login."),
    "search": (["src", "docs"], "Add a search, and describe it."),
    "guide": (["docs"], "Write a guide for new users."),
}


def work(name: str, paths: list[str], prompt: str) -> None:
    """Do one task and commit it. Any exception frees the paths for the next."""
    with synapse_git.claim(*paths, task=name, note=prompt) as task:

        def run(*command: str) -> None:
            subprocess.run(command, env=task.env, stdin=subprocess.DEVNULL, check=True)

        try:
            run("claude", "-p", f"{prompt} Change only: {', '.join(paths)}", "--permission-mode", "acceptEdits")
            task.check()
            # The tasks share Git's index, so they take turns with it.
            commit = 'git add -- "$@" && git commit -qm "$SYNAPSE_TASK" -- "$@"'
            run("synapse-git", "with", "index", "--", "sh", "-c", commit, "sh", *paths)
        except subprocess.CalledProcessError:
            # Set the draft aside, or the next task in these paths would commit it.
            task.check()
            run("synapse-git", "with", "index", "--", "git", "stash", "push", "-u", "-m", name, "--", *paths)
            raise


with ThreadPoolExecutor() as pool:
    attempts = {name: pool.submit(work, name, *details) for name, details in TASKS.items()}
for name, attempt in attempts.items():
    print(f"{name}: {attempt.exception() or 'done'}")
sys.exit(any(attempt.exception() for attempt in attempts.values()))
