"""Transfer a namespace (a team's project) from one hub to another.

In a team, one hub owns the namespace and grants its claims. To hand it over, that hub collects its state with
`holdings_of`. The next owner accepts or refuses the state in `decide_inherit`. The "term" counts the changes of owner.
This module does no I/O.
"""

from collections.abc import Iterator
from typing import Any

import msgspec

from synapse_git.base.constants import MAX_IDEMPOTENCY_KEYS
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import Command, ReleaseClaim, TaskCommand
from synapse_hub.core.events import (
    CheckpointInherited,
    ClaimGranted,
    CommandAnswered,
    Event,
    NamespaceCeded,
    NamespaceInherited,
    ReportSettled,
    event_from,
)
from synapse_hub.core.merged_versions import MergedVersion
from synapse_hub.core.namespace_owners import contested_refusal
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State


class Holdings(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one namespace, as it is sent to the next owner.

    Attributes:
        now: the sender's lease clock when it collected the state. All other times are by that clock.
        epoch: the highest fencing token that the sender has ever issued.
        answers: the stored answers to commands with idempotency keys.
        checkpoints: the checkpoints that ended claims have left, by task id.
        versions: the merged versions of lockable files, oldest first.
    """

    now: float
    epoch: int
    claims: tuple[Claim, ...] = ()
    answers: tuple[CommandAnswered, ...] = ()
    checkpoints: dict[str, Any] = {}
    versions: tuple[MergedVersion, ...] = ()


class InheritNamespace(Command, frozen=True, kw_only=True):
    """Make this hub, named ``owner``, the owner of ``namespace`` for ``term``, in place of the hub ``giver``."""

    namespace: str
    owner: str
    giver: str
    term: int
    holdings: Holdings


class KeepCheckpoint(Command, frozen=True, kw_only=True):
    """Set the checkpoint of a task that nobody holds, or delete it with None. The hub need not own ``namespace``."""

    namespace: str
    task_id: str
    data: Any


def decide_keep(state: State, command: KeepCheckpoint, now: float) -> Outcome:
    """Keep a checkpoint that comes from another project or hub. Refuses with LEASE_LIVE. Spec: INV-CR-3."""
    if (command.namespace, command.task_id) in state.claims:
        return Refusal("LEASE_LIVE", f"task {command.task_id} is held, and only its holder saves its checkpoint")
    return Decided([event_from(CheckpointInherited, command, now)], {})


def copies_of(namespace: str) -> str:
    """Return the namespace in which a team's member keeps copies of the checkpoints that its agents have had.

    A member that leaves while the owner is away cannot ask for them, and its tasks would start over. A copy is out of
    date if a colleague has continued the task, so only `team leave` reads this namespace. Spec: INV-CR-3
    """
    return f"local:checkpoints:{namespace}"


def copy_checkpoint(state: State, forwarded: TaskCommand, answer: dict[str, Any]) -> KeepCheckpoint | None:
    """Return the command that updates a member's copy after the owner's ``answer``, or None if it is up to date."""
    # A plain release finishes the task. Its answer still has the checkpoint, which the owner has dropped.
    is_finished = isinstance(forwarded, ReleaseClaim) and not forwarded.force and answer.get("status") == "released"
    data = None if is_finished else answer.get("checkpoint")
    copy = KeepCheckpoint(namespace=copies_of(forwarded.namespace), task_id=forwarded.task_id, data=data)
    return None if data == state.kept_checkpoint((copy.namespace, copy.task_id)) else copy


def holdings_of(state: State, namespace: str, now: float) -> Holdings:
    """Collect the state that the next owner of ``namespace`` needs."""
    claims = [claim for claim in state.claims.values() if claim.namespace == namespace]
    checkpoints = {task: data for (name, task), _, data in state.checkpoints.items() if name == namespace}
    expired = (claim for claim in claims if not claim.live(now))
    checkpoints |= {claim.task_id: claim.checkpoint for claim in expired if claim.checkpoint is not None}
    answers = tuple(
        CommandAnswered(at=at, sender=sender, verb=verb, key=key, digest=digest, answer=answer)
        for (sender, verb, key), at, (digest, answer) in state.answers.items()
        if answer.get("namespace") == namespace
    )
    live = tuple(claim for claim in claims if claim.live(now))
    merged = tuple(version for _, _, version in state.team.versions.items() if version.namespace == namespace)
    return Holdings(now=now, epoch=state.epoch, claims=live, answers=answers, checkpoints=checkpoints, versions=merged)


def decide_inherit(state: State, command: InheritNamespace, now: float) -> Outcome:
    """Take over a namespace and all its state in one journal commit, at most once per term. Spec: INV-MH-1.

    Refuses with NOT_AUTHORISED, CONTESTED, QUOTA_EXCEEDED.
    """
    namespace, holdings = command.namespace, command.holdings
    known = state.team.governed.get(namespace)
    # This hub already knows of this term or a later one, so there is nothing left to do.
    if known is not None and known.term >= command.term:
        return Decided([], {})
    if known is None or known.owner != command.giver:
        return Refusal("NOT_AUTHORISED", f"{command.giver} does not own {namespace} as far as {command.owner} knows")
    # Another hub also says that it owns the namespace.
    if known.contested_by:
        return contested_refusal(namespace, known)
    if len(state.answers) + len(holdings.answers) > MAX_IDEMPOTENCY_KEYS:
        detail = f"{command.owner} has no room for {len(holdings.answers)} more idempotency keys"
        return Refusal("QUOTA_EXCEEDED", detail, "Try again later")
    events: list[Event] = []
    if known.handing_over:
        # This hub gave the namespace away, and is getting it back before the first transfer was confirmed. It still has
        # the frozen claims from that time. Complete the first transfer, which drops them.
        events.append(NamespaceCeded(at=now, namespace=namespace, owner=known.owner, term=known.term))
    events.append(
        NamespaceInherited(at=now, namespace=namespace, owner=command.owner, term=command.term, epoch=holdings.epoch)
    )
    return Decided([*events, *_restored(namespace, holdings, now)], {})


def _restored(namespace: str, holdings: Holdings, now: float) -> Iterator[Event]:
    """Yield the events that recreate ``holdings`` on this hub."""
    # Each lease keeps the time that it had left when the state was collected. The time in transit is thus added, and no
    # lease ends earlier than its holder expects.
    shift = now - holdings.now
    for task_id, data in holdings.checkpoints.items():
        yield CheckpointInherited(at=now, namespace=namespace, task_id=task_id, data=data)
    for claim in holdings.claims:
        yield ClaimGranted(at=now, claim=claim.shifted(shift), cause="inherited")
    for answered in holdings.answers:
        yield msgspec.structs.replace(answered, at=now)
    if versions := tuple(msgspec.structs.replace(version, at=version.at + shift) for version in holdings.versions):
        yield ReportSettled(at=now, number=0, versions=versions)
