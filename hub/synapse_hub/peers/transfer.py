"""Transfer the ownership of a namespace to another hub of its team. Spec: INV-MH-1

A namespace is a team's project, and its owner is the hub that grants its claims. Each transfer raises the namespace's
"term", a number that shows which owner is the latest. The code calls the old owner the "giver", and the next owner the
"heir". A transfer has four steps:

1. The old owner asks the next owner whether it could take over. Nothing changes yet.
2. The old owner writes the next owner into hub.toml with a higher term, and so stops granting claims. The existing
   claims stay frozen in its journal.
3. The next owner fetches the claims, and becomes the owner in a single commit to its journal.
4. The old owner drops the claims. From then on, it points members to the new owner when they ask.

Step 2 is never undone, and steps 3 and 4 can be repeated. So after a failure, at most one hub grants claims.
Start reading at `Transfers.give`. The code after "Spec:" names an invariant in docs/internals/invariants.md.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Protocol
from urllib.parse import urlencode

import msgspec
from msgspec.structs import replace

from synapse_git.base import texts
from synapse_git.base.constants import OWNER_DEADLINE_SECONDS
from synapse_hub.async_writer import transact
from synapse_hub.core.claim import peer_of
from synapse_hub.core.commands import Body, Command, RecordEvent
from synapse_hub.core.events import NamespaceCeded
from synapse_hub.core.handover import Holdings, InheritNamespace, decide_inherit, holdings_of
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.hub_config import HubFile, Namespace, Peer, edits_from_peer
from synapse_hub.peers import joining
from synapse_hub.peers.feed import Feed
from synapse_hub.peers.lease_cache import LeaseCache
from synapse_hub.peers.membership import Membership, Names, convert_owners
from synapse_hub.peers.peer_client import JSON, Unreachable
from synapse_hub.writer import Hub

# How long the next owner may take to fetch the claims.
_FETCH_S = 20.0
# How long a request waits for a transfer to finish. It must be answered within OWNER_DEADLINE_SECONDS.
_PAUSE_S = 1.0
_POLL_S = 0.02

log = logging.getLogger("synapse_hub")


class TeamTransferBody(Body, frozen=True, kw_only=True):
    """The body of ``POST /v2/team/transfer``.

    With ``from_dead``, the owner is gone, and the hub ``to`` takes over without it. `service.team.takeover` does that.
    """

    namespace: str
    to: str
    from_dead: bool = False


class TeamInheritBody(Body, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A request to take over a namespace.

    Despite its name, ``part`` is only a flag. If it is 0, the request only asks whether the hub could take over.
    """

    namespace: str
    term: int
    part: int = 1


class Handover(msgspec.Struct, frozen=True):
    """The state that the next owner fetches from the old owner.

    Attributes:
        holdings: the namespace's claims and related state, with agents under the names that the next owner uses.
        members: the team's other hubs, without the old and the next owner.
        edits: the team's setting for edits.
    """

    holdings: Holdings
    members: dict[str, dict[str, Any]]
    edits: str | None = None


class Successor(msgspec.Struct, frozen=True):
    """The new owner of a transferred namespace. ``peer`` has the fields of that hub's `Peer`."""

    hub: str
    term: int
    peer: dict[str, Any]


class Peers(Protocol):
    """What a transfer needs of the hub's connections to its peers."""

    async def change_team(self, file: HubFile) -> None:
        """Write hub.toml, and follow the feeds of the peers in it. The caller holds the team's lock.

        Raises: Rejected.
        """

    def has_tried(self, peer: str) -> bool:
        """Return true if the feed (the stream of updates) from ``peer`` has answered or failed yet."""


