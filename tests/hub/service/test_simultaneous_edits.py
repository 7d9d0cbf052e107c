"""Two agents ask for the same free file in the same instant."""

import asyncio
import time
from pathlib import Path

from synapse_hub.core.verdict import Query
from synapse_hub.service.callers import Caller
from synapse_hub.service.services import Services
from synapse_hub.service.verdicts import EditTrial
from tests.hub.services import running


def test_only_the_agent_that_won_the_file_is_recorded_as_its_editor(tmp_path: Path) -> None:
    """Both agents saw the file as free. The loser wrote nothing, so it must not block the winner's commit."""

    async def ask(services: Services) -> list[str]:
        questions = [Query(agent, "", "wt:1", "edit") for agent in ("claude-1", "claude-2")]
        trials = [EditTrial(services, question, Caller("uid:1"), claims=True) for question in questions]
        for trial in trials:
            trial.judge(["a.py"])
        return [(await trial.finish()).verdict for trial in trials]

    with running(tmp_path) as rig:
        services = Services(rig.hub)
        assert asyncio.run(ask(services)) == ["allow", "refuse"]
    assert services.checkouts.activity(("", "wt:1")).announcers("a.py", time.time()) == ("claude-1",)
