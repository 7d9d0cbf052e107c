"""Find and release the claims of this machine's agents, whichever hub has granted them.

In a team, one hub (the "owner") grants the claims. A team's claim counts in all worktrees, and may be stored only at
the owner. This module remembers in which worktree each claim was taken, so that the hooks can treat it like a claim on
a machine without a team. It also sends releases and handoffs to the owner until the owner confirms them.

A "tree" is where a claim counts: in one checkout, in a whole project (namespace), or among a project's named locks.

Nothing is granted here. Spec: INV-MH-2
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Iterator
from typing import Any

from msgspec.structs import replace

from synapse_git.base.bounded import trim
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.repo_paths import from_wire
from synapse_hub.async_writer import transact
from synapse_hub.core.automatic_claims import paths_within
from synapse_hub.core.claim import Claim, TaskKey, TreeKey, comparable, tree_key
from synapse_hub.core.commands import EndFinished, HandOff, ReleaseClaim, TakeClaim, TaskCommand
from synapse_hub.core.state import State, with_claims
from synapse_hub.peers.forwarding import Forwarder
from synapse_hub.peers.lease_cache import LeaseCache
from synapse_hub.peers.membership import Membership
from synapse_hub.service.team import claim_records
from synapse_hub.service.team.claim_records import ClaimRecord, covering, narrowed, paths_of
from synapse_hub.threads import counted
from synapse_hub.writer import Hub

# How long a hook waits for the owner to confirm a release. After that, the request continues in the background.
_CONFIRM_S = 1.0
_MAX_UNANSWERED = 1000
# Refusals of a handoff that a retry would not change.
_PERMANENT_REFUSALS = ("SCOPE_CONFLICT", "QUOTA_EXCEEDED", "INVALID_REQUEST")


class MachineClaims:
    """Finds and releases this machine's claims. Queries are thread-safe. Make changes only on the event loop."""

    def __init__(self, hub: Hub, team: Membership, leases: LeaseCache, forwarder: Forwarder) -> None:
        self._hub = hub
        self._team = team
        self._leases = leases
        self._forwarder = forwarder
        stored = claim_records.read(team.directory) if team.directory else ()
        # Other threads read this dict, so it is replaced and never changed in place.
        self._records = {record.claim.key: record for record in stored}
        self._saved = self._records
        self._saving = asyncio.Lock()
        # This lock is held while claims move to another namespace.
        self.moving = asyncio.Lock()
        # Each request that is under way, with the monotonic time until which hooks wait for it.
        self._sending: dict[TaskKey, tuple[asyncio.Task[None], float]] = {}
        self._subscribers: list[Callable[[Claim], None]] = []
        # The cache of `state`: its two inputs, and its result.
        self._combined: tuple[State, list[Claim], State] | None = None
        # The (namespace, agent, path) of each edit whose claim request got no answer. The owner may still grant it.
        self.unanswered: dict[tuple[str, str, str], None] = {}

    # ---- queries ----

    def warns(self, namespace: str) -> bool:
        """Return true if the namespace is a team with `edits = "warn"`, where the claims of edits stay local."""
        return self._team.edits(namespace) == "warn"

    def is_in_team(self, namespace: str) -> bool:
        """Check whether the namespace belongs to one of this hub's teams."""
        return namespace in self._team.settings.namespaces

    def forwarded(self) -> list[Claim]:
        """List the claims that other hubs have granted to this machine, minus the paths already released here."""
        claims: dict[TaskKey, Claim | None] = {claim.key: claim for _, claim in self._leases.own(self._hub.now())}
        for record in self._current_records():
            if record.claim.key not in self._hub.state.claims:
                claims[record.claim.key] = record.remaining()
        return [claim for claim in claims.values() if claim]

    def state(self) -> State:
        """Return the hub's state with the `forwarded` claims added.

        Those claims may be out of date. So the result may be used to refuse a change, but not to permit one.
        """
        state, forwarded = self._hub.state, self.forwarded()
        cached = self._combined
        if not forwarded:
            return state
        if cached:
            cached_state, cached_forwarded, cached_result = cached
            if cached_state is state and cached_forwarded == forwarded:
                return cached_result
        combined = with_claims(state, forwarded)
        self._combined = state, forwarded, combined
        return combined

    def owned(self, agent: str) -> list[Claim]:
        """List the agent's live claims."""
        return [*self.state().owned(agent, self._hub.now())]

    def in_worktree(self, worktree: str) -> list[Claim]:
        """List the claims that were taken in a checkout.

        A claim on the whole project is returned as a claim on that checkout, with only the paths that were taken there.
        """
        found = {claim.key: claim for claim in self.state().live_in(("", worktree), self._hub.now())}
        for record in self._current_records():
            if part := _part_in(record, worktree):
                found[part.key] = part
        return [*found.values()]

    def without_worktree(self, namespace: str) -> list[Claim]:
        """List the parts of project-wide claims that belong to no checkout, as with ``claim --shared``."""
        found = []
        for claim in self._own_in(tree_key(namespace, "")):
            if part := narrowed(claim, paths_of(claim) - self._record_of(claim).with_origin()):
                found.append(part)
        return found

    def around(self, namespace: str, worktree: str) -> list[Claim]:
        """List the claims that may apply in a checkout: those taken there, and those that belong to no checkout."""
        return [*(self.in_worktree(worktree) if worktree else ()), *self.without_worktree(namespace)]

    def names(self) -> list[Claim]:
        """List this machine's claims on names instead of files, such as the locks of `synapse-git with`."""
        state, now = self.state(), self._hub.now()
        trees = [tree for tree in state.trees if tree[1] == NAMES_TREE]
        return [claim for tree in trees for claim in state.live_in(tree, now) if self._is_own(claim)]

    def project_wide(self) -> list[Claim]:
        """List this machine's claims that count in a whole namespace: shared claims, names and locks."""
        # A tree's key is `("", worktree)` for a checkout. For the other trees it begins with the namespace.
        trees = sorted(tree for tree in self.state().trees if tree[0])
        return [claim for tree in trees for claim in self._own_in(tree) if not claim.revoked]

    def of_all_machines(self, namespace: str, worktree: str = "") -> list[Claim]:
        """List the live claims that count in all checkouts of a project, whichever machine holds them.

        Pass `NAMES_TREE` as ``worktree`` for the claims on names instead of those on files.

        On a member the list may be out of date. So it may be used to refuse a change, but not to permit one.
        """
        now, tree = self._hub.now(), tree_key(namespace, worktree)
        found = {claim.key: claim for claim in self.state().live_in(tree, now)}
        ownership = self._team.resolve(namespace)
        if ownership.kind == "remote":
            for cached in self._leases.of(ownership.owner).all(now):
                if cached.claim and cached.claim.tree == tree and cached.host != self._team.id:
                    found[cached.key] = cached.claim
        return [*found.values()]

    def taken_in(self, claim: Claim) -> list[str]:
        """List the worktrees in which a team's claim was taken. There are none for ``claim --shared``."""
        return [*self._record_of(claim).origins]

    def worktrees(self) -> set[str]:
        """Return the ids of the checkouts in which anything is claimed."""
        found = {worktree for namespace, worktree in self.state().trees if not namespace}
        return found.union(*(record.origins for record in self._current_records()))

    def origins(self, claim: Claim, path: str) -> list[str]:
        """List the worktrees in which a project-wide claim has taken ``path``."""
        record, held = self._record_of(claim), covering(claim, [path])
        return [worktree for worktree in record.origins if held & record.paths_in(worktree)]

    def unconfirmed(self, owner: str) -> list[Claim]:
        """List the claims from before this hub's restart that the hub ``owner`` has not confirmed since."""
        cache, found = self._leases.of(owner), []
        for key, record in self._records.items():
            if record.granted_by == owner and not cache.knows(key) and (claim := record.remaining()):
                found.append(claim)
        return found

    def silent_owner(self, key: TaskKey) -> str:
        """Return the team's owner if it has not reported on this task since this hub started, and otherwise ''.

        Until the owner reports, the local record lacks the task's checkpoint. A task that has no record may also be
        held.
        """
        ownership = self._team.resolve(key[0])
        is_known = ownership.kind != "remote" or self._leases.of(ownership.owner).knows(key)
        return "" if is_known else ownership.owner

    def document(self, claim: Claim) -> dict[str, Any]:
        """Format a claim as JSON for a client. Add its `silent_owner`, if any, as ``unconfirmed_by``."""
        document = claim.document()
        if silent := self.silent_owner(claim.key):
            return document | {"unconfirmed_by": silent}
        return document

    def _own_in(self, tree: TreeKey) -> list[Claim]:
        """List this machine's live claims in a tree."""
        state, now, names = self.state(), self._hub.now(), self._team.names
        if tree not in state.trees:
            return []
        found = []
        # Search by agent instead of by tree, since the other machines may hold thousands of claims in this tree.
        # `names.host` returns the hub on whose machine an agent runs.
        for agent in state.by_holder:
            if names.host(agent) == names.me:
                found += [claim for claim in state.owned(agent, now) if claim.tree == tree]
        return sorted(found, key=lambda claim: claim.key)

    def _is_own(self, claim: Claim) -> bool:
        return self._team.names.host(claim.holder) == self._team.id and not claim.revoked

    def _granted(self, key: TaskKey) -> Claim | None:
        """Return this machine's live claim on a task, as the granting hub has it.

        After a restart, use what was saved until the owner has answered.
        """
        now, ownership = self._hub.now(), self._team.resolve(key[0])
        if ownership.kind != "remote":
            claim = self._hub.state.live(key, now)
            return claim if claim and self._is_own(claim) else None
        cache, record = self._leases.of(ownership.owner), self._records.get(key)
        if record and record.claim.live(now) and not cache.knows(key):
            return record.claim
        return cache.own_claim(key, now)

    def _record_of(self, claim: Claim) -> ClaimRecord:
        if record := self._records.get(claim.key):
            return record.updated(claim)
        return ClaimRecord(claim, self._team.resolve(claim.namespace).owner)

    def _current_records(self) -> Iterator[ClaimRecord]:
        for key, record in self._records.items():
            if claim := self._granted(key):
                yield record.updated(claim)

    # ---- changes ----

    def subscribe(self, on_end: Callable[[Claim], None]) -> None:
        """Register ``on_end``, to be called with each part of a team's claim that ends in a worktree."""
        self._subscribers.append(on_end)

    async def note_taken(self, key: TaskKey, worktree: str, paths: Collection[str]) -> None:
        """Remember that a team's claim has taken ``paths`` in ``worktree``, which is '' if it is not known."""
        if not worktree and key not in self._records:
            return
        if self.is_in_team(key[0]) and (claim := self._granted(key)):
            self._put(self._record_of(claim).taken(worktree, paths))
            await self._save()

    async def note_edit(self, agent: str, namespace: str, worktree: str, paths: Collection[str]) -> None:
        """Call `note_taken` for each automatic claim of ``agent`` that may cover an edit."""
        now = self._hub.now()
        held = [*self._hub.state.owned(agent, now), *(claim for _, claim in self._leases.own(now))]
        for claim in held:
            is_automatic = claim.holder == agent and claim.kind is ClaimKind.AUTOMATIC
            if is_automatic and claim.namespace == namespace and claim.worktree in ("", worktree):
                await self.note_taken(claim.key, worktree, paths)

    def note_unanswered(self, agent: str, namespace: str, paths: Collection[str]) -> None:
        """Remember that the team's owner has not answered the request to claim ``paths``."""
        for path in paths:
            self.unanswered[namespace, agent, path] = None
        trim(self.unanswered, _MAX_UNANSWERED)

    def end(self, claim: Claim, paths: Collection[str] | None = None) -> Awaitable[object]:
        """Release a claim that one of the queries above has returned, or only ``paths`` of its scope.

        The release is queued before this returns. If the owner is unreachable, `send_pending` sends it later.
        """
        scope = set(claim.scope() if paths is None else paths)
        if not self.is_in_team(claim.namespace):
            return transact(self._hub, EndFinished(task=claim.key, paths=tuple(scope)))
        # `scope` has its case and accents folded if the claim is project-wide, whereas the record has the paths as the
        # holder spelled them.
        ended = {path for path in paths_of(claim) if comparable(claim.worktree, [path])[0] in scope}
        granted = self._granted(claim.key)
        if granted is None:
            return self.confirmed()
        before = self._record_of(granted)
        after = before.ended(claim.worktree, ended)
        self._put(after)
        return self._publish(before, after)

    async def end_all(self, claims: Collection[Claim]) -> None:
        """Release these claims concurrently."""
        await asyncio.gather(*map(self.end, claims))

    async def end_holds_within(self, task: Claim) -> None:
        """After a handoff, release the automatic claims that the previous holder has within the task's paths.

        ``task`` is the claim as it was before the handoff. The team's owner cannot release those automatic claims,
        since it does not see claims that exist only on this machine.
        """
        for claim in self.owned(task.holder):
            if paths := paths_within(claim, task):
                await self.end(claim, paths)

    async def hand_over(self, claim: Claim, heir: str) -> None:
        """Give a claim to another agent of this machine."""
        if self._team.resolve(claim.namespace).kind == "local":
            command = HandOff(agent=claim.holder, namespace=claim.namespace, task_id=claim.task_id, to=heir)
            await transact(self._hub, command)
        elif granted := self._granted(claim.key):
            before = self._record_of(granted)
            self._put(replace(before, heir=heir))
            # A handoff releases no paths, so pass the same record twice.
            await self._publish(before, before)

    async def _publish(self, before: ClaimRecord, after: ClaimRecord) -> None:
        """Send the pending requests, save the records, and tell the subscribers which paths were released."""
        self.send_pending()
        await asyncio.gather(self._save(), self.confirmed())
        self._announce_ends(before, after)

    async def confirmed(self) -> None:
        """Wait briefly for the releases that are being sent, so that the next request does not overtake them."""
        if self._sending:
            tasks, deadlines = zip(*self._sending.values(), strict=True)
            await asyncio.wait(tasks, timeout=max(0.0, max(deadlines) - time.monotonic()))

    async def refresh(self) -> None:
        """Update the records, and drop the claims that were released, have expired or were taken away."""
        before, records = self._records, {}
        for key, record in before.items():
            owner = self._team.resolve(key[0]).owner
            if claim := self._granted(key):
                records[key] = replace(record.updated(claim), granted_by=owner)
            elif owner != record.granted_by and record.claim.live(self._hub.now()):
                # The team has a new owner, which may not have reported this claim yet. Keep the record.
                records[key] = record
        self._records = records
        for key, record in before.items():
            if record != records.get(key):
                self._announce_ends(record, records.get(key))
        await self._save()

    def send_pending(self) -> None:
        """Start a request for each release or handoff that is not confirmed yet."""
        for key, record in self._records.items():
            # `finished` has the released paths, and `heir` the recipient of a handoff, until the owner confirms them.
            if (record.finished or record.heir) and key not in self._sending:
                wait_s = 0.0 if self._forwarder.contact.is_away(record.granted_by) else _CONFIRM_S
                self._sending[key] = counted(asyncio.create_task(self._send(key))), time.monotonic() + wait_s

    async def _send(self, key: TaskKey) -> None:
        """Send the pending releases and handoff of one claim, until nothing is left or a request has no effect."""
        try:
            sent = None
            # More paths may be released during a request, so loop. If a request leaves the record unchanged, stop. The
            # next `send_pending` retries it.
            while (claim := self._granted(key)) and (record := self._record_of(claim)) != sent:
                self._put(record)
                if not record.finished and not record.heir:
                    break
                sent = record
                refusal = await self._request(record)
                if refusal in _PERMANENT_REFUSALS and not record.finished:
                    # The handoff cannot succeed, so give it up.
                    self._put(replace(self._record_of(claim), heir=""))
        finally:
            del self._sending[key]

    async def _request(self, record: ClaimRecord) -> str:
        """Ask the granting hub for the next pending step. Returns the reason of a refusal, or ''."""
        claim = record.claim
        ownership = self._team.resolve(claim.namespace)
        if ownership.refusal:
            return ownership.refusal.reason
        # If the owner has not reported on the task since this hub started, the task may have a checkpoint that the
        # record lacks.
        is_known = not self.silent_owner(claim.key)
        command = _next_step(record, keeps_checkpoint=claim.checkpoint is not None or not is_known)
        finished = comparable(claim.worktree, [*claim_records.decoded(record.finished)])
        if finished and ownership.kind != "remote":
            ended = await transact(self._hub, EndFinished(task=claim.key, paths=tuple(finished)))
            return getattr(ended.outcome, "reason", "")
        refusal = await self._forwarder.submit(ownership.remote_owner, command)
        return refusal.reason if refusal else ""

    def _announce_ends(self, before: ClaimRecord, after: ClaimRecord | None) -> None:
        for worktree in before.origins:
            ended = before.paths_in(worktree) - (after.paths_in(worktree) if after else set())
            if part := narrowed(before.claim, ended):
                for subscriber in self._subscribers:
                    subscriber(replace(part, worktree=worktree))

    def _put(self, record: ClaimRecord) -> None:
        self._records = self._records | {record.claim.key: record}

    async def _save(self) -> None:
        async with self._saving:
            records = self._records
            is_due = self._team.directory and self._saved != records
            if is_due and await asyncio.to_thread(claim_records.write, self._team.directory, records.values()):
                self._saved = records


