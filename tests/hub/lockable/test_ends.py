"""Which versions claim nothing again after a claim has ended, without a hub and without Git."""

import pytest
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base.constants import HUB_AGENT
from synapse_git.claimed_work.report import WorkReport
from synapse_git.protocol.alerts import AlertCause
from synapse_hub.core import notices
from synapse_hub.core.events import MessageSent
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable import alerts, claimed_versions, end_pruning, ends, silencing
from synapse_hub.lockable.changes import versions_of
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.clone_places import Where
from synapse_hub.lockable.files_at_risk import FileAtRisk, OwnersVersions
from synapse_hub.lockable.known_claims import ProjectClaims
from synapse_hub.lockable.ledger import Ledger
from synapse_hub.lockable.present_work import PresentWork
from tests.hub.lockable.examples import change, claim
from tests.model_based.takeovers import ANA, BEN


def silenced_by_a_proved_merge(changes, to_merge):
    held = replace(claim(ANA, "a"), report=WorkReport(files=(to_merge.file,)))
    ledger = Ledger(claims=[held])
    ledger.protected = claimed_versions.protected([held], versions_of(changes))
    ledger.reported = claimed_versions.reported([held], changes)
    message = MessageSent(at=0.0, sender=HUB_AGENT, to=ANA, body=notices.merged_claim(held))
    return silencing.silenced(ends.explained(ends.since(ledger, [], now=0.0), [message]))


@pytest.mark.parametrize("where", [Where.CHECKOUT, Where.BRANCH])
def test_a_merge_that_a_colleague_has_proved_does_not_end_an_unreported_version(where):
    """Ana makes a third version in the moment in which the owner frees her file."""
    first, second = change("a", "a1", where=Where.FETCHED), change("a", "a2", on=["a1"], where=Where.BRANCH)
    third = change("a", "a3", on=["a1", "a2"], where=where)
    assert silenced_by_a_proved_merge([first, second, third], to_merge=second) == {"a": {"a1", "a2"}}


def test_a_proved_merge_also_ends_the_rival_that_its_branch_has_merged():
    rival = change("a", "a1", where=Where.BRANCH, branch="other")
    winner = replace(change("a", "a2", where=Where.BRANCH), includes=frozenset({"a1", "a2"}))
    assert silenced_by_a_proved_merge([rival, winner], to_merge=winner) == {"a": {"a1", "a2"}}


@pytest.mark.parametrize("typed_paths", [("art/a",), ("art",), ()], ids=["file", "folder", "all"])
def test_the_forced_end_of_a_typed_claim_outlasts_a_later_lockable_claim(typed_paths):
    versions = {"art/a": frozenset({"a1"})}
    typed, later = claim(ANA, *typed_paths, task_id="typed"), claim(ANA, "art/a", epoch=2)
    kept = [replace(ends.of_part(typed, EndCause.FORCED, versions, [typed], now=0.0), notice="taken away")]
    for _ in range(5):
        kept = end_pruning.still_relevant(kept, PresentWork([later], versions), now=1000.0)
    assert len(kept) <= 2
    assert silencing.silenced(kept, [later]) == {"art/a": {"a1"}}


def test_an_old_loss_raises_no_alert_once_a_colleague_has_taken_the_file_over():
    lost = replace(claim(ANA, "a"), holder=agent_names.person())
    end = ClaimEnd(lost, 0.0, EndCause.FORCED, {"a": frozenset({"a1"})}, notice="taken away")
    his = claim(BEN, "a", epoch=3, earlier=(replace(lost, epoch=2),))

    def causes(claims):
        files = [FileAtRisk.of(change("a"))]
        return [
            one.cause for one in alerts.find({}, [], files, ProjectClaims(claims, ends=[end]), OwnersVersions(), ())
        ]

    assert causes([replace(his, earlier=())]) == [AlertCause.LOST]
    assert causes([his]) == []
