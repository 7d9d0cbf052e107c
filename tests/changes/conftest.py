import pytest

from synapse_git.cli.common.context import Context
from tests.changes import in_process
from tests.faults.scale import LONG
from tests.simulated_agent.agent import SimulatedAgent


def pytest_configure(config):
    config.addinivalue_line("markers", "needs_hub: this row of a table cannot run in process; see `row_agent`")


@pytest.fixture
def row_agent(box, request, monkeypatch):
    """Create a repository for one row of a parametrised test, and yield the function that starts an agent in it.

    The first row runs with real hooks and a hub. So do rows marked `needs_hub`, and all rows in the long form of the
    suite. The other rows run in the test process.
    """
    is_first_row = not any(request.node.callspec.indices.values())
    if is_first_row or LONG or request.node.get_closest_marker("needs_hub"):
        request.getfixturevalue("repo")
        yield SimulatedAgent.started
    else:
        box.cwd = box.init()
        monkeypatch.setattr(Context, "command", in_process.answer_command)
        yield in_process.InProcessAgent
        assert not box.hub_pid(), "this row has started a hub after all"
