"""Which versions claim nothing again after a claim has ended, without a hub and without Git."""

import pytest
from msgspec.structs import replace

from synapse_git.base.constants import HUB_AGENT
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core import notices
from synapse_hub.core.events import MessageSent
from synapse_hub.lockable import ends, ledger_updates
from synapse_hub.lockable.changes import Where
from synapse_hub.lockable.ledger import Ledger
from tests.hub.lockable.examples import change, claim
from tests.model_based.takeovers import ANA


@pytest.mark.parametrize("where", [Where.CHECKOUT, Where.BRANCH])
def test_a_merge_that_a_colleague_has_proved_does_not_end_an_unreported_version(where):
    """Ana makes a third version in the moment in which the owner frees her file."""
    first, second = change("a", "a1", where=Where.FETCHED), change("a", "a2", on=["a1"], where=Where.BRANCH)
    changes = [first, second, change("a", "a3", on=["a1", "a2"], where=where)]
    held = replace(claim(ANA, "a"), report=WorkReport(files=(second.file,)))
    ledger = Ledger(claims=[held])
    ledger_updates.note_protected(ledger, [held], ledger_updates.versions_of(changes))
    ledger_updates.note_reported(ledger, [held], changes)

    message = MessageSent(at=0.0, sender=HUB_AGENT, to=ANA, body=notices.merged_claim(held))
    ended = ends.explained(ends.since(ledger, [], now=0.0), [message])
    assert ends.silenced(ended) == {"a": {"a1", "a2"}}
