"""The hub is killed with `kill -9` while fifty agents exchange messages. `talkers.check` is the oracle.

No acknowledged message may be lost, none may be invented, no watermark may fall, and all agents must see one order.
"""

from pathlib import Path

import pytest

from tests.faults import broken, talkers, tree
from tests.faults.clients import Crowd
from tests.faults.scale import long_only, times
from tests.faults.served import Served
from tests.faults.talkers import AGENTS, Talker
from tests.faults.tree import Breakage


@long_only
def test_messages_survive_kills_of_the_hub(tmp_path: Path) -> None:
    """What each agent saw is compared with the final journal."""
    operations, kills = times(600, 100_000), times(2, 300)
    with Served(tmp_path) as hub:
        calls = Crowd(hub, operations, kills, AGENTS, Talker).run()
        found = talkers.check(calls, hub.state / "journal.db")
    assert found == []
    assert sum(call.answer is not None for call in calls) == operations
    assert {call.verb for call in calls if call.answer and call.answer["http"] == 200} == {"send", "read", "ack"}
    assert any(call.answer["messages"] for call in calls if call.answer and call.verb == "read")


@long_only
@pytest.mark.parametrize("one", [broken.LOWERS_WATERMARKS, broken.DROPS_LETTERS, broken.ANSWERS_FIRST], ids=str)
def test_the_check_catches_a_hub_that_loses_messages_or_watermarks(tmp_path: Path, one: Breakage) -> None:
    with tree.copy(one) as root, Served(tmp_path, root) as hub:
        calls = Crowd(hub, 600, 0, 10, Talker).run()
        assert talkers.check(calls, hub.state / "journal.db")
