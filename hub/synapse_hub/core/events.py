"""Define the events that the journal stores. The hub rebuilds its state by replaying them.

Every later release must be able to read these kinds and fields, so a new field needs a default.

The "owner" of a namespace (a project) is the one hub in a team that grants its claims.
The "guard" is the part of the hub that checks edits, commits and other changes before they happen.
An "epoch" is a fencing token, which rises with every grant of a claim.
"""

from collections.abc import Iterable
from typing import Any, get_args

import msgspec
from msgspec.structs import asdict

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.repo_paths import WirePath
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.merged_versions import MergedVersion


class Event(msgspec.Struct, frozen=True, kw_only=True, gc=False, tag_field="kind"):
    """The base of all events. ``at`` is the time of the decision, by the hub's lease clock."""

    at: float


def kind_of(event: Event | type[Event]) -> str:
    """Return the tag under which the journal stores this kind of event."""
    return str(event.__struct_config__.tag)


def made_from[S: msgspec.Struct](source: msgspec.Struct, kind: type[S], **fields: Any) -> S:
    """Build a ``kind`` from ``fields``, and from the fields of ``source`` that have the same names as in ``kind``."""
    copied = {name: value for name, value in asdict(source).items() if name in kind.__struct_fields__}
    return kind(**copied | fields)


def event_from[E: Event](kind: type[E], command: msgspec.Struct, at: float, **fields: Any) -> E:
    """Build an event from the command's fields of the same names, and from ``fields``."""
    return made_from(command, kind, at=at, **fields)


class Holder(msgspec.Struct, frozen=True, gc=False):
    """A claim that blocked a change, as an `AuditEvent` refers to it."""

    namespace: str
    task_id: str
    agent: str = msgspec.field(name="owner")

    @property
    def kind(self) -> ClaimKind:
        """The kind of claim, such as explicit or automatic."""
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
    """The base of audit events, which record what an agent did or tried but change no lease. Spec: INV-RR-3.

    Attributes:
        paths: the first few of the paths that ``agent`` changed or tried to change.
        holders: the claims on those paths.
    """

    agent: str
    namespace: str
    worktree: str
    paths: tuple[WirePath, ...]
    holders: tuple[Holder, ...]


class ClaimGranted(Event, frozen=True, tag="claim_granted"):
    """A new claim, a renewal or a takeover after expiry, as ``cause`` says. Spec: INV-EF-1.

    If ``part_of`` is set, ``claim`` has the paths that were forced out of that task's claim. The next event releases or
    revokes it. ``freed`` has the paths that leave the claim with this grant. The holder has given them up, unless they
    are lockable files and ``taken_by`` has taken them over.
    """

    claim: Claim
    cause: str
    part_of: str = ""
    freed: tuple[WirePath, ...] = ()
    taken_by: str = ""


class LeaseExtended(TaskEvent, frozen=True, tag="lease_extended"):
    """A lease has a new expiry. Its epoch and version are unchanged."""

    lease_expires_at: float


class EndEvent(TaskEvent, frozen=True, kw_only=True):
    """The base of events that end a claim. They repeat what it covered, since compaction drops the event of its grant.

    ``paths`` is None if an earlier release wrote the event.
    """

    paths: tuple[WirePath, ...] | None = None
    worktree: str = ""


class ClaimReleased(EndEvent, frozen=True, tag="claim_released"):
    """A claim was released.

    If ``forced``, the task keeps its checkpoint. That usually means that ``by`` took the claim away, and
    ``reason_text`` says why. `ended` also sets ``forced``, only to keep the checkpoint. With ``merged``, the claim
    has ended because its work is in the base branch. With ``taken_by``, that colleague has taken its files over.
    """

    holder: str = msgspec.field(name="owner")
    by: str
    forced: bool = False
    reason_text: str = ""
    merged: bool = False
    taken_by: str = ""


