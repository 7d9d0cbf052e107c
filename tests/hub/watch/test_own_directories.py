"""A home directory that is a repository contains the history, which must not record itself."""

import pytest

from tests.history.in_process import store_of
from tests.hub.watch.watching import recorded
from tests.simulated_agent.agent import SimulatedAgent


@pytest.mark.parametrize("ignored", ["", "*"])
def test_the_hubs_own_files_are_not_recorded_and_their_neighbours_are(box, ignored):
    box.cwd = box.home
    box.write(".profile", "x\n")
    box.done("sh", "-ec", "git init -q; git add .profile; git commit -qm dot")
    box.done("synapse-git", "install")
    box.write(".git/info/exclude", ignored)
    neighbour = box.state.parent.relative_to(box.home) / "other/notes"
    agent = SimulatedAgent.started(box)
    agent.run(f"mkdir -p {neighbour.parent}; echo mine >{neighbour}")
    recorded(box)
    with store_of(box.env, box.home) as store:
        paths = {stored.path for stored in store.entries()}
    assert str(neighbour) in paths and not [path for path in paths if "synapse-git/" in path]
