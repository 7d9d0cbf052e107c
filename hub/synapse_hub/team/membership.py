"""This hub in its teams: what ``hub.toml`` says, how to reach the other hubs, and who owns which namespace."""

from __future__ import annotations

import asyncio
import logging
import re
import sqlite3
from collections.abc import Callable, Collection, Mapping
from contextlib import nullcontext, suppress
from typing import TYPE_CHECKING, Any, Literal
from urllib.parse import quote, unquote

import msgspec

from synapse_git.agents import agent_names
from synapse_git.base import files, hub_process, texts
from synapse_git.base.constants import MAX_NAME_BYTES, RESTART_HUB
from synapse_git.repo import checkout
from synapse_hub import hub_config
from synapse_hub.core.claim import peer_of
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import NamespaceGoverned, OwnershipContested, OwnershipSettled
from synapse_hub.core.namespace_owners import Governed, Team, contested_refusal, transfer_refusal, with_ownership
from synapse_hub.core.refusals import Refusal
from synapse_hub.hub_config import Edits, HubFile, Namespace, Peer
from synapse_hub.journal.sqlite_store import StoreError
from synapse_hub.team import addresses
from synapse_hub.team.invitations import Invitations
from synapse_hub.team.joining import answers_at, with_entry
from synapse_hub.team.peer_client import PERSON_NAME, PeerClient, Unreachable
from synapse_hub.team.rollback_check import RollbackCheck
from synapse_hub.team.signatures import Signer
from synapse_hub.writer import Hub

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    from synapse_hub.team.identity import Identity
    from synapse_hub.team.standby_hubs import OwnerHubs

_STANDBY_POLL_S = 0.5
_VERSION_FORM = re.compile(r"[\w.+!-]{1,64}", re.ASCII)

log = logging.getLogger("synapse_hub")


class Ownership(msgspec.Struct, frozen=True):
    """Who grants in a namespace. ``owner``: that hub, '' for this one without a team; ``refusal``: why nobody does."""

    kind: Literal["local", "remote", "ungoverned", "contested"]
    owner: str = ""
    refusal: Refusal | None = None


def owner_of(namespace: str, file: HubFile | None, problem: str, team: Team) -> Ownership:
    """Find the hub that grants in ``namespace``. ``file``: None if there is none; ``problem``: its error, or ''.

    This hub grants only if the file says so, or if neither the file nor the journal knows any shared namespace.
    Spec: INV-MH-1, INV-MH-3, INV-MH-4, INV-CR-4
    """
    if not namespace or namespace.startswith("local:"):
        return Ownership("local")
    known = team.governed.get(namespace)
    if known is not None and known.contested_by:
        return Ownership("contested", known.owner, contested_refusal(namespace, known))
    if known is not None and known.handing_over:
        return Ownership("ungoverned", known.owner, transfer_refusal(namespace, known))
    if file is not None and (entry := file.namespaces.get(namespace)) is not None:
        return Ownership("local" if entry.owner == file.id else "remote", entry.owner)
    if not problem and not team.governed and not (file and file.namespaces):
        return Ownership("local")
    last = f"hub.toml names no owner any more. The last one was {known.owner}" if known else "hub.toml names no owner"
    if problem:
        fix = f"Then restart the hub: {RESTART_HUB}"
    elif known:
        fix = (
            "Restore hub.toml, or use `team join` or `team init` again. "
            f"To work alone: synapse-git team leave {texts.shell_operand(namespace)}"
        )
    else:
        fix = "Join its team (synapse-git team join), start one (synapse-git team init), or correct synapse.namespace"
    refusal = Refusal("UNGOVERNED", f"no hub is known to grant in {namespace}: {problem or last}", fix)
    return Ownership("ungoverned", refusal=refusal)


def _log_member_changes(before: HubFile, after: HubFile) -> None:
    """Log who has joined or left the teams that this hub owned, whether by a command or an edit of ``hub.toml``."""
    for name, old in before.namespaces.items():
        new = after.namespaces.get(name, Namespace(old.owner))
        if old.owner != before.id or new.owner != old.owner:
            continue  # another hub's team, or a transfer, which keeps the members
        for member in sorted(set(new.members) - {*old.members, after.id}):
            log.info("%s joined %s with the key %s", member, name, after.peers[member].key)
        for member in sorted(set(old.members) - set(new.members)):
            log.info("%s is no longer a member of %s", member, name)


