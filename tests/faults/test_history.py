"""The answers that many clients get from a repeatedly killed hub match a sequential model."""

from pathlib import Path

import pytest

from tests.faults import broken, history, tree
from tests.faults.clients import Crowd
from tests.faults.scale import long_only, times
from tests.faults.served import Served
from tests.faults.tree import Breakage


@long_only
def test_concurrent_calls_with_kills_match_the_model(tmp_path: Path) -> None:
    """No answer is stale, no grant is doubled or lost, no refusal is unjustified, and no key takes effect twice."""
    operations, kills = times(4000, 200_000), times(3, 300)
    with Served(tmp_path) as hub:
        crowd = Crowd(hub, operations, kills)
        calls = crowd.run()
        found = history.check(calls, hub.state / "journal.db", crowd.applied)
    assert found == []
    answered = [call.answer for call in calls if call.answer]
    assert len(answered) == operations
    reasons = {answer.get("reason", "") for answer in answered}
    assert reasons >= {"", "SCOPE_CONFLICT", "LEASE_LIVE", "STALE_EPOCH", "NOT_HELD", "NOT_OWNER", "VERSION_MISMATCH"}


@long_only
@pytest.mark.parametrize("one", [broken.LETS_STALE_EPOCHS_ACT, broken.GIVES_LIVE_TASKS_AWAY], ids=str)
def test_the_check_catches_a_hub_without_fencing(tmp_path: Path, one: Breakage) -> None:
    """Such a hub accepts stale epochs, or gives away tasks whose lease is live."""
    with tree.copy(one) as root, Served(tmp_path, root) as hub:
        calls = Crowd(hub, 1500, 0, clients=20).run()
        assert history.check(calls, hub.state / "journal.db")
