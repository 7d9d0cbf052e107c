"""Define the hub's immutable `State`, and `apply`, which returns the state after one event of the journal.

`apply` is the only way in which the state changes. It accepts every event, reads no clock and does no I/O. So replaying
the journal rebuilds the same state (Spec: INV-RR-1), and a reader can keep using the version that it has.

A claim is a lease on paths, keyed by namespace and task id. It applies in one "tree", which is usually a checkout (see
`claim.tree_key`). Its "principal" is the user whose quota it counts against.
"""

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
"""How many seconds the status views list an unfinished task."""

# (sender, verb, idempotency key). The sender consists of the principal and the agent.
AnswerKey = tuple[str, str, str]
# (digest of the request, body of the response)
Answer = tuple[str, dict[str, Any]]
# For each agent or principal, the set of its claims' keys.
Groups = Map[str, Map[TaskKey, None]]


class State(msgspec.Struct, frozen=True):
    """The hub's state after the journal's events so far.

    Attributes:
        seq: the sequence number of the last event.
        last_at: the time of the last event.
        epoch: the highest fencing token ever issued.
        claims: all claims, including any that have run out but whose expiry is not recorded yet.
        trees: for each tree that has claims, the index of its claimed paths.
        answers: the stored answers to commands with idempotency keys.
        denials: the `denial_key` of each recent audit event, to recognise duplicates.
        checkpoints: the data that ended claims have left for the next holders of their tasks.
        failed_runs: the named tasks of `synapse-git run` whose claims have expired or were released by force.
        principals: agent → the principal of its latest grant.
        mail: the messages, and how far each agent has read.
        board: the progress notes and the offers of resources.
        foreign_edits: recent edits of claimed files by somebody other than the holder.
        team: which hub owns each of the teams' namespaces, and the reports that are queued for those hubs.
        names: the session that each agent's name is bound to.
    """

    seq: int = 0
    last_at: float = 0.0
    epoch: int = 0
    claims: Map[TaskKey, Claim] = Map()
    trees: Map[TreeKey, path_index.Node] = Map()
    by_holder: Groups = Map()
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
        """Yield the holder of each claim in a tree, once for each path."""
        return (self.claims[key].holder for key in path_index.overlapping(self.tree(tree), ""))

    def live(self, key: TaskKey, now: float) -> Claim | None:
        """Return the claim on a task, or None if its lease has run out, even before that is recorded."""
        claim = self.claims.get(key)
        return claim if claim is not None and claim.live(now) else None

    def live_in(self, tree: TreeKey, now: float) -> list[Claim]:
        """Return the live claims in a tree, sorted by key."""
        return [claim for key in sorted(path_index.keys(self.tree(tree))) if (claim := self.live(key, now))]

    def owned(self, agent: str, now: float) -> Iterator[Claim]:
        """Yield the live claims of ``agent``, except revoked ones."""
        for key in self.by_holder.get(agent, Map()):
            if (claim := self.live(key, now)) and not claim.revoked:
                yield claim

    def count_claims(self, principal: str, now: float, *, lockable: bool = False) -> int:
        """Count the live claims that count against a quota of ``principal``. Lockable claims have their own."""
        claims = (self.claims[key] for key in self.by_principal.get(principal, Map()))
        return sum(claim.live(now) and claim.is_lockable == lockable for claim in claims)

    def quiet_s(self, claim: Claim, now: float) -> float:
        """Return a lower bound on the holder's idle time in seconds; 0 if that is under `QUIET_HOLDER_SECONDS`."""
        # A holder whose session is connected does not count as idle. The idle time of any other is estimated from the
        # lease's expiry. That fails for a revoked claim, whose expiry was moved.
        if claim.holder in self.names.live or claim.revoked:
            return 0.0
        # A lease that awaits another hub's confirmation is shorter than `ttl_s`, so do not go back beyond its grant.
        extended_at = max(claim.lease_expires_at - claim.ttl_s, claim.granted_at)
        # Activity extends a lease only after part of it has passed, so the holder may have been active until then.
        idle_since = extended_at + (1 - constants.EXTEND_BELOW_SHARE) * claim.ttl_s
        # If the holder's session has disconnected since the extension, use the time of the disconnect instead.
        disconnected = self.names.absent.get(claim.holder)
        if disconnected and disconnected[0] >= extended_at:
            idle_since = disconnected[0]
        idle_s = now - idle_since
        return idle_s if idle_s >= constants.QUIET_HOLDER_SECONDS else 0.0

    def kept_checkpoint(self, key: TaskKey) -> Any:
        """Return the checkpoint that an ended claim has left for the task, or None."""
        return self.checkpoints.value(key, None)

    def principal_of(self, agent: str) -> str:
        """Return the principal that was last seen for ``agent``, or ''."""
        return self.principals.value(agent, "")

    def denied_lately(self, event: events.AuditEvent) -> bool:
        """Return true if an equal audit event was recorded within the last minute.

        Callers then skip the event, so that a client in a retry loop does not flood the journal.
        """
        return self.denials.added_within(denial_key(event), event.at, constants.DENIAL_COALESCE_SECONDS)