class Membership:
    """This hub's team settings, its identity, and the clients for its peers.

    On the event loop, but for `load` and `change`, which write to the disk and wait.

    ``directory``: where ``hub.toml`` and the keys lie; '' for a hub that never has a team. ``owners``: the hubs that
    share the journal, None where it is this one's alone.
    """

    def __init__(self, hub: Hub, directory: str = "", owners: OwnerHubs | None = None) -> None:
        self._hub = hub
        self.owners = owners
        # Does the file say what `load` has not seen?
        self._unread = False
        self._directory = directory
        self._clients: dict[str, PeerClient] = {}
        self._identity: Identity | None = None
        self._keys: tuple[HubFile, dict[str, Ed25519PublicKey]] | None = None
        self.file: HubFile | None = None
        # The file as `load` last read it, before `with_later_transfers`.
        self._as_read: HubFile | None = None
        # What is wrong with the file.
        self.problem = ""
        # Why listeners that the file names are not open, by their names there.
        self.closed: Mapping[str, str] = {}
        # Those that the process before may have asked something.
        self.peers_at_start: frozenset[str] | None = None
        # The release that each peer last stated, since this process started.
        self.versions: dict[str, str] = {}
        # What each peer's person is called here, as in `laptop/ana@laptop`. Known only since this process started.
        self.persons: dict[str, str] = {}
        self.rollback = RollbackCheck(hub, lambda: bool(self.owned()))
        self.invitations = Invitations(directory, owners, hub.now)
        # Where this hub listens, if that has changed since it started.
        self.new_url = ""
        # Numeric addresses of this machine: that of the listener, and the one at which each peer last connected.
        self.bound_to = ""
        self.reached_at: dict[str, str] = {}
        # Held by whoever changes the file.
        self.lock = asyncio.Lock()

    # ---- the file ----

    def load(self) -> None:
        """Read hub.toml, record its namespaces in the journal, and write them to the file that clients read."""
        if not self._directory:
            return
        before = self.settings
        try:
            file = self._as_read = hub_config.read(self._directory)
            self.file, self.problem = file and self.with_later_transfers(file), ""
        except hub_config.HubFileBroken as error:
            log.error("%s", error)
            self.file, self.problem = None, str(error)
        if self.file:
            _log_member_changes(before, self.file)
        if self.id != before.id:
            self._clients = {}  # they sign with the name
        if self.peers_at_start is None:
            self.peers_at_start = frozenset(self.peers)
        for name, entry in self.settings.namespaces.items():
            governed = NamespaceGoverned(
                at=0.0,
                namespace=name,
                owner=entry.owner,
                mine=entry.owner == self.id,
                remotes=entry.remotes,
                exclusion=entry.exclusion,
                term=entry.term,
            )
            self._hub.transact(RecordEvent(governed))
        if self.peers:
            try:
                self.load_identity()
            except (OSError, ValueError) as error:
                log.error("no other hub can be asked: %s", error)
        self.write_projects_file()

    def with_later_transfers(self, file: HubFile) -> HubFile:
        """Return ``file`` with the owners from later transfers that the journal knows. Spec: INV-MH-1."""
        entries = dict(file.namespaces)
        for name, known in self._hub.state.team.governed.items():
            entry = entries.get(name)
            if entry is None or entry.term >= known.term or entry.owner == known.owner:
                continue
            if known.mine or known.owner in file.peers:
                entries[name] = msgspec.structs.replace(entry, owner=known.owner, term=known.term)
            else:
                del entries[name]
        return msgspec.structs.replace(file, namespaces=entries)

    def sync_with_standbys(self) -> bool:
        """Synchronise with the hubs that share the journal. Returns whether hub.toml has changed."""
        if not self.owners:
            return False
        try:
            heard, self._unread = self._unread, False
            return self.owners.sync(leads=not self._hub.behind) or heard
        except (StoreError, sqlite3.Error, OSError, hub_config.HubFileBroken, ValueError) as error:
            log.warning("nothing is heard of the hubs that share the journal: %s", error)
            return False

    async def watch_standbys(self, changed: Callable[[], None]) -> None:
        """Call ``changed`` whenever the hubs that share the journal have other addresses. Runs until cancelled."""
        told = self.urls
        while self.owners:
            await asyncio.sleep(_STANDBY_POLL_S)
            if not self._hub.behind:
                with suppress(StoreError):  # `sync_with_standbys` logs it
                    await asyncio.to_thread(self.owners.refresh)
            if told != self.urls:
                told = self.urls
                changed()

    def take_over(self) -> None:
        """Adopt the previous leader's settings after a failover.

        This runs in the writer's thread, so `load` is later.
        """
        if self.sync_with_standbys():
            self.file, self._unread = hub_config.read(self._directory), True

    def check_file(self) -> None:
        """Check that ``hub.toml`` is valid.

        Raises: HubFileBroken, if the file was broken when it was loaded, or is broken now.
        """
        if self.problem:
            raise hub_config.HubFileBroken(self.problem)
        if self._directory:
            hub_config.read(self._directory)

    def unread_change(self) -> str:
        """Say how ``hub.toml`` differs from what this hub has read; '' if it does not. Reads the disk."""
        if not self._directory:
            return ""
        try:
            if hub_config.read(self._directory) == self._as_read and not self.problem:
                return ""
        except hub_config.HubFileBroken as error:
            return "" if str(error) == self.problem else f"the hub's next start will fail to read {error}"
        return f"{self._directory}/{hub_config.NAME} has changed since the hub read it, so the change is not in effect"

    def change(self, file: HubFile) -> None:
        """Rewrite hub.toml, and load it. Raises: HubFileBroken, OSError, StoreError."""
        with self.owners.lock if self.owners else nullcontext():
            self.check_file()  # a broken file may hold teams that ``file`` lacks
            if self.owners and file.id:
                self.load_identity()  # which the others need as well
                self.owners.announce(file)
                self.owners.publish(file)
            is_edited = bool(self.unread_change())
            if is_edited:
                log.warning("hub.toml is rewritten without an edit that the hub had not read. See hub.toml.before")
            hub_config.write(self._directory, file, keeps_old=is_edited)
        self.load()

    async def store_urls(self, name: str, urls: Collection[str]) -> None:
        """Store the other ``urls`` of the peer ``name``. The address by which this hub joined it stays the first."""
        peer = self.peers.get(name)
        if peer is None or not urls or set(urls) | {peer.url} == set(peer.urls):
            return
        await self._change_peer(name, also=tuple(url for url in urls if url != peer.url))

    async def store_new_url(self, name: str, url: str) -> None:
        """Store the new address of the peer ``name``, unless the known one still works, as a tunnel's may."""
        peer = self.peers.get(name)
        if peer is None or url in peer.urls:
            return
        if not await answers_at(peer.url, peer) and await answers_at(url, peer):
            await self._change_peer(name, url=url.rstrip("/"))

    async def _change_peer(self, name: str, **fields: object) -> None:
        async with self.lock:
            if name not in self.peers:
                return
            peer = msgspec.structs.replace(self.peers[name], **fields)
            file = msgspec.structs.replace(self.settings, peers={**self.peers, name: peer})
            try:
                await asyncio.to_thread(self.change, file)
            except (hub_config.HubFileBroken, OSError, StoreError, ValueError) as error:
                log.warning("cannot write the address of %s to hub.toml: %s", name, error)

    async def store_edits(self, peer: str, namespace: str, value: str) -> None:
        """Store the setting ``edits`` that ``peer`` reports, if it owns the namespace.

        Every batch of the feed repeats the value, so a failed write is retried.
        """
        edits = hub_config.edits_from_peer(value)
        if edits == self.edits(namespace):
            return
        async with self.lock:
            entry = self.settings.namespaces.get(namespace)
            if entry is None or entry.owner != peer:
                return
            file = with_entry(self.settings, namespace, msgspec.structs.replace(entry, edits=edits))
            try:
                await asyncio.to_thread(self.change, file)
            except (hub_config.HubFileBroken, OSError, StoreError, ValueError) as error:
                log.warning("cannot write edits = %r for %s to hub.toml: %s", edits, namespace, error)

    def note_version(self, name: str, version: str) -> None:
        """Record the release that the peer ``name`` runs."""
        self.versions[name] = version if _VERSION_FORM.fullmatch(version) else ""

    def note_person(self, name: str, headers: Mapping[str, str]) -> None:
        """Record the person that the peer ``name`` has stated in the ``headers`` of a feed, if any."""
        person = unquote(headers.get(PERSON_NAME, ""))
        if person and person.isprintable() and len(person.encode()) <= MAX_NAME_BYTES:
            self.persons[name] = f"{name}/{person}"

    def person_header(self) -> dict[str, str]:
        """Make the header that tells a peer what this machine's person is called."""
        return {PERSON_NAME: quote(agent_names.person(), errors="replace")}

    def write_projects_file(self) -> None:
        """Write the file from which clients learn which remotes belong to which namespace."""
        # A standby has not replayed the journal, and a file that is broken names nothing.
        entries: dict[str, Governed | Namespace] = {**self._hub.state.team.governed, **self.settings.namespaces}
        mine = {name for name, known in self._hub.state.team.governed.items() if known.mine}.union(self.owned())
        found = [
            checkout.Project(name, "" if name in mine else entry.owner, entry.exclusion, entry.remotes)
            for name, entry in sorted(entries.items())
        ]
        try:
            if found:
                checkout.write_projects(self._directory, found)
            else:
                files.remove(hub_process.namespaces_file(self._directory))
        except OSError as error:
            log.error("clients cannot be told about namespaces: %s", error)

    @property
    def directory(self) -> str:
        """The directory of ``hub.toml`` and the keys; '' for a hub that never has a team."""
        return self._directory

    @property
    def settings(self) -> HubFile:
        """The file, or an empty one."""
        return self.file or HubFile()

    @property
    def id(self) -> str:
        """What this hub is called in its teams."""
        return self.settings.id

    @property
    def peers(self) -> Mapping[str, Peer]:
        """The other hubs in ``hub.toml``, by ID."""
        return self.settings.peers

    @property
    def urls(self) -> tuple[str, ...]:
        """The addresses of the hubs that share the journal, the leader first. Empty if it is not shared."""
        return self.owners.urls if self.owners else ()

    @property
    def names(self) -> Names:
        """The translator between agents' local names and their names in the team."""
        return Names(self.id, self.peers)

    # ---- who owns what ----

    def resolve(self, namespace: str) -> Ownership:
        """Find the hub that grants in ``namespace``. Spec: INV-MH-1."""
        found = owner_of(namespace, self.file, self.problem, self._hub.state.team)
        if found.kind == "local" and found.owner and (refusal := self.rollback.refusal(self.id)):
            return Ownership("ungoverned", found.owner, refusal)
        return found

    def known(self) -> list[str]:
        """This hub's teams, also those that only the journal remembers."""
        return sorted({*self.settings.namespaces, *self._hub.state.team.governed})

    def owned(self) -> list[str]:
        """The namespaces that this hub says it owns."""
        return [name for name, entry in self.settings.namespaces.items() if entry.owner == self.id]

    def shared_with(self, peer: str) -> list[str]:
        """List the namespaces that ``peer`` owns, or is a member of at this hub. It is trusted only about those."""
        return [
            name
            for name, entry in self.settings.namespaces.items()
            if peer == entry.owner or (peer in entry.members and entry.owner == self.id)
        ]

    def members_of(self, namespaces: Collection[str]) -> set[str]:
        """The members of these namespaces, which this hub owns."""
        return {member for name in namespaces for member in self.settings.namespaces[name].members}

    def moved_for(self, peer: str) -> list[str]:
        """The namespaces that ``peer`` was a member of here, and that this hub has transferred."""
        entries = self.settings.namespaces.items()
        return [name for name, entry in entries if peer in entry.members and entry.owner != self.id]

    def ownership_header(self) -> dict[str, str]:
        """Make the header that tells a peer which namespaces this hub owns."""
        return {"synapse-owns": ",".join(quote(name, safe="") for name in self.owned())}

    def ownership_events(self, peer: str, owns: Collection[str]) -> list[RecordEvent]:
        """Make the events that begin or end a contest when ``peer`` says what it ``owns``. Spec: INV-CR-4"""
        heard = [
            (OwnershipContested if name in owns else OwnershipSettled)(at=0.0, namespace=name, by=peer)
            for name in self.shared_with(peer)
        ]
        team = self._hub.state.team
        return [RecordEvent(one) for one in heard if with_ownership(team, one) != team]

    def exclusion(self, namespace: str) -> str:
        """Return where a team's claims exclude each other: ``repository`` or ``worktree``; '' outside a team."""
        known = self._hub.state.team.governed.get(namespace)
        return known.exclusion if known else ""

    def edits(self, namespace: str) -> Edits:
        """Return a team's setting for edits: ``warn`` or ``lock``. '' outside a team, or if it locks by default."""
        entry = self.settings.namespaces.get(namespace)
        return entry.edits if entry else ""

    def has_agent_called(self, name: str) -> bool:
        """Does an agent of this machine hold a claim under ``name``? Then a hub of that name would be taken for it."""
        for claim in self._hub.state.claims.values():
            if claim.owner.partition("/")[0] == name and not peer_of(claim.principal):
                return True
        return False

    def is_member(self, peer: str, namespace: str) -> bool:
        """May agents of ``peer`` ask for claims in ``namespace``, which this hub owns? Spec: INV-MH-3."""
        entry = self.settings.namespaces.get(namespace)
        return entry is not None and entry.owner == self.id and peer in entry.members

    # ---- keys and connections ----

    def has_lost_address(self) -> bool:
        """Was the listener for peers bound to an address that this machine no longer has? From any thread."""
        return bool(self.bound_to) and addresses.is_lost(self.bound_to)

    def load_identity(self) -> Identity:
        """Return this hub's key and certificate, read or created at first use. Raises: OSError, ValueError."""
        if self._identity is None:
            from synapse_hub.team.identity import load_identity

            self._identity = load_identity(self._directory)
        return self._identity

    def keys(self) -> dict[str, Ed25519PublicKey]:
        """The public keys of the peers."""
        if self._keys is None or self._keys[0] is not self.settings:
            from synapse_hub.team.identity import public_key

            found: dict[str, Ed25519PublicKey] = {}
            for name, peer in self.peers.items():
                try:
                    found[name] = public_key(peer.key)
                except ValueError as error:
                    log.error("hub.toml holds no valid key of %s, so its requests are refused: %s", name, error)
            self._keys = (self.settings, found)
        return self._keys[1]

    def client(self, peer: str) -> PeerClient:
        """Return the client for ``peer``. Raises: Unreachable, if it is no peer or a key is invalid."""
        entry = self.peers.get(peer)
        if entry is None or self._identity is None:
            raise Unreachable(f"{peer} is no peer of this hub" if entry is None else "this hub's key cannot be read")
        found = self._clients.get(peer)
        if found is None or found.peer != entry:
            signer = Signer(self.id, self._identity.key)
            found = self._clients[peer] = PeerClient(signer, peer, entry, self.rollback)
        return found


