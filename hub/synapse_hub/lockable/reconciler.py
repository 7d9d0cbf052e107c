"""Offer the lockable claims to the rest of the hub: hooks, the watcher and the periodic upkeep. Start at `Reconciler`.

Nothing here decides on a claim. Each method tells a project's worker where to look, and may wait for one pass. Paths
are Git's. The methods are thread-safe. They block, and may raise `SynapseError`.
"""

import os
import threading
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import os_paths, repo_paths
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, HUB_AGENT, MAX_NAMED_CONFLICTS
from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import ancestry, git, lockable_files, refs, settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim, TaskKey, machine_of
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.core.events import Event, MessageSent
from synapse_hub.core.notices import EndCause
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable import alerts, edits, merges, migrations, plan
from synapse_hub.lockable.alerts import OwnersVersions
from synapse_hub.lockable.branches import CloneBases
from synapse_hub.lockable.changes import ClaimPath, ClaimsByPath, ClonePlace, UnmergedChange, claim_path, listed_paths
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.project import ProjectReconciler, Surroundings
from synapse_hub.lockable.worker import Worker
from synapse_hub.service.services import Services

# How long a hook waits for a pass. After that, it decides on the known claims.
_WAIT_S = CLIENT_DEADLINE_SECONDS / 4


class Foreseen(NamedTuple):
    """The ``change`` that an edit would make, the place of a ``rival``, and the blob of a ``newer`` version.

    ``absent_holder`` is a colleague from whom the edit would take the file over, and whose machine is not connected.
    """

    change: UnmergedChange
    rival: ClonePlace | None
    newer: str | None
    absent_holder: str


class _Reconciled(NamedTuple):
    project: ProjectReconciler
    worker: Worker


