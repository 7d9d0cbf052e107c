"""Agents that each have a linked worktree, and commands that run until a test ends them."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until


def add_worktree(box, repo, name, *options):
    root = repo.with_name(name)
    box.done("git", "worktree", "add", "-q", *options, str(root), cwd=repo)
    return root


def agent_in(box, root):
    """Start an agent in ``root`` with its own process, and begin a turn."""
    if not (box.home / ".claude/settings.json").exists():
        box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, root, route=OwnProcess)
    agent.event("UserPromptSubmit", prompt="fix it")
    return agent


@contextmanager
def running(agent, line, script="tests.sh"):
    """Have ``agent`` run ``line``, and pause it at the ``{}`` while the block runs.

    The ``{}`` is replaced by a script named ``script`` that waits. Yields a function that ends the pause early.
    """
    runs, ends = (agent.box.home / f"{agent.session}-{mark}" for mark in ("runs", "ends"))
    body = f"touch {runs}; until [ -e {ends} ]; do sleep 0.05; done"
    path = agent.box.write(f"{agent.session}/{script}", body, cwd=agent.box.home)
    with ThreadPoolExecutor() as pool:
        call = pool.submit(agent.run, line.format(f"sh {path}"))
        try:
            until(lambda: runs.exists() or call.done())
            yield ends.touch
        finally:
            ends.touch()
        call.result()