def apply(state: State, event: events.Event) -> State:
    """Return the state after ``event``. It never fails: an event about a missing claim only advances ``seq``."""
    # After an import or a repair of the journal, the numbers skip ahead to ``first_seq``.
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
            return _amend(state, event, lease_expires_at=event.lease_expires_at, revoked=True, merged=event.merged)
        case events.TaskUpdated() if event.report:
            return _amend(state, event, report=event.report)
        case events.TaskUpdated():
            return _amend(state, event, version=event.version, status=event.status, note=event.note)
        case events.CheckpointSaved():
            return _amend(state, event, checkpoint=event.data)
        case events.ClaimReleased(forced=False):
            return _drop(state, event.key)  # the task is finished, so its checkpoint is dropped too
        case events.ClaimReleased() | events.LeaseExpired():
            return _drop_keeping_checkpoint(state, event.key, event.at)
        case events.AuditEvent():
            return _remember_audit_event(state, event)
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
    principals = state.principals.put(claim.holder, claim.granted_at, claim.principal, capacity=capacity)
    checkpoints, failed_runs = state.checkpoints.without(claim.key), state.failed_runs.without(claim.key)
    state = replace(state, principals=principals, checkpoints=checkpoints, failed_runs=failed_runs)
    return with_claim(state, claim.key, claim)


def _drop(state: State, key: TaskKey) -> State:
    return with_claim(state, key, None)


def with_claim(state: State, key: TaskKey, claim: Claim | None) -> State:
    """Set the claim on the task ``key``, or remove it with None, and update the indexes."""
    previous, trees = state.claims.get(key), state.trees
    before, after = _index_entries(previous), _index_entries(claim)
    for tree, path in before ^ after:
        root = path_index.change(trees.get(tree, path_index.EMPTY), path, key, claimed=(tree, path) in after)
        trees = trees.delete(tree) if root is path_index.EMPTY else trees.set(tree, root)
    claims = state.claims
    if claim:
        claims = claims.set(key, claim)
    elif previous:
        claims = claims.delete(key)
    return replace(
        state,
        epoch=max(state.epoch, claim.epoch) if claim else state.epoch,
        claims=claims,
        trees=trees,
        by_holder=_regrouped(
            state.by_holder, key, previous.holder if previous else None, claim.holder if claim else None
        ),
        by_principal=_regrouped(
            state.by_principal, key, previous.principal if previous else None, claim.principal if claim else None
        ),
    )


def with_claims(state: State, claims: Iterable[Claim]) -> State:
    """Add ``claims``. Each replaces any earlier claim on its task."""
    for claim in claims:
        state = with_claim(state, claim.key, claim)
    return state


def _index_entries(claim: Claim | None) -> set[tuple[TreeKey, str]]:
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


def _drop_keeping_checkpoint(state: State, key: TaskKey, at: float) -> State:
    """Drop a claim, but keep its checkpoint for the next holder. Spec: INV-LL-2, INV-CR-3."""
    claim = state.claims.get(key)
    state = _drop(state, key)
    # This is the claim of a `synapse-git run`, and somebody chose the task's name. List the task as a failed run.
    if claim and claim.process and texts.is_chosen(claim.task_id):
        failed = state.failed_runs.put(key, at, None, keep_s=UNFINISHED_S, capacity=constants.MAX_RETAINED_CHECKPOINTS)
        state = replace(state, failed_runs=failed)
    if claim is None or claim.checkpoint is None:
        return state
    return _keep_checkpoint(state, key, at, claim.checkpoint)


def _keep_checkpoint(state: State, key: TaskKey, at: float, data: Any) -> State:
    """Keep ``data`` for the task's next holder, or drop the kept checkpoint if ``data`` is None."""
    if data is None:
        return replace(state, checkpoints=state.checkpoints.without(key))
    keep_s, capacity = constants.CHECKPOINT_RETENTION_SECONDS, constants.MAX_RETAINED_CHECKPOINTS
    return replace(state, checkpoints=state.checkpoints.put(key, at, data, keep_s=keep_s, capacity=capacity))


def _cede(state: State, event: events.NamespaceCeded) -> State:
    """Drop the claims and checkpoints of a namespace that was transferred to another hub.

    Do nothing if the namespace has changed owners again since, as when it has come back to this hub.
    """
    if state.team.is_outdated(event.namespace, event.term):
        return state
    checkpoints = state.checkpoints
    for key in state.checkpoints.entries:
        if key[0] == event.namespace:
            checkpoints = checkpoints.without(key)
    held = [key for key in state.claims if key[0] == event.namespace]
    return replace(reduce(_drop, held, state), checkpoints=checkpoints, team=with_ownership(state.team, event))


def _remember_audit_event(state: State, event: events.AuditEvent) -> State:
    key = denial_key(event)
    keep_s, capacity = constants.DENIAL_COALESCE_SECONDS, constants.MAX_REMEMBERED_DENIALS
    state = replace(state, denials=state.denials.put(key, event.at, None, keep_s=keep_s, capacity=capacity))
    if not isinstance(event, events.ForeignEditSeen):
        return state
    keep_s, capacity = constants.FOREIGN_EDIT_SHOWN_SECONDS, constants.MAX_SHOWN_FOREIGN_EDITS
    return replace(state, foreign_edits=state.foreign_edits.put(key, event.at, event, keep_s=keep_s, capacity=capacity))


def denial_key(event: events.AuditEvent) -> str:
    """Return a key that is equal for audit events that count as duplicates. See `State.denied_lately`."""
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
    # No key may be evicted before its time. `decide` ensures that by refusing new keys when the table is full. Releases
    # may use extra room, so the table can already be above the usual limit.
    keep_s, capacity = constants.IDEMPOTENCY_RETENTION_SECONDS, constants.MAX_IDEMPOTENCY_KEYS
    capacity = max(capacity, len(state.answers))
    if event.verb == "release":
        capacity = constants.MAX_IDEMPOTENCY_KEYS + constants.RESERVED_RELEASE_KEYS
    return replace(state, answers=state.answers.put(key, event.at, answer, keep_s=keep_s, capacity=capacity))
