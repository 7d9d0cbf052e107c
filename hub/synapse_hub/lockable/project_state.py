"""Hold what this machine knows of one project, and bring it up to date. Start at `ProjectState`.

There are three sources: the clones on this machine, the "owner" (the hub that grants the project's claims), and the
ledger, which stores what neither can tell later. A "version" is the id of one unmerged change of a file.

A pass of the project's worker calls `hear` and `observe`, then `prepare_plan` before each plan, `follow_ends` after
each request to the owner, and `save` at its end. `ledger_updates` has the rules by which these change the ledger.
"""

import os
import threading
import time
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable import ends, ledger, ledger_updates, plan
from synapse_hub.lockable.changes import ChangesByPath, ClaimPath, UnmergedChange
from synapse_hub.lockable.clones import ProjectClones, ProjectWorktrees
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.known_claims import ProjectClaims
from synapse_hub.lockable.ledger_updates import PresentWork, VersionsOfFiles, versions_of
from synapse_hub.lockable.owner import OwnersWord, ProjectOwner
from synapse_hub.lockable.scope import Scope
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.worktrees import GUARD


class PlanFacts(NamedTuple):
    """What a plan needs besides the owner's claims and the ledger.

    Attributes:
        proved: see `ProjectClaims.proved`.
        replaced: the versions that merged ones have overwritten, as the owner has recorded them.
        up_to_date: the changes that were made on their file's last merged version.
        users_files: the user's uncommitted files, lockable or not.
        announced: the changes that agents are about to make.
    """

    proved: Mapping[tuple[str, int], Collection[ClaimPath]]
    replaced: Mapping[ClaimPath, Collection[str]]
    up_to_date: Sequence[UnmergedChange]
    users_files: Collection[ClaimPath]
    announced: Sequence[UnmergedChange]


