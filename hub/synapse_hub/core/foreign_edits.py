"""Detect "foreign edits": changes to a claimed file by somebody other than the claim's holder.

Say Ana has claimed a.py, and a.py changes on disk. Ana may have written it, or Ben, or the user. An agent with hooks
"announces" each edit before making it. `find` works out the author from those announcements, and from who works in the
checkout. `evidence` then makes the journal's records of the foreign edits. This module does no I/O.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence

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

# The author of a change that cannot be attributed to anybody.
UNKNOWN = ""

ClaimsAt = Callable[[str], Sequence[Claim]]


class SeenChange(msgspec.Struct, frozen=True):
    """A change of a file that was noticed on disk.

    Attributes:
        at: when the file changed, by the wall clock.
        agents: if not empty, one of these agents made the change.
        restored: the change put the file back to its version in HEAD.
    """

    path: str
    at: float
    agents: tuple[str, ...] = ()
    restored: bool = False


class EditFinding(msgspec.Struct, frozen=True):
    """A change of a file that lies in ``claim``, attributed to an author.

    Attributes:
        agent: the author, who is the claim's holder, another agent, or `UNKNOWN`.
        may_be_own: the author may be the holder, whose edits are not announced because it has no hooks.
    """

    seen: SeenChange
    claim: Claim
    agent: str
    may_be_own: bool = False

    @property
    def foreign(self) -> bool:
        """Whether the writer is unknown, or somebody other than the claim's holder."""
        return self.agent != self.claim.holder


class JudgedCheckout(msgspec.Struct, frozen=True):
    """What is known about the checkout in which the changes happened.

    Attributes:
        present: the agents that work or hold claims in the checkout.
        clock_ahead: how many seconds the wall clock is ahead of the clock that leases use.
        person: the user's name.
        edits_unannounced: returns true for a holder that works on this machine and has no hooks.
    """

    namespace: str
    worktree: str
    present: frozenset[str]
    activity: CheckoutActivity
    clock_ahead: float
    person: str = ""
    edits_unannounced: Callable[[str], bool] = lambda _: False


def find(place: JudgedCheckout, changes: Iterable[SeenChange], claims_at: ClaimsAt) -> Iterator[EditFinding]:
    """Attribute each of ``changes`` that lies in a claim to its author."""
    for seen in changes:
        claims = claims_at(seen.path)
        findings = [finding for claim in claims if (finding := _attribute_change(place, seen, claim))]
        # A changed directory may contain the claims of several agents. A change by any of these holders is allowed, so
        # prefer a finding that is not foreign. Skip the change if it does not matter for one of the claims.
        if findings and len(findings) == len(claims):
            yield next((finding for finding in findings if not finding.foreign), findings[0])


def claims_at(state: State, namespace: str, worktree: str, now: float) -> ClaimsAt:
    """Return a function that finds the live claims that overlap a path.

    The function looks in the checkout first. If there are none, it looks in the shared tree, whose claims apply to all
    checkouts. This machine's lockable claims are left out, since no change here violates them.
    """
    trees = [(tree, state.tree(tree_key(namespace, tree))) for tree in (worktree, "")]

    def live_claims_at(path: str) -> Sequence[Claim]:
        for tree, root in trees:
            keys = path_index.overlapping(root, comparable(tree, [path])[0])
            live = filter(None, (state.live(key, now) for key in dict.fromkeys(keys)))
            if found := [claim for claim in live if not claim.is_lockable_here]:
                return found
        return ()

    return live_claims_at


def _attribute_change(checkout: JudgedCheckout, seen: SeenChange, claim: Claim) -> EditFinding | None:
    """Work out who changed a file that lies in ``claim``. Return None if the change does not matter."""
    # `synapse-git land` claims a worktree while it merges the branch. The tests that it runs may write files there.
    if claim.kind is ClaimKind.LANDING:
        return None
    # A lockable claim is another machine's, so discarding a change here cannot cost its holder anything.
    if claim.is_lockable and seen.restored:
        return None
    # ``activity.foreign`` has the paths whose last change violated a claim.
    takes_back_a_foreign_edit = seen.restored and seen.path in checkout.activity.foreign
    # Ignore a change that is older than the claim, and one that only reverts a foreign edit.
    if seen.at - checkout.clock_ahead < claim.granted_at or takes_back_a_foreign_edit:
        return None
    suspects = seen.agents or checkout.activity.announcers(seen.path, seen.at)
    # The change is the holder's if the holder, its parent or its subagent may have made it, or nobody else works here.
    if any(agent_names.related(agent, claim.holder) for agent in suspects) or checkout.present == {claim.holder}:
        return EditFinding(seen, claim, claim.holder)
    # The user holds the claim, and nobody announced the edit. If all other agents here have hooks, they would have
    # announced it, so the user made it.
    if claim.holder == checkout.person and not suspects and all(map(_has_hooks, checkout.present - {claim.holder})):
        return EditFinding(seen, claim, claim.holder)
    agent = min(suspects) if len(suspects) == 1 else UNKNOWN
    may_be_own = not suspects and not seen.restored and checkout.edits_unannounced(claim.holder)
    return EditFinding(seen, claim, agent, may_be_own)


def _has_hooks(agent: str) -> bool:
    """Return true if ``agent`` is a session of a known coding agent's program, such as ``claude-1``."""
    return agent_names.is_session(agent) and program_of(agent) is not None


def evidence(place: JudgedCheckout, findings: Iterable[EditFinding]) -> list[RecordEvent]:
    """Return the commands that record the foreign edits among ``findings``, one for each author and holder."""
    groups: dict[tuple[str, str, bool], list[EditFinding]] = {}
    for finding in findings:
        if finding.foreign:
            groups.setdefault((finding.agent, finding.claim.holder, finding.may_be_own), []).append(finding)
    return [
        RecordEvent(
            ForeignEditSeen(
                # The hub fills in the time when it records the event.
                at=0.0,
                agent=agent,
                namespace=place.namespace,
                worktree=place.worktree,
                paths=tuple(to_wire(edit.seen.path) for edit in group[:MAX_NAMED_CONFLICTS]),
                paths_total=len(group),
                may_be_own=may_be_own,
                holders=tuple(dict.fromkeys(Holder(*edit.claim.key, holder) for edit in group))[:MAX_NAMED_CONFLICTS],
            )
        )
        for (agent, holder, may_be_own), group in groups.items()
    ]
