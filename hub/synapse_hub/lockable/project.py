"""Make one project's claims and alerts agree with this machine's clones. Start at `ProjectReconciler.reconcile`.

A `Worker` calls that, one pass at a time. The "owner" is the hub that grants the project's claims.
"""

import os
import threading
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Protocol

import msgspec
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import os_paths
from synapse_git.protocol.alerts import Alert
from synapse_git.repo import checkout, unused_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim, TaskKey, machine_of
from synapse_hub.core.notices import EndCause
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable import alerts, ends, ledger, plan
from synapse_hub.lockable.alerts import FileAtRisk
from synapse_hub.lockable.changes import (
    ChangesByPath,
    ClaimPath,
    ClaimsByPath,
    UnmergedChange,
    Where,
    claim_path,
    listed_paths,
)
from synapse_hub.lockable.clones import ProjectClones, ProjectWorktrees
from synapse_hub.lockable.ledger import KEPT_S
from synapse_hub.lockable.merges import MergeRecord
from synapse_hub.lockable.observing import Hints, Scope
from synapse_hub.lockable.owner import OwnersWord, ProjectOwner
from synapse_hub.lockable.plan import ClaimStep, DropFiles, FreeFiles, ProjectClaims, ReportFiles, TakeFiles
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.team import colleagues_claims
from synapse_hub.service.team.claim_records import narrowed
from synapse_hub.service.worktrees import GUARD

# Each request changes the claims, so a pass plans again after it. This limit only guards against a loop.
_MAX_PLANS = 12


class Surroundings(Protocol):
    """What this package needs from the rest of the hub."""

    def open_checkout(self, root: str) -> Checkout:
        """Return the checkout at ``root``, with its settings. Raises: SynapseError."""

    def register(self, here: Checkout) -> None:
        """Make a checkout known to the hub, under its present project."""

    def users_files(self, repositories: Collection[str]) -> list[FileAtRisk]:
        """List the files in which the user has uncommitted changes, lockable or not."""

    def alerts(self, repositories: Collection[str]) -> list[Alert]:
        """List the alerts that are being shown."""

    def show(self, repositories: Collection[str], wanted: Sequence[Alert]) -> None:
        """Replace the alerts of these repositories, and notify the user of the new ones."""

    def tell(self, repository: str, text: str) -> None:
        """Show the user one urgent notification."""