class Transfers:
    """Runs this hub's side of a namespace's transfer.

    Use it only on the event loop. Its methods may raise `Rejected`, unless they say otherwise.
    """

    def __init__(self, hub: Hub, team: Membership, leases: LeaseCache, feed: Feed, peers: Peers) -> None:
        self._hub = hub
        self._team = team
        self._leases = leases
        self._feed = feed
        self._peers = peers
        self._giving = asyncio.Lock()
        self._following = asyncio.Lock()
        # By namespace, how many requests to inherit it are being served.
        self._arriving = Counter[str]()
        self._background: dict[tuple[str, str], asyncio.Task[None]] = {}

    # ---- the old owner ----

    async def give(self, namespace: str, heir: str) -> int:
        """Make ``heir`` the owner, or finish an interrupted transfer. Return the number of live claims that moved."""
        async with self._giving:
            entry = self.entry(namespace)
            if entry.owner == self._team.id:
                self._check_giving(namespace, entry, heir)
                # Step 1: part 0 only asks whether the heir could take over the team with its current settings.
                await self._ask_to_inherit(heir, TeamInheritBody(namespace=namespace, term=entry.term + 1, part=0))
                await self._freeze(namespace, heir)
            elif entry.owner != heir:
                raise Rejected(
                    "UNGOVERNED", f"{namespace} is owned by {entry.owner}, not by this hub", "Type it on its owner"
                )
            return await self._deliver(namespace, heir)

    def entry(self, namespace: str) -> Namespace:
        """Return the namespace's entry in hub.toml."""
        entry = self._team.settings.namespaces.get(namespace)
        if entry is None:
            detail = self._team.problem or f"this hub has no part in {namespace}"
            raise Rejected("UNGOVERNED", detail, "See: synapse-git team status")
        return entry

    def _check_giving(self, namespace: str, entry: Namespace, heir: str) -> None:
        if refusal := self._team.resolve(namespace).refusal:
            raise Rejected.of(refusal)
        if heir == self._team.id:
            raise Rejected("INVALID_REQUEST", f"{heir} is this hub, which owns {namespace}", "Name the next owner")
        if heir not in entry.members or not self._team.peers[heir].url:
            raise Rejected(
                "INVALID_REQUEST",
                f"{heir} is not a member of {namespace} that listens for other hubs",
                "Have it join, and listen: synapse-git team join URL --listen HOST:PORT",
            )

    async def _freeze(self, namespace: str, heir: str) -> None:
        """Write ``heir`` into hub.toml as the owner, so that this hub stops granting claims (step 2)."""
        async with self._team.lock:
            entry = self.entry(namespace)
            self._check_giving(namespace, entry, heir)  # the team may have changed during the first request
            given = replace(entry, owner=heir, term=entry.term + 1)
            await self._peers.change_team(joining.with_entry(self._team.settings, namespace, given))

    async def _deliver(self, namespace: str, heir: str) -> int:
        """Make ``heir`` fetch the frozen claims, and then drop them (steps 3 and 4). Return how many were live."""
        # `governed` is the journal's record of each namespace's owner. If it still names this hub (`mine`), then step 2
        # has written hub.toml, but failed to write the journal. Loading hub.toml again retries that write.
        if self._hub.state.team.governed[namespace].mine:
            async with self._team.lock:
                await asyncio.to_thread(self._team.load)
        governed = self._hub.state.team.governed[namespace]
        if governed.mine:
            raise Rejected.of(self._hub.unavailable)
        if not governed.handing_over:
            return 0
        now = self._hub.now()
        moved = sum(claim.namespace == namespace and claim.live(now) for claim in self._hub.state.claims.values())
        try:
            await self._ask_to_inherit(heir, TeamInheritBody(namespace=namespace, term=governed.term))
        except Rejected as error:
            raise Rejected(
                "OWNER_UNREACHABLE",
                f"{namespace} is being transferred to {heir}, and no claims are granted meanwhile: "
                f"{error.refusal.detail}",
                f"It continues when {heir} answers. To retry now: synapse-git team transfer "
                f"{texts.shell_operand(namespace)} {heir}",
            ) from None
        await self._commit(RecordEvent(NamespaceCeded(at=0.0, namespace=namespace, owner=heir, term=governed.term)))
        self._feed.wake()
        return moved

    async def _ask_to_inherit(self, heir: str, body: TeamInheritBody) -> dict[str, Any]:
        return await self._ask(
            heir, "POST", "/v2/team/inherit", msgspec.json.encode(body), _FETCH_S + OWNER_DEADLINE_SECONDS
        )

    def handover(self, namespace: str, heir: str, *, preview: bool) -> Handover:
        """Collect the state that ``heir`` fetches. Until the namespace is frozen, only a ``preview`` is allowed."""
        entry, state = self.entry(namespace), self._hub.state
        governed = state.team.governed.get(namespace)
        frozen = governed is not None and governed.handing_over and governed.owner == heir
        if not (frozen or (preview and self._team.is_member(heir, namespace))):
            raise Rejected("NOT_AUTHORISED", f"{self._team.id} is not handing {namespace} over to {heir}")
        holdings = _renamed(holdings_of(state, namespace, self._hub.now()), self._team.names, heir)
        members = {name: msgspec.structs.asdict(self._team.peers[name]) for name in entry.members if name != heir}
        return Handover(holdings, members, entry.edits)

    def successor(self, namespace: str, member: str) -> Successor:
        """Return the namespace's new owner, for a ``member`` that still sends its requests to this hub."""
        # `moved_for` lists the namespaces that this hub has transferred while `member` was in their team.
        if namespace not in self._team.moved_for(member):
            raise Rejected("NOT_AUTHORISED", f"{self._team.id} has not transferred {namespace}")
        if refusal := self._team.resolve(namespace).refusal:
            raise Rejected.of(refusal)
        entry = self.entry(namespace)
        return Successor(entry.owner, entry.term, msgspec.structs.asdict(self._team.peers[entry.owner]))

    async def forget_member(self, namespace: str, member: str, term: int) -> None:
        """Forget a ``member`` that has switched to the owner of ``term``, unless the namespace has moved again."""
        async with self._team.lock:
            if namespace in self._team.moved_for(member) and self.entry(namespace).term == term:
                await self._peers.change_team(joining.without(self._team.settings, namespace, member))

    async def uninformed(self, namespace: str, connected: set[str]) -> list[str]:
        """Return the former members that do not know the new owner, after briefly waiting for ``connected`` ones."""

        def members() -> list[str]:
            entry = self.entry(namespace)
            return [name for name in entry.members if entry.owner not in (name, self._team.id)]

        await _wait_until(lambda: connected.isdisjoint(members()), 3 * _PAUSE_S)
        await self._wait_for_first_update(self.entry(namespace).owner)
        return members()

    async def pause(self, namespace: str) -> None:
        """Delay a request briefly while the namespace is being transferred, so that it reaches the next owner."""

        def is_transfer_over() -> bool:
            return not (self._is_frozen(namespace) or self._arriving[namespace])

        if not is_transfer_over():
            await _wait_until(is_transfer_over, _PAUSE_S)

    def _is_frozen(self, namespace: str) -> bool:
        known = self._hub.state.team.governed.get(namespace)
        return known is not None and known.handing_over

    # ---- the next owner ----

    async def inherit(self, giver: str, body: TeamInheritBody) -> bool:
        """Fetch the namespace from ``giver``, and become its owner.

        If the request only asks whether this hub could take over, check that and return false.
        """
        self.entry(body.namespace)
        self._arriving[body.namespace] += 1
        try:
            return await self._inherit(giver, body)
        finally:
            self._arriving[body.namespace] -= 1

    async def _inherit(self, giver: str, body: TeamInheritBody) -> bool:
        namespace, preview = body.namespace, not body.part
        if preview or self._term(namespace) < body.term:
            query = urlencode({"namespace": namespace, "preview": "1" if preview else ""})
            handover = _read(await self._ask(giver, "GET", f"/v2/team/handover?{query}", b"", _FETCH_S), Handover)
            members = {name: _read_peer(fields) for name, fields in handover.members.items()}
            command = InheritNamespace(
                namespace=namespace, owner=self._team.id, giver=giver, term=body.term, holdings=handover.holdings
            )
            if preview:
                self._check_inheriting(command, members)
                return False
            await self.accept(command, members, handover.edits)
        else:
            async with self._team.lock:  # a crash may have left hub.toml behind the journal
                await self._write_owner()
        return True

    def _term(self, namespace: str) -> int:
        """Return the namespace's term from the journal, since only the journal shows whether the claims arrived."""
        known = self._hub.state.team.governed.get(namespace)
        return known.term if known else 0

    def _check_inheriting(self, command: InheritNamespace, members: dict[str, Peer]) -> None:
        me, entry = self._team.id, self.entry(command.namespace)
        if entry.term >= command.term:
            raise Rejected("CONTESTED", f"{me} knows a later owner of {command.namespace}: {entry.owner}")
        self._with_members(command, members)
        if isinstance(outcome := decide_inherit(self._hub.state, command, self._hub.now()), Refusal):
            raise Rejected.of(outcome)

    async def accept(self, command: InheritNamespace, members: dict[str, Peer], edits: str | None = None) -> None:
        """Become the owner of the namespace.

        The commit to the journal is the decisive step. The members are written to hub.toml before the commit, and the
        new owner after it.

        ``edits`` is the old owner's setting for edits. It is passed here because the old owner's feed may not have
        delivered it yet.
        """
        async with self._team.lock:
            if self._term(command.namespace) < command.term:
                self._check_inheriting(command, members)
                file = self._with_members(command, members)
                if edits is not None:
                    entry = replace(file.namespaces[command.namespace], edits=edits_from_peer(edits))
                    file = joining.with_entry(file, command.namespace, entry)
                await self._peers.change_team(file)
                await self._commit(command)
            self._leases.of(command.giver).forget(command.namespace)
            await self._write_owner()

    async def _write_owner(self) -> None:
        """Update hub.toml with the owners from any transfers that only the journal knows so far."""
        await self._peers.change_team(self._team.with_later_transfers(self._team.settings))

    def _with_members(self, command: InheritNamespace, members: dict[str, Peer]) -> HubFile:
        """Return this hub's settings with the old owner and ``members`` as the members of the namespace."""
        file = self._team.settings
        if file.listen is None or self._team.closed.get("listen"):
            raise Rejected(
                "INVALID_REQUEST",
                f"{file.id} does not listen for other hubs",
                "Join again so that it does: synapse-git team join URL --listen HOST:PORT",
            )
        for name, peer in members.items():
            file = _with_peer(file, name, peer)
        entry = replace(self.entry(command.namespace), members=(command.giver, *members))
        return joining.with_entry(file, command.namespace, entry)

    # ---- the other members ----

    async def find_owner(self, namespace: str, old_owner: str) -> str:
        """Ask ``old_owner`` whether it has transferred the namespace, and switch to the new owner if so.

        Return the owner that is known afterwards. This never raises.
        """
        async with self._following:
            try:
                if self.entry(namespace).owner == old_owner:
                    await self._switch_to_successor(namespace, old_owner)
            except Rejected as error:
                if error.refusal.reason not in ("NOT_AUTHORISED", "OWNER_UNREACHABLE"):  # not moved, or not yet
                    log.warning("%s cannot be followed from %s: %s", namespace, old_owner, error.refusal.detail)
        return self._team.resolve(namespace).owner

    async def _switch_to_successor(self, namespace: str, old_owner: str) -> None:
        target = f"/v2/team/successor?{urlencode({'namespace': namespace})}"
        successor = _read(await self._ask(old_owner, "GET", target, b"", OWNER_DEADLINE_SECONDS), Successor)
        async with self._team.lock:
            entry = self.entry(namespace)
            if entry.owner != old_owner or successor.term <= entry.term or successor.hub == self._team.id:
                return
            client = self._team.client(old_owner)
            file = _with_peer(self._team.settings, successor.hub, _read_peer(successor.peer))
            # If this hub once owned the namespace, it still lists the members that it must point to the new owner.
            former_members = tuple(name for name in entry.members if name != old_owner)
            entry = replace(entry, owner=successor.hub, term=successor.term, members=former_members)
            file = joining.with_entry(file, namespace, entry)
            await self._peers.change_team(joining.without_unused_peers(file))
            self._leases.of(old_owner).forget(namespace)
        log.info("%s has moved from %s to %s", namespace, old_owner, successor.hub)
        await self._wait_for_first_update(successor.hub)
        body = joining.TeamRemoveBody(namespace=namespace, hub=self._team.id, followed_term=successor.term)
        with suppress(Unreachable):  # the old owner then keeps listing this hub, which does no harm
            await client.ask("POST", "/v2/team/remove", JSON, msgspec.json.encode(body), deadline_s=_PAUSE_S)

    async def _wait_for_first_update(self, owner: str) -> None:
        """Wait briefly for the first update from ``owner``, which fills the lease cache with its claims."""
        await _wait_until(partial(self._peers.has_tried, owner), _PAUSE_S)

    # ---- resuming in the background ----

    def resume(self, peer: str, moved: tuple[str, ...]) -> None:
        """Resume unfinished transfers when a batch of updates arrives from ``peer``.

        ``moved`` lists the namespaces that ``peer`` has transferred to another hub.
        """
        for namespace, entry in self._team.settings.namespaces.items():
            if entry.owner != peer:
                continue
            if self._is_frozen(namespace) and not self._giving.locked():
                self._start(namespace, "give", partial(self.give, namespace, peer))
            elif namespace in moved:
                self._start(namespace, "follow", partial(self.find_owner, namespace, peer))

    def _start(self, namespace: str, step: str, work: Callable[[], Coroutine[Any, Any, object]]) -> None:
        """Run ``work`` in a new task, unless this step is already running for the namespace.

        The task that reads the feed cannot do the work, because a change of hub.toml cancels that task.
        """

        async def run() -> None:
            try:
                await work()
            except Rejected as error:
                log.warning("%s", error.refusal.detail)

        running = self._background.get((namespace, step))
        if running is None or running.done():
            self._background[namespace, step] = asyncio.create_task(run())

    # ---- shared helpers ----

    async def _commit(self, command: Command) -> None:
        if isinstance(outcome := (await transact(self._hub, command)).outcome, Refusal):
            raise Rejected.of(outcome)

    async def _ask(self, peer: str, method: str, target: str, body: bytes, deadline_s: float) -> dict[str, Any]:
        try:
            reply = await self._team.client(peer).ask(method, target, JSON, body, deadline_s=deadline_s)
        except Unreachable as error:
            raise Rejected.of(error.refusal(peer, is_repeatable=True)) from None
        if reply.reason:
            raise Rejected(reply.reason, str(reply.document.get("detail")), str(reply.document.get("fix", "")))
        return reply.document