class ProjectState:
    """Shared by the project's worker and the hooks' threads. ``state_dir`` is the hub's state directory.

    Attributes:
        lock: held to change the ledger or to read a clone. Other threads than the worker also hold it to read the
            ledger. The public methods take it themselves.
        live: the changes that called for a claim at the last plan.
        known: the claims at the last plan. Like ``live``, it is replaced and never changed in place.
    """

    def __init__(
        self, services: Services, loop: EventLoop, around: Surroundings, state_dir: str, namespace: str
    ) -> None:
        self.namespace = namespace
        self.lock = threading.Lock()
        self.owner = ProjectOwner(services, loop, namespace)
        self.ledger = ledger.load(state_dir, namespace)
        self.clones = ProjectClones(namespace, self.ledger, around.open_checkout)
        self.live: ChangesByPath = {}
        self.known = ProjectClaims()
        self._services = services
        self._state_dir = state_dir
        self._saved_content: dict[str, object] | None = None

    def registered(self) -> ProjectWorktrees:
        """Return the project's guarded checkouts, as the hub has registered them."""
        hub = self._services.hub
        entries = [entry for entry in hub.state.worktrees.values() if entry.namespace == self.namespace]
        guarded = [entry for entry in entries if GUARD in entry.layers and entry.repository and not is_scratch(entry)]
        clock_ahead_s = time.time() - hub.now()
        return ProjectWorktrees(guarded, clock_ahead_s, is_team=self._services.claims.is_in_team(self.namespace))

    def repositories(self) -> set[str]:
        """Return the common git dirs of the clones that the hub or the ledger knows."""
        registered = {os.path.realpath(entry.repository) for entry in self.registered().worktrees}
        return registered | {clone.repository for clone in self.ledger.clones.values()}

    def save(self) -> None:
        """Write the ledger if it has changed."""
        with self.lock:
            # `seq` grows with each event of the hub. That alone is not worth a write.
            content = msgspec.to_builtins(replace(self.ledger, seq=0))
            if content == self._saved_content:
                return
            if ledger.store(self._state_dir, self.namespace, self.ledger):
                self._saved_content = content

    # ---- claims and their ends ----

    def hear(self) -> OwnersWord:
        """Return the owner's claims, and the hub's new messages to the holders on this machine."""
        holders = {claim.holder for claim in self.ledger.claims}
        holders |= {end.claim.holder for end in self.ledger.ends}
        return self.owner.word(holders, self.ledger.seq)

    def note_end(self, part: Claim, cause: EndCause) -> None:
        """Remember that this machine is ending a claim, or a part of one."""
        with self.lock:
            existing = versions_of(self.clones.changes())
            self.ledger.ends.append(ends.of_part(part, cause, existing, time.time()))

    def follow_ends(self, word: OwnersWord) -> None:
        """Remember the claims of this machine that have ended since the owner was last heard, and why."""
        if word.is_current:
            with self.lock:
                ledger_updates.follow_ends(self.ledger, self._claims_to_remember(word), word, time.time())

    def _claims_to_remember(self, word: OwnersWord) -> list[Claim]:
        """Return this machine's claims whose end would matter, with their times by the wall clock."""
        own = ProjectClaims(word.claims).own
        # Without lockable files, an end matters only for the alert that the user has lost her claim.
        if not self.clones.with_lockable:
            person = agent_names.person()
            own = [claim for claim in own if claim.holder == person]
        # Each change of these claims causes a write of the ledger. So round the times, and leave out what an end does
        # not need.
        clock_ahead_s = round(time.time() - self._services.hub.now())
        return [replace(claim.shifted(clock_ahead_s), report=None, checkpoint=None) for claim in own]

    # ---- reading the clones ----

    def observe(self, word: OwnersWord, hints: Hints) -> None:
        """Bring the ledger up to date with the owner's claims and with the clones."""
        self.follow_ends(word)
        with self.lock:
            ledger_updates.inherit_unseen(self.ledger, ProjectClaims(word.claims).held)
            lost = self._lost_typed_claims()
            scope = Scope(lost=lost, inherited=frozenset(self.ledger.inherited))
            # A clone without lockable files may still have a change under a lost claim, or prove a reported merge.
            needs_all = bool(lost) or any(has_reported_files(claim) for claim in word.claims)
            self.clones.observe(self.registered(), hints, scope, needs_all=needs_all)
            for clone in self.clones.by_key.values():
                ledger_updates.note_merged(self.ledger, clone.here, clone.take_merged())

    def _lost_typed_claims(self) -> list[Claim]:
        """Return the claims that the user has made with ``claim``, and that have ended against her will.

        She gets an alert about each change under them. So their files are observed even if they are not lockable.
        """
        return [end.claim for end in self.ledger.ends if end.is_alarming and not end.claim.is_lockable]

    # ---- the inputs of a plan ----

    def prepare_plan(self, word: OwnersWord, facts: PlanFacts) -> None:
        """Drop what the ledger no longer needs, and then compute `known` and `live` from it."""
        with self.lock:
            now = time.time()
            changes = self.clones.changes()
            existing = versions_of(changes)
            own = ProjectClaims(word.claims).own
            undecided = self._undecided(existing)

            for path, versions in facts.replaced.items():
                self.ledger.note_replaced(path, versions)
            present = PresentWork(own, existing, facts.users_files, undecided)
            ledger_updates.prune(self.ledger, present, now)
            if word.is_current:
                ledger_updates.note_protected(self.ledger, own, existing)

            self.known = self._known_claims(word, facts, undecided, now)
            self.live = plan.live_changes([*changes, *facts.announced], self.known)

    def _undecided(self, existing: VersionsOfFiles) -> set[ClaimPath]:
        """Return the files that must not be freed yet, because their change may be in a clone that cannot be read.

        That concerns only the files whose claim is older than the ledger. For all others, it has the last known change.
        """
        are_all_there = all(os.path.isdir(entry.repository) for entry in self.registered().worktrees)
        if are_all_there and not self.clones.has_gaps:
            return set()
        return self.ledger.inherited - existing.keys()

    def _known_claims(self, word: OwnersWord, facts: PlanFacts, undecided: set[ClaimPath], now: float) -> ProjectClaims:
        """Combine the owner's claims with copies of the ledger's fields, which other threads can then read freely."""
        # To bring an overwritten version back on top of the merged one is a new change.
        brought_back = versions_of(facts.up_to_date)
        obsolete = {
            path: record.versions.difference(brought_back.get(path, ()))
            for path, record in self.ledger.replaced.items()
        }
        return ProjectClaims(
            claims=word.claims,
            clock_ahead_s=now - self._services.hub.now(),
            ends=list(self.ledger.ends),
            replaced=obsolete,
            merged=set(self.ledger.merged),
            proved=facts.proved,
            undecided=undecided,
            now=now,
        )


def has_reported_files(claim: Claim) -> bool:
    """Return true for a lockable claim whose report lists versions, so that their merge can be proved."""
    return bool(claim.is_lockable and claim.report and claim.report.files)
