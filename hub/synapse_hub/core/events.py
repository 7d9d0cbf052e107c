"""The events that the journal stores. Each says what happened, and when.

Every later release must read these kinds and fields, so a new field needs a default.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar, get_args

import msgspec
from msgspec.structs import asdict

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.repo_paths import WirePath
from synapse_hub.core.claim import Claim, TaskKey

E = TypeVar("E", bound="Event")
S = TypeVar("S", bound=msgspec.Struct)


class Event(msgspec.Struct, frozen=True, kw_only=True, gc=False, tag_field="kind"):
    """The base of all events. ``at``: when it was decided, by the lease clock."""

    at: float


def kind_of(event: Event | type[Event]) -> str:
    """Return the tag under which the journal stores this kind of event."""
    return str(event.__struct_config__.tag)


def made_from(source: msgspec.Struct, kind: type[S], **fields: Any) -> S:
    """Build a ``kind`` from the fields of ``source`` that have the same names, and from ``fields``."""
    said = {name: value for name, value in asdict(source).items() if name in kind.__struct_fields__}
    return kind(**said | fields)


def event_from(kind: type[E], command: msgspec.Struct, at: float, **fields: Any) -> E:
    """Build an event from the command's fields of the same names, and from ``fields``."""
    return made_from(command, kind, at=at, **fields)


class Holder(msgspec.Struct, frozen=True, gc=False):
    """A claim that blocked a change, as `AuditEvent` names it."""

    namespace: str
    task_id: str
    owner: str

    @property
    def kind(self) -> ClaimKind:
        """The kind of claim, such as typed or automatic."""
        return ClaimKind.of(self.task_id)

    @property
    def key(self) -> TaskKey:
        """The namespace and ID of the held task."""
        return (self.namespace, self.task_id)


class TaskEvent(Event, frozen=True):
    """The base of events about a task that is or was held."""

    namespace: str
    task_id: str

    @property
    def key(self) -> TaskKey:
        """The namespace and ID of the event's task."""
        return (self.namespace, self.task_id)


class AuditEvent(Event, frozen=True):
    """The base of audit events, which change no lease. Spec: INV-RR-3.

    ``paths``: the first paths that ``agent`` changed or tried to change. ``holders``: the claims on them.
    """

    agent: str
    namespace: str
    worktree: str
    paths: tuple[WirePath, ...]
    holders: tuple[Holder, ...]


class ClaimGranted(Event, frozen=True, tag="claim_granted"):
    """A new claim, a renewal or a takeover after expiry, as ``cause`` says. Spec: INV-EF-1."""

    claim: Claim
    cause: str


class LeaseExtended(TaskEvent, frozen=True, tag="lease_extended"):
    """A lease has a new expiry. Its epoch and version stay."""

    lease_expires_at: float


class ClaimReleased(TaskEvent, frozen=True, tag="claim_released"):
    """A claim was released, or taken away (``forced``) by ``by`` for the reason in ``reason_text``."""

    owner: str
    by: str
    forced: bool = False
    reason_text: str = ""


class TaskUpdated(TaskEvent, frozen=True, tag="task_updated"):
    """A task's status or note has changed. Spec: INV-EF-3."""

    version: int
    status: str
    note: str


class TaskHandedOff(Event, frozen=True, tag="task_handed_off"):
    """A task has passed to another agent. ``claim`` is the recipient's, with a new epoch. Spec: INV-CR-2."""

    giver: str
    claim: Claim


class CheckpointSaved(TaskEvent, frozen=True, tag="checkpoint_saved"):
    """A holder has saved data for the task's next holder. Spec: INV-CR-3."""

    data: Any


class LeaseExpired(TaskEvent, frozen=True, tag="lease_expired"):
    """A claim has ended because its lease ran out. Spec: INV-LL-2."""

    owner: str
    epoch: int


class ClaimDenied(AuditEvent, frozen=True, tag="claim_denial"):
    """A claim was refused. ``waits``: its agent has asked to wait for the holders."""

    task_id: str
    reason: str
    waits: bool = False


def extensions(claims: Iterable[Claim], at: float) -> list[LeaseExtended]:
    """Make the events that extend those of ``claims`` that are due for it."""
    moved = (claim for claim in claims if claim.wants_extension(at))
    return [event_from(LeaseExtended, claim, at, lease_expires_at=at + claim.ttl_s) for claim in moved]


def released(claim: Claim, now: float) -> ClaimReleased:
    """End a claim that goes on elsewhere, with its checkpoint."""
    return event_from(ClaimReleased, claim, now, by=claim.owner)