async def _wait_until(condition: Callable[[], bool], timeout_s: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while not condition():
                await asyncio.sleep(_POLL_S)


def _read[T](document: dict[str, Any], kind: type[T]) -> T:
    try:
        return msgspec.convert(document, kind)
    except msgspec.ValidationError as error:
        raise Rejected("INVALID_REQUEST", f"the other hub's answer cannot be read: {error}") from None


def _read_peer(fields: dict[str, Any]) -> Peer:
    """Convert ``fields`` to a `Peer`, ignoring fields that this version does not know."""
    return _read({name: value for name, value in fields.items() if name in Peer.__struct_fields__}, Peer)


def _with_peer(file: HubFile, name: str, peer: Peer) -> HubFile:
    """Return ``file`` with ``peer`` added, unless that hub is already known with an address."""
    known = file.peers.get(name)
    if known is not None and known.key != peer.key:
        raise Rejected(
            "INVALID_REQUEST",
            f"{file.id} knows another hub that is called {name}",
            "Have one of the two leave, and join under another name: --name NAME",
        )
    return file if known is not None and known.url else replace(file, peers={**file.peers, name: peer})


def _renamed(holdings: Holdings, names: Names, heir: str) -> Holdings:
    """Return ``holdings`` with its agents and principals (users) under the names that ``heir`` uses for them."""
    agent = partial(names.name_at, heir)

    def principal(name: str) -> str:
        return name.removeprefix(f"{heir}/") if peer_of(name) else f"{names.me}/{name}"

    def sender(name: str) -> str:
        """Translate the sender of a remembered answer, which has the form ``PRINCIPAL/AGENT``."""
        # A local principal is `uid:N`. A remote principal has two parts, of which the first is a hub's name. No hub's
        # name contains a colon.
        principal_parts = 1 if ":" in name.partition("/")[0] else 2
        parts = name.split("/", principal_parts)
        return f"{principal('/'.join(parts[:principal_parts]))}/{agent(parts[-1])}"

    claims = (replace(one.renamed(agent), principal=principal(one.principal)) for one in holdings.claims)
    # The hub remembers its answers, so that a request that is retried with the same idempotency key gets the same
    # answer. Each one is stored under the request's sender.
    answers = (
        replace(one, sender=sender(one.sender), answer=convert_owners(one.answer, agent)) for one in holdings.answers
    )
    return replace(holdings, claims=tuple(claims), answers=tuple(answers))
