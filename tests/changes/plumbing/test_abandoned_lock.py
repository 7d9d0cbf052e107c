"""An index lock that a killed command left behind is removed before an agent's next call.

The call does not have to wait for the killed command's watchdog.
"""

import sys

from tests.simulated_agent.agent import SimulatedAgent

TAKE_AND_DIE = "from synapse_git.changes.plumbing import index_lock; assert index_lock.take('.git', 'abcdef12')"


def test_an_abandoned_index_lock_is_removed_before_the_call_runs(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent(box, repo, "s1")
    agent.edit("src/a.py", "a", "one")
    box.done(sys.executable, "-c", TAKE_AND_DIE)
    agent.run("git add src/a.py")
    assert box.done("git", "diff", "--cached", "--name-only").split() == ["src/a.py"]