class TaskUpdated(TaskEvent, frozen=True, tag="task_updated"):
    """A task's status or note has changed. Spec: INV-EF-3.

    If ``report`` is set, only the claim's report has changed. That is no kind of its own, since a standby hub of an
    earlier release could not read one. Such a hub ignores the field, and finds the other fields unchanged.
    """

    version: int
    status: str
    note: str
    report: WorkReport | None = None


class TaskHandedOff(Event, frozen=True, tag="task_handed_off"):
    """A task has passed to another agent. ``claim`` is the recipient's, with a new epoch. Spec: INV-CR-2."""

    giver: str
    claim: Claim


class CheckpointSaved(TaskEvent, frozen=True, tag="checkpoint_saved"):
    """A holder has saved data for the task's next holder. Spec: INV-CR-3."""

    data: Any


class LeaseExpired(EndEvent, frozen=True, tag="lease_expired"):
    """A claim has ended because its lease ran out. Spec: INV-LL-2."""

    holder: str = msgspec.field(name="owner")
    epoch: int


class ClaimDenied(AuditEvent, frozen=True, tag="claim_denial"):
    """A claim was refused. ``waits`` is true if the agent has asked to wait until the paths are free."""

    task_id: str
    reason: str
    waits: bool = False


def extensions(claims: Iterable[Claim], at: float) -> list[LeaseExtended]:
    """Return an event that extends the lease for each of ``claims`` that is due for an extension."""
    due = (claim for claim in claims if claim.wants_extension(at))
    return [event_from(LeaseExtended, claim, at, lease_expires_at=at + claim.ttl_s) for claim in due]


def released(claim: Claim, now: float) -> ClaimReleased:
    """Return the event that ends a claim which continues in another namespace, tree or hub.

    The event drops the checkpoint here, because the checkpoint moves with the claim.
    """
    return event_from(ClaimReleased, claim, now, by=claim.holder)


def ended(claim: Claim, now: float) -> ClaimReleased:
    """Return the event that ends a claim although its holder has not released it. Spec: INV-CR-3.

    If the claim has a checkpoint, the release is marked as forced, because only a forced release keeps the checkpoint.
    """
    return event_from(ClaimReleased, claim, now, by=claim.holder, forced=claim.checkpoint is not None)


class GuardDenied(AuditEvent, frozen=True, tag="guard_denial"):
    """The guard has refused a change, or has objected to one that it did not stop.

    Attributes:
        moved: nothing was refused, because the files had already changed.
        reason_text: the reason that the agent was given, if the cause was not a claim.
        warned: the change was a push that continued after a warning.
    """

    action: str
    paths_total: int
    moved: bool = False
    reason_text: str = ""
    warned: bool = False


class GuardOverridden(AuditEvent, frozen=True, tag="guard_override"):
    """A change was let through although the guard would have refused it or could not check it.

    Only Git knows whether the change was then really made.

    Attributes:
        paths: the first few of the changed paths that ``holders`` hold, or of all changed paths if none is held.
        paths_total: the length of that list before it was cut.
        reason_text: the reason that the author of the change gave.
        spooled_at: when the change was let through, if no hub was reachable and the record was sent later.
        changed_total: the number of all changed paths.
        call_s: how long the tool call took, if the user approved it. An approval is recorded when its call ends.
    """

    action: str
    paths_total: int
    reason_text: str
    spooled_at: float | None = None
    changed_total: int = 0
    call_s: float = 0.0


class ForeignEditSeen(AuditEvent, frozen=True, tag="foreign_edit"):
    """Somebody has edited a file that another agent has claimed, and nothing stopped the edit.

    Attributes:
        agent: who made the edit, or '' if that is unknown.
        may_be_own: the holder has no hooks that announce its edits, so it may be the author. No alarm is raised.
    """

    paths_total: int
    may_be_own: bool = False