def ended(claim: Claim, now: float) -> ClaimReleased:
    """End a claim that its holder has not released. A forced release keeps the checkpoint. Spec: INV-CR-3."""
    return event_from(ClaimReleased, claim, now, by=claim.owner, forced=claim.checkpoint is not None)


class GuardDenied(AuditEvent, frozen=True, tag="guard_denial"):
    """A change was refused. ``moved``: nothing was refused, the files had changed already.

    ``reason_text``: what its author was told, if no claim was in the way.
    ``warned``: it was a push that went on after a warning.
    """

    action: str
    paths_total: int
    moved: bool = False
    reason_text: str = ""
    warned: bool = False


class GuardOverridden(AuditEvent, frozen=True, tag="guard_override"):
    """A change was let through against the guard, for the reason its author gave; ``spooled_at`` when no hub was there.

    ``paths`` are the first of the ``paths_total`` that the ``holders`` hold, of ``changed_total``; where none does, of
    all. Whether the change was then made is Git's to know.
    ``call_s``: an approval is recorded when its call ends, so many seconds after that began.
    """

    action: str
    paths_total: int
    reason_text: str
    spooled_at: float | None = None
    changed_total: int = 0
    call_s: float = 0.0


class ForeignEditSeen(AuditEvent, frozen=True, tag="foreign_edit"):
    """An edit of what another agent has claimed, which nothing stopped; ``agent`` '' is whoever it was.

    ``may_be_own``: the holder has no hooks that announce its edits, so this one raises no alarm.
    """

    paths_total: int
    may_be_own: bool = False


class WorkLost(AuditEvent, frozen=True, tag="work_lost"):
    """An agent has discarded uncommitted work of ``owners``, which survives nowhere else.

    An empty name is the person's.
    ``reason_text``: by which command; ``fix``: how it comes back, '' if the hub has put it back; ``entry``: its number
    in the edit history. ``approved``: the person had approved it.
    """

    paths_total: int
    owners: tuple[str, ...]
    reason_text: str
    fix: str
    entry: int
    approved: bool = False


class WorktreeRegistered(Event, frozen=True, tag="worktree_registered"):
    """A client has registered a checkout. This is for display, and no grant depends on it.

    ``gone``: it leaves the register. This is a field, since a standby on an earlier release cannot read a new event.
    """

    worktree: str
    root: WirePath
    repository: str
    namespace: str
    branch: str
    agent: str
    layers: tuple[str, ...]
    gone: bool = False


class NameBound(Event, frozen=True, tag="name_bound"):
    """A session took the name, or came back to it; ``secret_sha256``: the digest of its secret, in hexadecimal."""

    agent: str
    principal: str
    secret_sha256: str


class NameDisconnected(Event, frozen=True, tag="name_disconnected"):
    """The name's session has disconnected. It may come back until the name's lease has run out."""

    agent: str


class NameReleased(Event, frozen=True, tag="name_released"):
    """A session has released its name, which is free at once. A key that is pinned to it stays pinned."""

    agent: str


class NameReclaimed(Event, frozen=True, tag="name_reclaimed"):
    """The name's own user took it back: no session owns it any more, and no key is pinned to it."""

    agent: str
    principal: str


class KeyPinned(Event, frozen=True, tag="key_pinned"):
    """An Ed25519 key (base64 of its 32 bytes) was pinned to a name. Only its owner may bind the name."""

    agent: str
    principal: str
    key: str


NameEvent = NameBound | NameDisconnected | NameReleased | NameReclaimed | KeyPinned


class MessageSent(Event, frozen=True, tag="message_sent"):
    """A message was sent; to everyone if ``to`` is None. Spec: INV-DG-1, INV-DG-3, INV-CK-1.

    Its number is that of the event. ``delivered``: the recipient had a session open, but may not have read it.
    ``client_timestamp`` is unchecked, and orders nothing. ``about``: a hub's notice is not repeated for a while under
    this key. ``origin``, ``number``: the hub that relayed it and its number there, to recognise duplicates.
    """

    sender: str
    to: str | None
    body: str
    client_msg_id: str | None = None
    client_timestamp: float | None = None
    delivered: bool = False
    about: str = ""
    origin: str = ""
    number: int = 0


class MessageAcknowledged(Event, frozen=True, tag="message_acknowledged"):
    """An agent has read its messages up to the event ``seq``, its watermark. Spec: INV-DG-3."""

    agent: str
    seq: int