class Reconciler:
    """The workers of all projects. ``state`` is the hub's state directory."""

    def __init__(self, services: Services, loop: EventLoop, around: Surroundings, state: str) -> None:
        self._services = services
        self._loop = loop
        self._around = around
        self._state = state
        self._by_namespace: dict[str, _Reconciled] = {}
        self._adding = threading.Lock()
        self._watch_states: dict[str, str] = {}
        hub = services.hub
        namespaces = {os.path.realpath(one.repository): one.namespace for one in hub.state.worktrees.values()}
        migrations.migrate(state, around.alerts(namespaces.keys()), namespaces, time.time() - hub.now())
        hub.subscribe(self._on_events)

    def _of(self, namespace: str) -> _Reconciled:
        with self._adding:
            if namespace not in self._by_namespace:
                project = ProjectReconciler(self._services, self._loop, self._around, self._state, namespace)
                self._by_namespace[namespace] = _Reconciled(project, Worker(project.reconcile))
            return self._by_namespace[namespace]

    # ---- wakes ----

    def poll(self) -> None:
        """Wake each project's worker, which finds out by itself whether a ref or a claim has changed."""
        services, watch_states = self._services, {}
        namespaces = {*self._by_namespace, *services.team.settings.namespaces}
        for entry in services.hub.state.worktrees.values():
            namespaces.add(entry.namespace)
            watch_states[entry.worktree] = services.checkouts.watched(entry.worktree).state
            # Nobody has seen the saves from before a watcher's start.
            if entry.namespace and watch_states[entry.worktree] != self._watch_states.get(entry.worktree, "off"):
                self._of(entry.namespace).worker.note_missed_saves()
        self._watch_states = watch_states
        for namespace in namespaces - {""}:
            self._of(namespace).worker.poll()

    def wake(self, namespace: str) -> None:
        """Wake a project's worker, if it has one. This does not block."""
        if reconciled := self._by_namespace.get(namespace):
            reconciled.worker.wake()

    def _on_events(self, events: Sequence[Event]) -> None:
        # The hub's messages say why a claim has ended, and their recipient may soon delete them.
        recipients = {event.to for event in events if isinstance(event, MessageSent) and event.sender == HUB_AGENT}
        for project, worker in [*self._by_namespace.values()] if recipients else ():
            if any(claim.holder in recipients for claim in project.known.own):
                worker.wake()

    def saved(self, here: Checkout, paths: Collection[str], *, by_agents: Collection[str] = ()) -> None:
        """Note that files have changed on the disk. Agents have written those in ``by_agents``."""
        if not (namespace := here.namespace()) or not paths:
            return
        project, worker = self._of(namespace)
        lockable_by_agents = self.lockable(here, by_agents)
        if project.clones.of(here) or any(machine_of(claim.holder) for claim in project.known.claims):
            worker.note_saved(os.path.realpath(here.git_dir), paths, lockable_by_agents)
            worker.wake()

    # ---- an agent's edit ----

    def lockable(self, here: Checkout, paths: Collection[str]) -> list[str]:
        """Return the lockable ``paths``."""
        clone = self._clone(here) if paths else None
        return sorted(clone.may_be_lockable(here, paths)) if clone else []

    def foresee(self, here: Checkout, lockable: Collection[str]) -> list[Foreseen]:
        """Find out what an edit of lockable files would be at odds with."""
        project, worker = self._of(here.namespace())
        worker.note_saved(os.path.realpath(here.git_dir), lockable)
        worker.wait_until_protected(_WAIT_S)
        planned = self._planned(here, lockable)
        recorded = merges.ask(project.owner, {merges.key_of(change) for change in planned}) or {}
        owners, foreseen = OwnersVersions(merges.unfetched(planned, recorded)), []
        colleagues = ClaimsByPath(claim for claim in project.known.claims if machine_of(claim.holder))
        away = project.owner.away({claim.holder for change in planned for claim in colleagues.on(change.path)})
        for change in planned:
            holders = [*colleagues.on(change.path)]
            absent = [claim.holder for claim in holders if claim.holder in away and plan.takes_over([change], holders)]
            other, base = alerts.rival(change, project.live.get(change.path, [])), change.place.base
            newer = owners.newer[base.commit, change.path] if owners.outdates(change) else None
            if change.is_outdated and newer is None:
                on_base = f"{base.commit}:{change.file.version.path}"
                newer = git.output(here.root, "rev-parse", "--quiet", "--verify", on_base, ok=(0, 1))
            foreseen.append(Foreseen(change, other.place if other else None, newer, min(absent, default="")))
        return foreseen

    def takeable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that a change in ``here`` would take over from a colleague. All are `ClaimPath`s."""
        reconciled = self._by_namespace.get(here.namespace())
        if not reconciled or not reconciled.project.clones.of(here):
            return set()
        claims = ClaimsByPath(reconciled.project.owner.claims())
        offered = [
            path
            for path in paths
            if any(machine_of(one.holder) and one.line_of(path) for one in claims.on(ClaimPath(path)))
        ]
        if not offered:
            return set()
        # The checkout may have got the holder's version just now.
        reconciled.worker.wait_until_protected(_WAIT_S)
        in_real_case = [path.removeprefix(f"{here.prefix}/") for path in Spelling(here).all(offered)]
        planned = self._planned(here, self.lockable(here, in_real_case))
        return {change.path for change in planned if plan.takes_over([change], claims.on(change.path))}

    def takeable_in(self, worktree: str, paths: Collection[str]) -> set[str]:
        """Do as `takeable` does, for the checkout with the id ``worktree``."""
        entry = self._services.hub.state.worktrees.get(worktree)
        return self.takeable(self._around.open_checkout(os_paths.from_wire(entry.root)), paths) if entry else set()

    def announce(self, here: Checkout, lockable: Collection[str]) -> None:
        """Claim the files that an agent is about to edit. Until `edited`, they stay claimed even if unchanged."""
        worker = self._of(here.namespace()).worker
        worker.announce(self._planned(here, lockable))
        worker.wait_until_protected(_WAIT_S)

    def edited(self, here: Checkout, paths: Collection[str], *, was_made: bool) -> None:
        """Note that an edit of these paths, which are spelled as in claims, is over."""
        if reconciled := self._by_namespace.get(here.namespace()):
            reconciled.worker.end_edit(os.path.realpath(here.git_dir), paths, was_made=was_made)

    def _planned(self, here: Checkout, lockable: Collection[str]) -> list[UnmergedChange]:
        project = self._of(here.namespace()).project
        with _held(project.lock) as is_held:
            clone = project.clones.of(here)
            return clone.planned(here, lockable, time.time()) if clone and is_held else []

    def _clone(self, here: Checkout) -> Clone | None:
        """Return the clone of a checkout, if it has lockable files."""
        reconciled = self._by_namespace.get(here.namespace())
        clone = reconciled.project.clones.of(here) if reconciled else None
        if not settings.LOCKABLE.is_on(here.settings):
            return None
        if (
            not (clone and clone.knows(here))
            and lockable_files.is_used(here.root, here.git_dir)
            and here.outer.installed()
        ):
            here.namespace(create=True)
            self._around.register(here)
            project, worker = self._of(here.namespace())
            worker.wait_until_protected(_WAIT_S)
            clone = project.clones.of(here)
        return clone if clone and clone.has_lockable else None

    # ---- Git's hooks ----

    def committing(self, here: Checkout, index: git.Access) -> list[str]:
        """Claim the lockable files of the commit that ``index`` has, and return them."""
        clone = self._clone(here)
        staged = edits.staged(index) if clone and refs.head(here.git_dir) else {}
        lockable = self.lockable(here, staged)
        if lockable:
            worker = self._of(here.namespace()).worker
            worker.note_commit(os.path.realpath(here.git_dir), [staged[path][1] for path in lockable])
            worker.wait_until_protected(_WAIT_S)
        return lockable

    def harmless(self, here: Checkout, index: git.Access, paths: Collection[str]) -> set[str]:
        """Return those of a commit's ``paths`` that a colleague holds as lockable, but that nobody has changed anew.

        Either a file gets the merge base's bytes back, or Git has merged it without a conflict.
        """
        reconciled = self._by_namespace.get(here.namespace())
        clone = reconciled.project.clones.of(here) if reconciled else None
        if not (reconciled and clone and (base := clone.base_of(here))):
            return set()
        claims = (claim for claim in reconciled.project.owner.claims() if machine_of(claim.holder))
        colleagues = ClaimsByPath(claims)
        held = set(self.lockable(here, [path for path in paths if any(colleagues.on(claim_path(here, path)))]))
        fork = ancestry.merge_base(here.root, "HEAD", base.commit) if held else ""
        if not fork:
            return set()
        by_lockable = {
            path for path in held if all(claim.is_lockable for claim in colleagues.on(claim_path(here, path)))
        }
        return (held - edits.staged(index, since=fork).keys()) | edits.merged_by_git(here, index, by_lockable)

    def before_push(self, here: Checkout) -> bool:
        """Wait until the owner has the reports of the held files. Return false if it may lack one."""
        reconciled = self._by_namespace.get(here.namespace())
        if not reconciled or not reconciled.project.known.held:
            return True
        return reconciled.worker.wait_until_finished(_WAIT_S) and reconciled.project.has_reported

    # ---- what the services ask ----

    def awaits_merge(self, namespace: str = "") -> bool:
        """Return true if a colleague may hold lockable files, in one project or in any. This does not block."""
        teams = [name for name in self._services.team.settings.namespaces if namespace in ("", name)]
        return any(one.project.clones.by_key for name in teams if (one := self._by_namespace.get(name)))

    def catch_up(self, namespace: str) -> None:
        """End the colleagues' claims whose merge has just been fetched, so that they refuse no check."""
        reconciled = self._by_namespace.get(namespace)
        if reconciled and reconciled.project.may_prove_more():
            reconciled.worker.wait_until_protected(_WAIT_S)

    def before_release(self, command: ReleaseClaim, claim: Claim) -> None:
        """Keep the files that somebody on this machine is about to release from being claimed again."""
        reconciled = self._by_namespace.get(claim.namespace)
        is_allowed = command.force or command.agent == claim.holder
        ends_versions = command.force or claim.is_lockable
        if reconciled and reconciled.project.clones.with_lockable and is_allowed and ends_versions:
            if machine_of(claim.holder):
                return
            # A `synapse-git run` may have written a file just now.
            reconciled.worker.note_missed_saves()
            reconciled.worker.wait_until_finished(_WAIT_S)
            part = replace(claim, paths=tuple(repo_paths.paths_to_wire(command.paths or ())) or claim.paths)
            reconciled.project.note_end(part, EndCause.FORCED if command.force else EndCause.RELEASED)
            reconciled.project.save()

    def is_proved(self, claim: Claim) -> bool:
        """Return true if this machine has found all files of a lockable claim merged, by its present report."""
        reconciled = self._by_namespace.get(claim.namespace)
        known = reconciled.project.known if reconciled else None
        if not known or not any(one.key == claim.key and one.report == claim.report for one in known.claims):
            return False
        return len(known.proved_of(claim)) == len(claim.paths)

    def kept_by(self, key: TaskKey) -> Mapping[str, list[str]] | None:
        """Return the branches, files and missing checkouts that keep a lockable claim of this machine."""
        namespace, _task = key
        reconciled = self._by_namespace.get(namespace)
        if not reconciled or not (claims := [claim for claim in reconciled.project.known.held if claim.key == key]):
            return None
        changes = [*reconciled.project.live.get(path, []) for path in listed_paths(claims[0])]
        in_stash = [change for change in changes if not change.place.is_committed and not change.place.git_dir]
        uncommitted = sorted({one.path for one in changes if not one.place.is_committed and one.place.git_dir})
        kept_by = {
            "branches": sorted({change.place.branch or "HEAD" for change in changes if change.place.is_committed}),
            "uncommitted": [*map(repo_paths.show, uncommitted[:MAX_NAMED_CONFLICTS])],
        }
        rare = {
            "stashed": {repo_paths.show(change.path) for change in in_stash[:MAX_NAMED_CONFLICTS]},
            "unreadable": {repo_paths.show(change.place.root) for change in changes if change.place.is_unseen},
        }
        return kept_by | {key: sorted(names) for key, names in rare.items() if names}

    def record_merge(self, namespace: str, report: WorkReport) -> None:
        """Tell the owner of the lockable files that are merged, among those in the report of a typed claim."""
        project = self._of(namespace).project
        for clone in project.clones.by_key.values():
            here = clone.here
            if clone.has_lockable and not here.prefix:
                base = CloneBases(here).base(report.base)
                arrived = merges.arrived(report, here.common_dir, base.commit)
                lockable = dict.fromkeys(self.lockable(here, arrived), ())
                merges.record(project.owner, here, report.base, base.commit, lockable)


@contextmanager
def _held(lock: threading.Lock) -> Iterator[bool]:
    """Yield true if the lock was taken in time."""
    is_held = lock.acquire(timeout=_WAIT_S)
    try:
        yield is_held
    finally:
        if is_held:
            lock.release()
