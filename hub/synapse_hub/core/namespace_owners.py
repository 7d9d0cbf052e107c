"""Track which hub owns each of a team's namespaces, and queue reports for those hubs.

A namespace is a project. In a team, only one hub, its "owner", grants claims in it. If a change on this machine goes
against claims that another hub has granted, a report waits in a queue until that hub can be reached.
This module does no I/O.
"""

import msgspec

from synapse_git.base import texts
from synapse_git.base.constants import LETTER_RETENTION_SECONDS, MAX_UNSENT_REPORTS
from synapse_git.base.repo_paths import paths_to_wire
from synapse_hub.core import commands, events, merged_versions
from synapse_hub.core.expiring_map import ExpiringMap
from synapse_hub.core.persistent_map import Map
from synapse_hub.core.refusals import Refusal


class Governed(msgspec.Struct, frozen=True):
    """What this hub last learned about the ownership of one namespace.

    Attributes:
        mine: this hub is the owner.
        remotes: the URLs of the team's repositories.
        exclusion: ``repository`` if a claim applies on all machines, or ``worktree`` if only in its own worktree.
        contested_by: other hubs that also say that they own the namespace.
        term: how often the namespace has changed owners.
        handing_over: this hub has given the namespace to ``owner``, and freezes its claims until ``owner`` confirms.
    """

    owner: str
    mine: bool
    remotes: tuple[str, ...] = ()
    exclusion: str = "repository"
    contested_by: tuple[str, ...] = ()
    term: int = 0
    handing_over: bool = False


class Team(msgspec.Struct, frozen=True):
    """The owners of the namespaces, the reports that are queued for them, and what was reported to this hub.

    Attributes:
        governed: the ownership of each namespace.
        reports: the reports that have not reached their owners yet, by the sequence number of their event.
        versions: the merged versions of lockable files, in the projects whose claims this hub grants.
    """

    governed: Map[str, Governed] = Map()
    reports: ExpiringMap[int, events.ReportOwed] = ExpiringMap()
    versions: merged_versions.MergedVersions = ExpiringMap()

    def elsewhere(self, namespace: str) -> bool:
        """Return true if another hub owns ``namespace``."""
        known = self.governed.get(namespace)
        return known is not None and not known.mine

    def is_outdated(self, namespace: str, term: int) -> bool:
        """Return true if ``namespace`` has changed owners since ``term``."""
        known = self.governed.get(namespace)
        return known is not None and term < known.term


def ownership_refusal(team: Team, namespace: str) -> Refusal | None:
    """Refuse any command in a namespace that is contested, in transfer, or another hub's. Spec: INV-MH-1, INV-CR-4."""
    known = team.governed.get(namespace)
    if known is None:
        return None
    if known.contested_by:
        return contested_refusal(namespace, known)
    if known.handing_over:
        return transfer_refusal(namespace, known)
    if not known.mine:
        return Refusal("UNGOVERNED", f"{known.owner} owns {namespace}, so this hub grants nothing in it", "Try again")
    return None


def transfer_refusal(namespace: str, known: Governed) -> Refusal:
    """Refuse a command in a namespace that is being transferred."""
    return Refusal(
        "OWNER_UNREACHABLE",
        f"{namespace} is being transferred to {known.owner}, and no claims are granted meanwhile",
        f"Try again. The transfer continues as soon as {known.owner} answers",
    )


def contested_refusal(namespace: str, known: Governed) -> Refusal:
    """Refuse a command in a namespace that several hubs claim to own. Spec: INV-CR-4."""
    return Refusal(
        "CONTESTED",
        f"{known.owner} owns {namespace}, and {', '.join(known.contested_by)} also claims to own it",
        "No claims are granted until one of them gives it up: the hub that should not own it leaves "
        f"(synapse-git team leave {texts.shell_operand(namespace)}) and joins the other's team",
    )


# ---- reports ----


