"""Steps for the tests of `land --rebase`. They work in the worktree `cart`, whose remote is the clone `../up`."""

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

REBASE = "synapse-git land --rebase origin/main"


def upstream(project, script):
    """Commit the script's changes in the remote, and fetch them."""
    project.sh(f"(cd ../up; {script}; git add -A; git commit -qm theirs); git fetch -q")


def commit(project, root, script, subject="mine"):
    project.sh(f"{script}; git add -A; git commit -qm {subject}", root)


def change(line, word):
    """Return a shell command that replaces line number ``line`` of the file ``n`` with ``word``."""
    return f"sed '{line}s/.*/{word}/' n >new; mv new n"


def conflict(project, root):
    """Commit conflicting changes of one line in ``root`` and in the remote."""
    commit(project, root, change(10, "mine"))
    upstream(project, change(10, "theirs"))


def working(project, root):
    """Start an agent in ``root``, and begin a turn."""
    agent = SimulatedAgent.started(project.box, root, route=OwnProcess)
    agent.event("UserPromptSubmit", prompt="work")
    return agent


def rebase(project, root, *arguments, **given):
    return project.outcome("--rebase", *(arguments or ["origin/main"]), cwd=root, **given)