def _part_in(record: ClaimRecord, worktree: str) -> Claim | None:
    """Return the part of a project-wide claim that was taken in ``worktree``, as a claim on that worktree."""
    claim = record.remaining()
    # A claim that names a worktree is not project-wide.
    if claim is None or claim.worktree:
        return None
    return narrowed(replace(claim, worktree=worktree), record.paths_in(worktree))


def _next_step(record: ClaimRecord, *, keeps_checkpoint: bool) -> TaskCommand:
    """Return the command for the next pending step of a record."""
    claim, remaining = record.claim, record.remaining()
    # The epoch identifies this grant of the task. It keeps a delayed request from releasing a newer claim.
    task: dict[str, Any] = {
        "agent": claim.holder,
        "namespace": claim.namespace,
        "task_id": claim.task_id,
        "epoch": claim.epoch,
    }
    if remaining is None:
        # A normal release by the holder drops the task's checkpoint, but a forced release keeps it. Spec: INV-CR-3
        if keeps_checkpoint:
            task |= {"force": True, "reason_text": "ended"}
        return ReleaseClaim(**task)
    # To release only some paths, claim the task again with the remaining paths.
    if record.finished:
        task["paths"] = tuple(map(from_wire, remaining.paths))
        return TakeClaim(**task)
    return HandOff(**task, to=record.heir)