class WorkLost(AuditEvent, frozen=True, tag="work_lost"):
    """An agent has discarded uncommitted changes of others, and the changes survive nowhere else.

    Attributes:
        owners: whose changes were lost. An empty name stands for the user.
        reason_text: the command that discarded the changes.
        fix: how to get the changes back, or '' if the hub has already restored them.
        entry: the number of the loss in the edit history.
        approved: the user had approved the command.
    """

    paths_total: int
    owners: tuple[str, ...]
    reason_text: str
    fix: str
    entry: int
    approved: bool = False


class WorktreeRegistered(Event, frozen=True, tag="worktree_registered"):
    """A client has registered a checkout. This is for display, and no grant depends on it.

    If ``gone`` is true, the checkout is unregistered instead. That is a field rather than an event of its own, because
    a standby hub that runs an earlier release cannot read a new kind of event.
    """

    worktree: str
    root: WirePath
    repository: str
    namespace: str
    branch: str
    agent: str
    # The kinds of protection that are installed in the checkout, such as "guard".
    layers: tuple[str, ...]
    gone: bool = False


class NameBound(Event, frozen=True, tag="name_bound"):
    """A session has taken an agent's name, or has reconnected under it.

    ``secret_sha256`` is the digest of the session's secret, in hexadecimal.
    """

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
    """The user to whom a name belongs has taken it back. The name now has no session and no pinned key."""

    agent: str
    principal: str


class KeyPinned(Event, frozen=True, tag="key_pinned"):
    """An Ed25519 key (base64 of its 32 bytes) was pinned to a name. Only a session with that key may bind the name."""

    agent: str
    principal: str
    key: str


NameEvent = NameBound | NameDisconnected | NameReleased | NameReclaimed | KeyPinned