def report_for_owner(
    team: Team, said: commands.RecordOverride | events.ForeignEditSeen, now: float
) -> list[events.ReportOwed]:
    """Return the event that queues a report for the namespace's owner, if the owner is another hub.

    ``said`` is what to report: an override of the claims, or an edit of a file that another agent has claimed.
    """
    if not team.elsewhere(said.namespace):
        return []
    route, body = "/v2/overrides", msgspec.structs.asdict(said)
    if isinstance(said, events.ForeignEditSeen):
        # The holder may have made this edit itself. If the edit were reported, the owner would warn the holder about
        # it.
        if body.pop("may_be_own"):
            return []
        route, body["tasks"] = "/v2/foreign_edits", [one.task_id for one in said.holders]
        del body["at"], body["holders"]
    else:
        body["paths"] = paths_to_wire(said.paths)
    return [events.ReportOwed(at=now, namespace=said.namespace, route=route, body=body)]


# ---- events ----


def with_report(team: Team, number: int, event: events.ReportOwed | events.ReportSettled) -> Team:
    """Apply ``event``, whose sequence number is ``number``, to the queue of reports. A full queue drops its oldest."""
    if isinstance(event, events.ReportSettled):
        versions = merged_versions.added(team.versions, event.versions)
        return msgspec.structs.replace(team, reports=team.reports.without(event.number), versions=versions)
    reports = team.reports.put(number, event.at, event, keep_s=LETTER_RETENTION_SECONDS, capacity=MAX_UNSENT_REPORTS)
    return msgspec.structs.replace(team, reports=reports)


def with_ownership(team: Team, event: events.OwnershipEvent) -> Team:
    """Apply an ownership event. Only a hub that contested a namespace can end its contest. Spec: INV-CR-4"""
    namespace, governed = event.namespace, team.governed
    known = governed.get(namespace)
    updated: Governed | None
    match event:
        case events.NamespaceGoverned():
            updated = _governed(known, event)
        case events.NamespaceCeded() | events.NamespaceInherited():
            mine = isinstance(event, events.NamespaceInherited)
            before = known or Governed("", False)
            updated = msgspec.structs.replace(before, owner=event.owner, mine=mine, term=event.term, handing_over=False)
        case events.NamespaceFreed():
            updated = None
        case events.OwnershipContested() | events.OwnershipSettled():
            # ``event.by`` is taken off the list, and is put back only if it contests the namespace and is not its
            # owner.
            contesters = {*known.contested_by} - {event.by} if known else set()
            if known and isinstance(event, events.OwnershipContested):
                contesters |= {event.by} - {known.owner}
            updated = known and msgspec.structs.replace(known, contested_by=tuple(sorted(contesters)))
    if updated is None:
        return msgspec.structs.replace(team, governed=governed.delete(namespace) if known else governed)
    return msgspec.structs.replace(team, governed=governed.set(namespace, updated))


def _governed(known: Governed | None, event: events.NamespaceGoverned) -> Governed:
    """Return the ownership as hub.toml configures it, unless the journal knows of a later transfer. Spec: INV-MH-1.

    ``event`` has the configured values, and ``known`` the journal's.
    """
    term = event.term or 0
    entry = Governed(event.owner, event.mine, event.remotes, event.exclusion, term=term)
    if known is None:
        return entry
    # ``event.term`` is None if an earlier release, which did not count terms, wrote the event.
    if event.term is not None and term < known.term and event.owner != known.owner:
        return known
    # If a hub that contested the namespace is now accepted as its owner, it no longer counts as contesting.
    contested_by = tuple(name for name in known.contested_by if name != event.owner)
    # A transfer begins when this hub was the owner and a later term names another. It continues until it is confirmed.
    handing_over = not event.mine and (known.handing_over or (known.mine and term > known.term))
    return msgspec.structs.replace(entry, contested_by=contested_by, handing_over=handing_over)