class ProjectReconciler:
    """The state that passes share. A thread that reads or changes the ledger holds ``lock``.

    Attributes:
        has_reported: the owner had all reports at the end of the last pass.
        live, known: the inputs of the last plan. They are replaced, and never changed in place.
    """

    def __init__(self, services: Services, loop: EventLoop, around: Surroundings, state: str, namespace: str) -> None:
        self.lock = threading.Lock()
        self.owner = ProjectOwner(services, loop, namespace)
        self._announced: Sequence[UnmergedChange] = ()
        self.has_reported = False
        self.live: ChangesByPath = {}
        self.known = ProjectClaims()
        self._services = services
        self._around = around
        self._namespace = namespace
        self._state = state
        self.ledger = ledger.load(state, namespace)
        self._stored: object = None
        self.clones = ProjectClones(namespace, self.ledger, around.open_checkout)
        self._last_inputs: object = None
        self._merges = MergeRecord(self.owner, self.clones)
        # An older owner drops the fields of a report that it does not know, so its copy may never become equal.
        self._delivered: dict[TaskKey, ReportFiles] = {}

    def registered(self) -> ProjectWorktrees:
        hub = self._services.hub
        entries = [entry for entry in hub.state.worktrees.values() if entry.namespace == self._namespace]
        guarded = [entry for entry in entries if GUARD in entry.layers and entry.repository and not is_scratch(entry)]
        return ProjectWorktrees(guarded, time.time() - hub.now(), self._services.claims.is_in_team(self._namespace))

    def repositories(self) -> set[str]:
        registered = {os.path.realpath(entry.repository) for entry in self.registered().worktrees}
        return registered | {clone.repository for clone in self.ledger.clones.values()}

    def reconcile(self, hints: Hints, on_protected: Callable[[], None]) -> bool:
        """Run one pass. Return false if something is left to try again. Raises: SynapseError, OSError.

        ``on_protected`` is called once the files are claimed and the alerts are shown, since a hook waits for that.
        """
        word, self._announced = self._hear(), hints.announced
        with self.lock:
            self._observe(word, hints)
        self._keep_watching()
        inputs = self._inputs(word)
        if inputs == self._last_inputs and not hints.is_thorough:
            return not self.clones.problems
        self._last_inputs = None
        if hints.is_thorough:
            self._merges.forget_question()
        try:
            is_done = self._apply(word, on_protected)
        finally:
            self.save()
        self._last_inputs = inputs if is_done else None
        return is_done and not self.clones.problems

    def note_end(self, part: Claim, cause: EndCause) -> None:
        """Remember that this machine is ending a claim, or a part of one."""
        with self.lock:
            self.ledger.ends.append(ends.of_part(part, cause, _versions(self.clones.changes()), time.time()))

    def may_prove_more(self) -> bool:
        """Return true if a colleague's report or a ref has changed since the last plan."""
        reported = [claim for claim in self.owner.claims() if claim.is_lockable and machine_of(claim.holder)]
        reported = [claim for claim in reported if claim.report and claim.report.files and not claim.revoked]
        if not reported:
            return False
        is_known = all(claim in self.known.claims and not self.known.proved_of(claim) for claim in reported)
        return not (is_known and self._last_inputs) or any(one.has_moved() for one in self.clones.by_key.values())

    def save(self) -> None:
        with self.lock:
            content = msgspec.to_builtins(replace(self.ledger, seq=0))
            if content != self._stored and ledger.store(self._state, self._namespace, self.ledger):
                self._stored = content

    # ---- observe ----

    def _hear(self) -> OwnersWord:
        holders = {claim.holder for claim in (*self.ledger.claims, *(end.claim for end in self.ledger.ends))}
        return self.owner.word(holders, self.ledger.seq)

    def _observe(self, word: OwnersWord, hints: Hints) -> None:
        stored, known = self.ledger, ProjectClaims(word.claims)
        self._follow_ends(word)
        # A claim that no pass has seen comes from an earlier release, or has moved here from another project.
        stored.inherited.update(
            path for claim in known.held for path in listed_paths(claim) if path not in stored.protected
        )
        lost = [end.claim for end in stored.ends if end.is_alarming and not end.claim.is_lockable]
        has_reports = any(claim.is_lockable and claim.report and claim.report.files for claim in word.claims)
        scope = Scope(lost=lost, inherited=frozenset(stored.inherited))
        self.clones.observe(self.registered(), hints, scope, needs_all=bool(lost) or has_reports)
        for clone in self.clones.by_key.values():
            for file in clone.merged:
                stored.merged.add(path := claim_path(clone.here, file.path))
                stored.note_replaced(path, file.overwritten, file.base)
            clone.merged.clear()

    def _follow_ends(self, word: OwnersWord) -> None:
        """Find the claims of this machine that have ended since the last pass."""
        if not word.is_current:
            return
        stored, ahead_s = self.ledger, round(time.time() - self._services.hub.now())
        person, has_lockable = agent_names.person(), bool(self.clones.with_lockable)
        own = [claim for claim in ProjectClaims(word.claims).own if has_lockable or claim.holder == person]
        own = [replace(claim.shifted(ahead_s), report=None, checkpoint=None) for claim in own]
        ended = ends.between(stored.claims, own, stored.protected, time.time())
        stored.ends = ends.explained([*stored.ends, *ended], word.messages)
        stored.claims, stored.seq = own, word.seq

    def _keep_watching(self) -> None:
        """Have the hub watch the clones in which the user's very first save needs a claim or an alert."""
        of_colleagues = (claim for claim in colleagues_claims.reported(self._services) if claim.kind.is_lasting)
        has_colleagues = any(claim.tree == (self._namespace, "") for claim in of_colleagues)
        self._services.checkouts.always_watched[self._namespace] = {
            entry.worktree
            for entry in self.registered().worktrees
            if has_colleagues or entry.repository in self.clones.with_lockable
            if not unused_worktrees.is_unused(checkout.at(os_paths.from_wire(entry.root)))
        }

    def _inputs(self, word: OwnersWord) -> object:
        """Return all that a plan depends on."""
        of_clones = [(clone.changes, len(clone.made)) for clone in self.ledger.clones.values()]
        refs = [clone.refs for clone in self.clones.by_key.values()]
        users = self._users_files(word)
        question = self._merges.question(word)
        return word.claims, word.is_current, question, of_clones, refs, users, self._announced, [*self.ledger.ends]

    def _users_files(self, word: OwnersWord) -> list[FileAtRisk]:
        may_alert = any(machine_of(claim.holder) for claim in word.claims) or self.ledger.ends
        return self._around.users_files(self.repositories()) if may_alert else []

    # ---- plan and apply ----

    def _apply(self, word: OwnersWord, on_protected: Callable[[], None]) -> bool:
        """Plan and send steps until none is left. Return false if one was refused, or had no answer."""
        refusals: dict[object, str] = {}
        is_protected = self.has_reported = False
        has_told_all = not word.is_current or self._tell_of_replaced()
        for _ in range(_MAX_PLANS):
            self._update_known(word)
            steps = plan.plan(self.live, self.known) if word.is_current else plan.ClaimSteps([], [], [], [], [])
            reports = [step for step in steps.reports if not self._was_delivered(step)]
            urgent = _first_untried(refusals, steps.proved, steps.takes, [step for step in reports if step.is_urgent])
            if not urgent and not is_protected:
                is_protected = True
                over_limit = {*step.paths for step in steps.takes if refusals.get(step) == "QUOTA_EXCEEDED"}
                self._show_alerts(word, over_limit)
                on_protected()
            # An earlier holder's part is dropped first, so that no file returns to her for nothing.
            next_steps = urgent or _first_untried(refusals, steps.drops, steps.frees, reports)
            if not next_steps:
                self.has_reported = word.is_current and not reports
                is_answered = has_told_all and (self._merges.is_answered or not word.is_current)
                return is_answered and set(refusals.values()) <= {"QUOTA_EXCEEDED"}
            refused = {_key(step): reason for step in next_steps if (reason := self._send(step))}
            refusals |= refused
            # The answer to a request says nothing about other claims, so wait for the owner's feed.
            if refused or any(map(_concerns_colleague, next_steps)):
                self.owner.catch_up()
            word = self._hear()
            with self.lock:
                self._follow_ends(word)
        return False

    def _update_known(self, word: OwnersWord) -> None:
        """Compute `live` and `known`, and drop what the ledger no longer needs."""
        proved = self._merges.proved(word.claims)
        replaced_by_owner = self._merges.ask(word)
        restored = _versions(self._merges.up_to_date())
        users_files = self._users_files(word)
        with self.lock:
            stored, changes, now = self.ledger, self.clones.changes(), time.time()
            for path, versions in replaced_by_owner.items():
                stored.note_replaced(path, versions)
            existing, own = _versions(changes), ProjectClaims(word.claims).own
            changed = existing.keys() | {file.path for file in users_files}
            stored.ends = ends.still_relevant(stored.ends, own, existing, changed, now)
            stored.replaced = {
                path: one for path, one in stored.replaced.items() if path in existing or one.at > now - KEPT_S
            }
            held = {*listed_paths(claim) for claim in own if claim.is_lockable}
            stored.merged &= held
            has_read_all = all(os.path.isdir(entry.repository) for entry in self.registered().worktrees)
            undecided = set() if has_read_all and not self.clones.has_gaps else stored.inherited - existing.keys()
            stored.inherited &= existing.keys() | (undecided & held)
            # To bring an earlier draft back on top of the merged version is new work.
            replaced = {path: one.versions.difference(restored.get(path, ())) for path, one in stored.replaced.items()}
            ahead_s = now - self._services.hub.now()
            self.known = ProjectClaims(
                word.claims, ahead_s, [*stored.ends], replaced, {*stored.merged}, proved, undecided, now
            )
            self.live = plan.live_changes([*changes, *self._announced], self.known)
            if word.is_current:
                covering = ClaimsByPath(own)
                stored.protected = dict.fromkeys(held, frozenset[str]())
                stored.protected |= {path: versions for path, versions in existing.items() if any(covering.on(path))}

    def _send(self, step: ClaimStep) -> str:
        match step:
            case TakeFiles():
                self._around.register(self._around.open_checkout(step.place.root))
                with self.lock:
                    self.ledger.protected |= _versions(*self.live.get(path, []) for path in step.paths)
                holders = (claim.holder for claim in self.known.held if claim.task_id == step.task_id)
                refusal = self.owner.take(step, next(holders, agent_names.person()))
                if step.lines and not refusal:
                    self._tell_of_absent_holders(step)
                return refusal
            case DropFiles():
                return self.owner.drop(step)
            case FreeFiles():
                if step.is_merged:
                    self._merges.record_freed(step, self.known.replaced)
                refusal = self.owner.free(step)
                part = narrowed(step.claim, set(step.paths))
                if part and step.is_merged and not refusal and not machine_of(step.claim.holder):
                    self.note_end(part, EndCause.MERGED)
                return refusal
            case ReportFiles():
                refusal = self.owner.report(step)
                if not refusal:
                    self._delivered[step.claim.key] = step
                return refusal

    def _tell_of_absent_holders(self, step: TakeFiles) -> None:
        """Warn the user if she has taken a file over from a colleague whose latest changes the owner may lack."""
        claims = ClaimsByPath(claim for claim in self.known.claims if machine_of(claim.holder))
        saved = [path for path in step.paths if self.live[path][0].place.where is not Where.ANNOUNCED]
        for holder in self.owner.away({claim.holder for path in saved for claim in claims.on(path)}):
            paths = [path for path in saved if any(claim.holder == holder for claim in claims.on(path))]
            self._around.tell(step.place.repository, alerts.describe_absent(holder, paths))

    def _tell_of_replaced(self) -> bool:
        """Tell the owner which versions this machine's merged ones have overwritten. Return false without an answer."""
        unreported = {path: one for path, one in self.ledger.replaced.items() if one.unreported_base}
        for base in {one.unreported_base for one in unreported.values()}:
            of_base = {path: one.versions for path, one in unreported.items() if one.unreported_base == base}
            if not self._merges.record(base, of_base):
                return False
        with self.lock:
            self.ledger.replaced |= {path: replace(one, unreported_base="") for path, one in unreported.items()}
        return True

    def _was_delivered(self, step: ReportFiles) -> bool:
        last = self._delivered.get(step.claim.key)
        return last is not None and (last.claim.epoch, last.report) == (step.claim.epoch, step.report)

    # ---- alerts ----

    def _show_alerts(self, word: OwnersWord, over_limit: Collection[ClaimPath]) -> None:
        repositories = self.repositories()
        owners = self._merges.owners_versions(self.live, self._around.alerts(repositories))
        users_files = self._users_files(word)
        with self.lock:
            under_lost = [*map(FileAtRisk.of, self.clones.changes())] if self.known.ends else []
        found = alerts.find(self.live, users_files, under_lost, self.known, owners, over_limit)
        self._around.show(repositories, found)


def _versions(changes: Iterable[UnmergedChange]) -> dict[ClaimPath, frozenset[str]]:
    versions: dict[ClaimPath, frozenset[str]] = {}
    for change in changes:
        versions[change.path] = versions.get(change.path, frozenset()) | change.versions
    return versions


def _key(step: ClaimStep) -> object:
    """Identify a step, so that a refused one is not sent again in the same pass."""
    return step if isinstance(step, TakeFiles) else (step.claim.key, step.claim.epoch, step[1:])


def _first_untried(refusals: Mapping[object, str], *kinds: Sequence[ClaimStep]) -> Sequence[ClaimStep]:
    """Return the steps of the first kind that has any which were not refused yet."""
    untried = ([step for step in steps if not refusals or _key(step) not in refusals] for steps in kinds)
    return next(filter(None, untried), [])


def _concerns_colleague(step: ClaimStep) -> bool:
    """Return true if a step changes another machine's claim."""
    match step:
        case TakeFiles():
            return bool(step.lines)
        case FreeFiles():
            return bool(machine_of(step.claim.holder) or step.claim.earlier)
        case _:
            return isinstance(step, DropFiles)