class MessageSent(Event, frozen=True, tag="message_sent"):
    """A message was sent. Its number is the sequence number of this event. Spec: INV-DG-1, INV-DG-3, INV-CK-1.

    Attributes:
        to: the recipient, or None for everyone.
        client_timestamp: the sender's own time. It is not checked, and not used for ordering.
        delivered: the recipient had a session open. It may not have read the message.
        about: for a notice from the hub, a key. No notice with the same key is sent to the recipient for a while.
        origin: the hub that relayed the message, if any.
        number: the message's number at ``origin``, which is used to recognise duplicates.
        namespace: the project in which the message was sent, or '' if it was sent outside a checkout.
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
    namespace: str = ""


class MessageAcknowledged(Event, frozen=True, tag="message_acknowledged"):
    """An agent has read its messages up to the event ``seq``, which becomes its watermark. Spec: INV-DG-3."""

    agent: str
    seq: int


class NoteAdded(Event, frozen=True, tag="note_added"):
    """An agent has added a progress note to the board. ``task_id`` is '' if the note is not about a task."""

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
    """The first answer to a command with an idempotency key, kept so that a retry gets it again. Spec: INV-CR-1."""

    sender: str
    verb: str
    key: str
    digest: str
    answer: dict[str, Any]


class IncarnationStarted(Event, frozen=True, tag="incarnation_started"):
    """The journal was imported or repaired.

    New epochs continue above ``epoch``. ``first_seq`` is the sequence number of this event.
    """

    incarnation: int
    epoch: int
    first_seq: int
    source: str


class NamespaceGoverned(Event, frozen=True, tag="namespace_governed"):
    """The hub ``owner`` owns a namespace, until a `NamespaceFreed` event. Spec: INV-MH-1.

    ``mine`` is true if the owner is this hub.
    """

    namespace: str
    owner: str
    mine: bool
    # The URLs of the team's repositories.
    remotes: tuple[str, ...]
    # "repository" if a claim applies on all machines, or "worktree" if it applies only in its own worktree.
    exclusion: str
    # How often the namespace has changed owners. None if the event was written by a release that did not count this.
    term: int | None = None


class NamespaceFreed(Event, frozen=True, tag="namespace_freed"):
    """This hub no longer records an owner for the namespace."""

    namespace: str


class OwnershipContested(Event, frozen=True, tag="ownership_contested"):
    """The hub ``by`` claims to own a namespace for which this hub knows another owner. Spec: INV-CR-4."""

    namespace: str
    by: str


class OwnershipSettled(Event, frozen=True, tag="ownership_settled"):
    """The hub ``by``, which had contested a namespace, has declared that it does not own the namespace after all."""

    namespace: str
    by: str


class ReportOwed(Event, frozen=True, tag="report_owed"):
    """A report is queued for a namespace's owner, about a change that was made despite the claims there.

    Attributes:
        route: ``/v2/overrides`` or ``/v2/foreign_edits``.
        body: the request to send to that route once the owner is reachable.
    """

    namespace: str
    route: str
    body: dict[str, Any]


class ReportSettled(Event, frozen=True, tag="report_settled"):
    """A queued report no longer has to be sent. ``number`` is the sequence number of its `ReportOwed` event.

    If ``versions`` is set, ``number`` is 0, and this hub has received a report of merged lockable files. That is no
    kind of its own, since a standby hub of an earlier release could not read one. To such a hub, it changes nothing.
    """

    number: int
    versions: tuple[MergedVersion, ...] = ()


class ClaimRevoked(EndEvent, frozen=True, tag="claim_revoked"):
    """A claim was taken away from an agent on another machine.

    Other agents can claim the paths once that machine's hub knows of this, or at ``lease_expires_at``. ``merged`` is as
    in `ClaimReleased`.
    """

    holder: str = msgspec.field(name="owner")
    epoch: int
    by: str
    reason_text: str
    lease_expires_at: float
    merged: bool = False


class LogEntry(Event, frozen=True, tag="forward_settled"):
    """Something that has happened in a team, and that only `synapse-git log` reads. It changes no state.

    ``entry`` has the form of an event. On a member, it is a decision of the team's owner on a request from that member.
    On the owner, it is a ``member_changed``.

    Old journals have events with this tag and no ``entry``.
    """

    namespace: str = ""
    entry: dict[str, Any] = {}


class Retired(Event, frozen=True, tag=False):
    """An event of an earlier release, which no longer changes the state."""


class NamespaceCeded(Event, frozen=True, tag="namespace_ceded"):
    """This hub has transferred the namespace, with all its claims, to the hub ``owner``."""

    namespace: str
    owner: str
    term: int = 0


class NamespaceInherited(Event, frozen=True, tag="namespace_inherited"):
    """This hub, named ``owner``, has taken over the namespace from a hub that had issued epochs up to ``epoch``."""

    namespace: str
    owner: str
    epoch: int
    term: int = 0


class CheckpointInherited(TaskEvent, frozen=True, tag="checkpoint_inherited"):
    """An ended claim's checkpoint has come from another hub or project, or has left if it is None. Spec: INV-CR-3."""

    data: Any


OwnershipEvent = (
    NamespaceGoverned | NamespaceCeded | NamespaceInherited | NamespaceFreed | OwnershipContested | OwnershipSettled
)

RETIRED: dict[str, type[Event]] = {
    "namespace_delivered": Retired,
    "claim_forwarded": Retired,
    "receipt_kept": Retired,
    "receipt_ended": Retired,
}


KINDS: dict[str, type[Event]] = {
    kind_of(kind): kind
    for base in (Event, TaskEvent, EndEvent, AuditEvent)
    for kind in base.__subclasses__()
    if kind not in (TaskEvent, EndEvent, AuditEvent, Retired)
} | RETIRED

# When the journal is compacted, events of the `AUDIT_KINDS` are kept as history.
_HISTORY = (AuditEvent, EndEvent, LogEntry, NameReclaimed, IncarnationStarted, *get_args(OwnershipEvent))
AUDIT_KINDS = tuple(kind for kind, event in KINDS.items() if issubclass(event, _HISTORY))