class NoteAdded(Event, frozen=True, tag="note_added"):
    """A note on progress, for the board; ``task_id`` '' is about none."""

    agent: str
    namespace: str
    task_id: str
    text: str


class ResourceOffered(Event, frozen=True, tag="resource_offered"):
    """An agent offers a resource to others until ``expires_at``, by the lease clock."""

    agent: str
    namespace: str
    name: str
    note: str
    expires_at: float


class ResourceWithdrawn(Event, frozen=True, tag="resource_withdrawn"):
    """An agent has withdrawn its offer of a resource."""

    agent: str
    namespace: str
    name: str


class CommandAnswered(Event, frozen=True, tag="command_answered"):
    """The first answer to a keyed command, kept so that a retry gets it again. Spec: INV-CR-1."""

    sender: str
    verb: str
    key: str
    digest: str
    answer: dict[str, Any]


class IncarnationStarted(Event, frozen=True, tag="incarnation_started"):
    """The journal was imported or repaired. Epochs continue above ``epoch``, and this row is ``first_seq``."""

    incarnation: int
    epoch: int
    first_seq: int
    source: str


class NamespaceGoverned(Event, frozen=True, tag="namespace_governed"):
    """A namespace has an owner, which is this hub if ``mine``. That holds until it is freed. Spec: INV-MH-1."""

    namespace: str
    owner: str
    mine: bool
    remotes: tuple[str, ...]
    exclusion: str
    # How often it has changed owners; None in events of a release that did not count.
    term: int | None = None


class NamespaceFreed(Event, frozen=True, tag="namespace_freed"):
    """This hub no longer records an owner for the namespace."""

    namespace: str


class OwnershipContested(Event, frozen=True, tag="ownership_contested"):
    """The hub ``by`` claims to own a namespace for which this hub knows another owner. Spec: INV-CR-4."""

    namespace: str
    by: str


class OwnershipSettled(Event, frozen=True, tag="ownership_settled"):
    """The hub ``by`` has said that it does not own the namespace after all."""

    namespace: str
    by: str


class ReportOwed(Event, frozen=True, tag="report_owed"):
    """A report is queued for a namespace's owner, about a change that went in against its claims.

    ``route``: ``/v2/overrides`` or ``/v2/foreign_edits``. ``body``: what is sent there once the owner is reachable.
    """

    namespace: str
    route: str
    body: dict[str, Any]


class ReportSettled(Event, frozen=True, tag="report_settled"):
    """A queued report no longer has to be sent to its namespace's owner."""

    number: int


class ClaimRevoked(TaskEvent, frozen=True, tag="claim_revoked"):
    """A claim of a peer's agent was taken away. Others get it once the peer knows, or at ``lease_expires_at``."""

    owner: str
    epoch: int
    by: str
    reason_text: str
    lease_expires_at: float


class Retired(Event, frozen=True, tag=False):
    """An event of an earlier release, which no longer changes the state."""


class NamespaceCeded(Event, frozen=True, tag="namespace_ceded"):
    """This hub gave the namespace to ``owner``, with all that was held in it."""

    namespace: str
    owner: str
    term: int = 0


class NamespaceInherited(Event, frozen=True, tag="namespace_inherited"):
    """This hub, ``owner``, has received the namespace from one that had issued epochs up to ``epoch``."""

    namespace: str
    owner: str
    epoch: int
    term: int = 0


class CheckpointInherited(TaskEvent, frozen=True, tag="checkpoint_inherited"):
    """The checkpoint that an ended claim left at the previous owner. Spec: INV-CR-3."""

    data: Any


OwnershipEvent = (
    NamespaceGoverned | NamespaceCeded | NamespaceInherited | NamespaceFreed | OwnershipContested | OwnershipSettled
)

RETIRED: dict[str, type[Event]] = {
    "namespace_delivered": Retired,
    "claim_forwarded": Retired,
    "forward_settled": Retired,
    "receipt_kept": Retired,
    "receipt_ended": Retired,
}


KINDS: dict[str, type[Event]] = {
    kind_of(kind): kind
    for base in (Event, TaskEvent, AuditEvent)
    for kind in base.__subclasses__()
    if kind not in (TaskEvent, AuditEvent, Retired)
} | RETIRED

# Kinds that are kept when what they stand among is compacted.
_ENDINGS = (LeaseExpired, ClaimReleased, ClaimRevoked, NameReclaimed, IncarnationStarted)
AUDIT_KINDS = tuple(
    kind for kind, event in KINDS.items() if issubclass(event, (AuditEvent, *_ENDINGS, *get_args(OwnershipEvent)))
)
