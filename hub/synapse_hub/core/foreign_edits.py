"""Find the file changes that violate another agent's claim. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import msgspec

from synapse_git.agents import agent_names
from synapse_git.agents.programs import program_of
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_git.base.repo_paths import to_wire
from synapse_hub.core import path_index
from synapse_hub.core.activity import CheckoutActivity
from synapse_hub.core.claim import Claim, comparable, tree_key
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import ForeignEditSeen, Holder
from synapse_hub.core.state import State

UNKNOWN = ""

ClaimsAt = Callable[[str], Sequence[Claim]]


class SeenChange(msgspec.Struct, frozen=True):
    """A file that changed at ``at`` by the wall clock, written by one of ``agents`` if there are any.

    ``restored``: somebody has put it back as HEAD has it.
    """

    path: str
    at: float
    agents: tuple[str, ...] = ()
    restored: bool = False


class EditFinding(msgspec.Struct, frozen=True):
    """A change of a file in ``claim``, and its author ``agent``: the holder, another agent, or `UNKNOWN`.

    ``sure``: no later report can change the author. ``may_be_own``: as in `ForeignEditSeen`.
    """

    seen: SeenChange
    claim: Claim
    agent: str
    sure: bool
    may_be_own: bool = False

    @property
    def foreign(self) -> bool:
        """Whether the writer is unknown, or somebody other than the claim's holder."""
        return self.agent != self.claim.owner

    def document(self) -> dict[str, Any]:
        """Format the finding for a JSON response."""
        return {
            "path": to_wire(self.seen.path),
            "owner": self.claim.owner,
            "task_id": self.claim.key[1],
            "namespace": self.claim.key[0],
            "agent": self.agent,
            "restored": self.seen.restored,
            "sure": self.sure,
        }


class JudgedCheckout(msgspec.Struct, frozen=True):
    """The checkout in which changes are judged, and who works in it.

    ``settled``: the author of a change has had the time to report it.
    ``clock_ahead``: how far the wall clock is ahead of the one that leases run on. ``person``: the user's name.
    ``edits_unannounced``: is this holder on this machine, and without hooks?
    """

    namespace: str
    worktree: str
    present: frozenset[str]
    activity: CheckoutActivity
    settled: bool
    clock_ahead: float
    person: str = ""
    edits_unannounced: Callable[[str], bool] = lambda _: False


def find(place: JudgedCheckout, changes: Iterable[SeenChange], claims_at: ClaimsAt) -> Iterator[EditFinding]:
    """Attribute each of ``changes`` that lies in a claim to its author."""
    for seen in changes:
        claims = claims_at(seen.path)
        found = [finding for claim in claims if (finding := _judged(place, seen, claim))]
        # Several hold it where a directory changed that has claims in it: a change by any of them is all right.
        if found and len(found) == len(claims):
            yield next((finding for finding in found if not finding.foreign), found[0])


def claims_at(state: State, namespace: str, worktree: str, now: float) -> ClaimsAt:
    """Make a function that finds the live claims on a path: in the checkout, or else in the shared tree."""
    trees = [(tree, state.tree(tree_key(namespace, tree))) for tree in (worktree, "")]

    def found(path: str) -> Sequence[Claim]:
        for tree, root in trees:
            keys = path_index.overlapping(root, comparable(tree, [path])[0])
            if live := [claim for key in dict.fromkeys(keys) if (claim := state.live(key, now))]:
                return live
        return ()

    return found


def _judged(place: JudgedCheckout, seen: SeenChange, claim: Claim) -> EditFinding | None:
    """Attribute one change; None if it does not matter. It is the holder's if nobody else works here."""
    if claim.kind is ClaimKind.LANDING:  # the tests of a landing write there
        return None
    takes_back_a_foreign_edit = seen.restored and seen.path in place.activity.foreign
    if seen.at - place.clock_ahead < claim.granted_at or takes_back_a_foreign_edit:
        return None
    makers = seen.agents or place.activity.announcers(seen.path, seen.at)
    if any(agent_names.related(agent, claim.owner) for agent in makers) or place.present == {claim.owner}:
        return EditFinding(seen, claim, claim.owner, sure=True)
    # Agents with hooks announce their edits. If nobody else is here, an unannounced one is the person's.
    if claim.owner == place.person and not makers and all(map(_has_hooks, place.present - {claim.owner})):
        return EditFinding(seen, claim, claim.owner, sure=True)
    agent = min(makers) if len(makers) == 1 else UNKNOWN
    # What was put back may come again, as a hook before a commit does it.
    sure = place.settled or (agent != UNKNOWN and not seen.restored)
    may_be_own = not makers and not seen.restored and place.edits_unannounced(claim.owner)
    return EditFinding(seen, claim, agent, sure, may_be_own)


def _has_hooks(agent: str) -> bool:
    return agent_names.is_session(agent) and program_of(agent) is not None


def evidence(place: JudgedCheckout, findings: Iterable[EditFinding]) -> list[RecordEvent]:
    """Make the commands that record the foreign edits that are sure, one for each writer and holder."""
    groups: dict[tuple[str, str, bool], list[EditFinding]] = {}
    for finding in findings:
        if finding.foreign and finding.sure:
            groups.setdefault((finding.agent, finding.claim.owner, finding.may_be_own), []).append(finding)
    return [
        RecordEvent(
            ForeignEditSeen(
                at=0.0,
                agent=agent,
                namespace=place.namespace,
                worktree=place.worktree,
                paths=tuple(to_wire(one.seen.path) for one in found[:MAX_NAMED_CONFLICTS]),
                paths_total=len(found),
                may_be_own=may_be_own,
                holders=tuple(dict.fromkeys(Holder(*one.claim.key, owner) for one in found))[:MAX_NAMED_CONFLICTS],
            )
        )
        for (agent, owner, may_be_own), found in groups.items()
    ]
