"""The hub's immutable state, and `apply`, the only way in which it changes.

`apply` is total, reads no clock and does no I/O: replaying the journal through it rebuilds the same state
(Spec: INV-RR-1), and readers keep whatever version they hold.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import reduce
from typing import Any

import msgspec
from msgspec.structs import replace

from synapse_git.base import constants, texts
from synapse_hub.core import events, path_index
from synapse_hub.core.claim import Claim, TaskKey, TreeKey
from synapse_hub.core.expiring_map import ExpiringMap
from synapse_hub.core.messages import Board, Mail, acknowledged, delivered, with_note, with_offer, withdrawn
from synapse_hub.core.names import Names
from synapse_hub.core.namespace_owners import Team, with_ownership, with_report
from synapse_hub.core.persistent_map import Map

UNFINISHED_S = 86_400.0
"""How long the views list an unfinished task."""

# sender (principal and agent), verb, key
AnswerKey = tuple[str, str, str]
Answer = tuple[str, dict[str, Any]]
Groups = Map[str, Map[TaskKey, None]]


class State(msgspec.Struct, frozen=True):
    """The hub's state after the journal's events so far.

    ``seq``, ``last_at``: of the last event. ``epoch``: the highest ever stamped. Claims may be past their expiry.
    """

    seq: int = 0
    last_at: float = 0.0
    epoch: int = 0
    claims: Map[TaskKey, Claim] = Map()
    trees: Map[TreeKey, path_index.Node] = Map()
    by_owner: Groups = Map()
    by_principal: Groups = Map()
    worktrees: Map[str, events.WorktreeRegistered] = Map()
    answers: ExpiringMap[AnswerKey, Answer] = ExpiringMap()
    denials: ExpiringMap[str, None] = ExpiringMap()
    checkpoints: ExpiringMap[TaskKey, Any] = ExpiringMap()
    failed_runs: ExpiringMap[TaskKey, None] = ExpiringMap()
    principals: ExpiringMap[str, str] = ExpiringMap()
    mail: Mail = Mail()
    board: Board = Board()
    foreign_edits: ExpiringMap[str, events.ForeignEditSeen] = ExpiringMap()
    team: Team = Team()
    names: Names = Names()

    def tree(self, key: TreeKey) -> path_index.Node:
        """Return the index of the claimed paths in a tree, which may be empty."""
        return self.trees.get(key, path_index.EMPTY)

    def holders(self, tree: TreeKey) -> Iterator[str]:
        """Yield the owner of each claim in a tree, once for each path."""
        return (self.claims[key].owner for key in path_index.overlapping(self.tree(tree), ""))

    def live(self, key: TaskKey, now: float) -> Claim | None:
        """Return the claim on a task, or None if its lease has run out, even before that is recorded."""
        claim = self.claims.get(key)
        return claim if claim is not None and claim.live(now) else None

    def live_in(self, tree: TreeKey, now: float) -> list[Claim]:
        """The live claims in a tree, in the order of their keys."""
        return [claim for key in sorted(path_index.keys(self.tree(tree))) if (claim := self.live(key, now))]

    def owned(self, agent: str, now: float) -> Iterator[Claim]:
        """Yield the live claims of ``agent``, except revoked ones."""
        for key in self.by_owner.get(agent, Map()):
            if (claim := self.live(key, now)) and not claim.revoked:
                yield claim

    def count_claims(self, principal: str, now: float) -> int:
        """Count the live claims that count against the quota of ``principal``."""
        return sum(self.claims[key].live(now) for key in self.by_principal.get(principal, Map()))

    def quiet_s(self, claim: Claim, now: float) -> float:
        """Return the least number of seconds that the holder has been idle; 0 if under `QUIET_HOLDER_SECONDS`.

        Activity extends a lease only after part of it has passed, so the holder may have been active until then. If its
        session has disconnected since, that time counts.
        """
        if claim.owner in self.names.live or claim.revoked:  # a revocation moves the end too
            return 0.0
        moved_at = max(claim.lease_expires_at - claim.ttl_s, claim.granted_at)  # a tentative lease is shorter
        since = moved_at + (1 - constants.EXTEND_BELOW_SHARE) * claim.ttl_s
        disconnected = self.names.absent.get(claim.owner)
        if disconnected and disconnected[0] >= moved_at:
            since = disconnected[0]
        quiet = now - since
        return quiet if quiet >= constants.QUIET_HOLDER_SECONDS else 0.0

    def kept_checkpoint(self, key: TaskKey) -> Any:
        """The checkpoint that an ended claim left on the task, or None."""
        return self.checkpoints.value(key, None)

    def principal_of(self, agent: str) -> str:
        """The principal last seen for that name, or ''."""
        return self.principals.value(agent, "")

    def denied_lately(self, event: events.AuditEvent) -> bool:
        """Is the same evidence on record from the last minute? A loop must not flood the journal."""
        return self.denials.added_within(denial_key(event), event.at, constants.DENIAL_COALESCE_SECONDS)


def apply(state: State, event: events.Event) -> State:
    """Return the state after ``event``. It never fails: an event about a missing claim only advances ``seq``."""
    seq = event.first_seq if isinstance(event, events.IncarnationStarted) else state.seq + 1
    return replace(_change(state, event), seq=seq, last_at=event.at)


def apply_all(state: State, following: Iterable[events.Event]) -> State:
    """Return the state after these events, applied in order."""
    return reduce(apply, following, state)


def _change(state: State, event: events.Event) -> State:  # noqa: C901 - one case for each kind
    match event:
        case events.ClaimGranted() | events.TaskHandedOff():
            return _grant(state, event.claim)
        case events.LeaseExtended():
            return _amend(state, event, lease_expires_at=event.lease_expires_at)
        case events.ClaimRevoked():
            return _amend(state, event, lease_expires_at=event.lease_expires_at, revoked=True)
        case events.TaskUpdated():
            return _amend(state, event, version=event.version, status=event.status, note=event.note)
        case events.CheckpointSaved():
            return _amend(state, event, checkpoint=event.data)
        case events.ClaimReleased(forced=False):
            return _drop(state, event.key)  # a finished task takes its checkpoint along
        case events.ClaimReleased() | events.LeaseExpired():
            return _retain(state, event.key, event.at)
        case events.AuditEvent():
            return _remember_evidence(state, event)
        case events.CommandAnswered():
            return _remember_answer(state, event)
        case events.MessageSent():
            return replace(state, mail=delivered(state.mail, state.seq + 1, event))
        case events.MessageAcknowledged():
            return replace(state, mail=acknowledged(state.mail, event))
        case events.NoteAdded():
            return replace(state, board=with_note(state.board, state.seq + 1, event))
        case events.ResourceOffered():
            return replace(state, board=with_offer(state.board, event))
        case events.ResourceWithdrawn():
            return replace(state, board=withdrawn(state.board, event))
        case _ if isinstance(event, events.NameEvent):
            return replace(state, names=state.names.after(event))
        case events.WorktreeRegistered(gone=True):
            return replace(state, worktrees=state.worktrees.delete(event.worktree))
        case events.WorktreeRegistered():
            return replace(state, worktrees=state.worktrees.set(event.worktree, event))
        case events.IncarnationStarted():
            return replace(state, epoch=max(state.epoch, event.epoch))
        case events.ReportOwed() | events.ReportSettled():
            return replace(state, team=with_report(state.team, state.seq + 1, event))
        case events.NamespaceInherited():
            return replace(state, epoch=max(state.epoch, event.epoch), team=with_ownership(state.team, event))
        case events.NamespaceCeded():
            return _cede(state, event)
        case events.CheckpointInherited():
            return _keep_checkpoint(state, event.key, event.at, event.data)
        case _ if isinstance(event, events.OwnershipEvent):
            return replace(state, team=with_ownership(state.team, event))
        case _:
            return state  # `Retired`


def _grant(state: State, claim: Claim) -> State:
    capacity = constants.MAX_REMEMBERED_NAMES
    principals = state.principals.put(claim.owner, claim.granted_at, claim.principal, capacity=capacity)
    checkpoints, failed_runs = state.checkpoints.without(claim.key), state.failed_runs.without(claim.key)
    state = replace(state, principals=principals, checkpoints=checkpoints, failed_runs=failed_runs)
    return with_claim(state, claim.key, claim)


def _drop(state: State, key: TaskKey) -> State:
    return with_claim(state, key, None)


def with_claim(state: State, key: TaskKey, claim: Claim | None) -> State:
    """Set the claim on the task ``key``, or remove it with None, and update the indexes."""
    known, trees = state.claims.get(key), state.trees
    before, after = _places(known), _places(claim)
    for tree, path in before ^ after:
        root = path_index.change(trees.get(tree, path_index.EMPTY), path, key, claimed=(tree, path) in after)
        trees = trees.delete(tree) if root is path_index.EMPTY else trees.set(tree, root)
    return replace(
        state,
        epoch=max(state.epoch, claim.epoch) if claim else state.epoch,
        claims=state.claims.set(key, claim) if claim else state.claims.delete(key) if known else state.claims,
        trees=trees,
        by_owner=_regrouped(state.by_owner, key, known.owner if known else None, claim.owner if claim else None),
        by_principal=_regrouped(
            state.by_principal, key, known.principal if known else None, claim.principal if claim else None
        ),
    )


def _places(claim: Claim | None) -> set[tuple[TreeKey, str]]:
    return {(claim.tree, path) for path in claim.scope()} if claim else set()


def _regrouped(groups: Groups, key: TaskKey, before: str | None, after: str | None) -> Groups:
    """Move ``key`` from the group ``before`` to the group ``after``. None stands for no group."""
    if before == after:
        return groups
    if after is not None:
        groups = groups.set(after, groups.get(after, Map()).set(key, None))
    if before is None:
        return groups
    left = groups[before].delete(key)
    return groups.set(before, left) if left else groups.delete(before)


def _amend(state: State, event: events.TaskEvent, **fields: Any) -> State:
    claim = state.claims.get(event.key)
    return replace(state, claims=state.claims.set(event.key, replace(claim, **fields))) if claim else state


def _retain(state: State, key: TaskKey, at: float) -> State:
    """Drop a claim, but keep its checkpoint for the next holder. Spec: INV-LL-2, INV-CR-3."""
    claim = state.claims.get(key)
    state = _drop(state, key)
    if claim and claim.process and texts.is_chosen(claim.task_id):
        failed = state.failed_runs.put(key, at, None, keep_s=UNFINISHED_S, capacity=constants.MAX_RETAINED_CHECKPOINTS)
        state = replace(state, failed_runs=failed)
    if claim is None or claim.checkpoint is None:
        return state
    return _keep_checkpoint(state, key, at, claim.checkpoint)


def _keep_checkpoint(state: State, key: TaskKey, at: float, data: Any) -> State:
    keep_s, capacity = constants.CHECKPOINT_RETENTION_SECONDS, constants.MAX_RETAINED_CHECKPOINTS
    return replace(state, checkpoints=state.checkpoints.put(key, at, data, keep_s=keep_s, capacity=capacity))


def _cede(state: State, event: events.NamespaceCeded) -> State:
    """Drop the claims and checkpoints of a transferred namespace, unless it has come back since."""
    if state.team.is_outdated(event.namespace, event.term):
        return state
    checkpoints = state.checkpoints
    for key in state.checkpoints.entries:
        if key[0] == event.namespace:
            checkpoints = checkpoints.without(key)
    held = [key for key in state.claims if key[0] == event.namespace]
    return replace(reduce(_drop, held, state), checkpoints=checkpoints, team=with_ownership(state.team, event))


def _remember_evidence(state: State, event: events.AuditEvent) -> State:
    key = denial_key(event)
    keep_s, capacity = constants.DENIAL_COALESCE_SECONDS, constants.MAX_REMEMBERED_DENIALS
    state = replace(state, denials=state.denials.put(key, event.at, None, keep_s=keep_s, capacity=capacity))
    if not isinstance(event, events.ForeignEditSeen):
        return state
    keep_s, capacity = constants.FOREIGN_EDIT_SHOWN_SECONDS, constants.MAX_SHOWN_FOREIGN_EDITS
    return replace(state, foreign_edits=state.foreign_edits.put(key, event.at, event, keep_s=keep_s, capacity=capacity))


def denial_key(event: events.AuditEvent) -> str:
    """Make the key under which equal evidence within a minute is recorded only once."""
    match event:
        case events.ClaimDenied(waits=True):
            what = f"wait for {event.task_id}"
        case events.ClaimDenied():
            what = event.task_id
        case events.GuardDenied(warned=True):
            what = f"warning about {event.action}"
        case events.GuardDenied():
            what = event.reason_text or event.action
        case events.GuardOverridden():
            what = f"{event.action} {event.reason_text} {event.spooled_at}"
        case events.WorkLost():
            what = f"loss {event.entry or event.fix}"
        case events.ForeignEditSeen(may_be_own=True):
            what = "unannounced edit"
        case _:
            what = "foreign edit"
    return repr((event.agent, event.namespace, what, event.worktree, event.paths, event.holders))


def _remember_answer(state: State, event: events.CommandAnswered) -> State:
    key, answer = (event.sender, event.verb, event.key), (event.digest, event.answer)
    # The decision sees to it that none goes early.
    keep_s, capacity = constants.IDEMPOTENCY_RETENTION_SECONDS, constants.MAX_IDEMPOTENCY_KEYS
    capacity = max(capacity, len(state.answers))
    if event.verb == "release":
        capacity = constants.MAX_IDEMPOTENCY_KEYS + constants.RESERVED_RELEASE_KEYS
    return replace(state, answers=state.answers.put(key, event.at, answer, keep_s=keep_s, capacity=capacity))
