"""Tests that the user is advised once how to keep build output out of the history, and that the advice works."""

import pytest

from tests.history.in_process import copies
from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def build(agent, directories, text):
    """Build 250 files in each directory, and return what the user is shown."""
    script = f"for d in {directories}; do mkdir -p $d; for n in $(seq 250); do echo {text} $n >$d/$n.js; done; done"
    return agent.run_script(script).shown + agent.run("ls").shown


@pytest.mark.parametrize(("directories", "pattern"), [("lib/a lib/b", "/lib"), ("src/lib docs/lib", "lib")])
def test_the_advice_comes_once_and_works(box, repo, directories, pattern):
    sh(box, repo, "echo lib >.git/info/exclude; echo KEY=1 >.env")
    agent = SimulatedAgent(box, repo)
    command = f"git config --add synapse.history.rebuildable {pattern}"
    assert build(agent, directories, "first").endswith(command)
    assert build(agent, directories, "second") == ""
    sh(box, repo, command)
    assert build(agent, directories, "third") == ""
    assert copies(box.env, repo).keys() == {".env"}