# ---- what agents are called ----

PERSON = "@person"
"""In ``HUB/@person``, the user of that machine. Only their own hub knows what they are called."""


class Names(msgspec.Struct, frozen=True):
    """Translates agents' names between hubs: ``NAME`` on their own machine, and ``HUB/NAME`` elsewhere.

    At the owner of a namespace a name belongs to the hub it came through, so one name on two machines is two agents.
    ``me``: what this hub is called in its team; ``peers``: the others.
    """

    me: str
    peers: Collection[str] = ()

    def local_name(self, name: str, peer: str = "") -> str:
        """Translate a name that a caller gave to the name here. ``peer``: the calling hub, '' for a local client.

        A name without a hub means an agent on the caller's machine.
        """
        hub, _, plain = name.partition("/")
        if hub and plain and hub == self.me:
            return plain
        return f"{peer}/{name}" if peer and not (plain and hub in self.peers) else name

    def name_at(self, peer: str, name: str) -> str:
        """Translate the local ``name`` of an agent to its name at ``peer``."""
        hub, _, plain = name.partition("/")
        if plain and hub == peer:
            return plain
        return name if plain and hub in self.peers else f"{self.me}/{name}"

    def host(self, name: str) -> str:
        """The hub whose agent is called ``name`` here."""
        hub, _, plain = name.partition("/")
        return hub if plain and hub in self.peers else self.me

    def is_taken(self, name: str) -> bool:
        """Would an agent of this hub with that name be taken for one of another hub?"""
        hub, _, plain = name.partition("/")
        return hub in self.peers or (hub == self.me and plain != "")


def convert_owners(document: dict[str, Any], convert: Callable[[str], str]) -> dict[str, Any]:
    """Translate the name of each ``owner`` in an answer with ``convert``."""
    found = dict(document)
    if isinstance(owner := found.get("owner"), str):
        found["owner"] = convert(owner)
    if isinstance(claim := found.get("claim"), dict):
        found["claim"] = convert_owners(claim, convert)
    for member in ("claims", "conflicts", "besides", "givers"):
        if isinstance(listed := found.get(member), list):
            found[member] = [convert_owners(one, convert) for one in listed]
    return found
