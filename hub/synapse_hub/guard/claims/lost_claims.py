"""Alert the user if her claim is gone while she has work under it, and she has neither released nor merged it.

A claim may expire, be taken away, or be forgotten by the team's owner. In each case the holder gets a notice, which is
a message from the hub. But a person seldom reads her inbox, and by then the claim's paths are no longer known. So this
module remembers what her claims have covered, and turns such a notice into an alert. Start at `LostClaims.poll`.
"""

import threading
from collections import deque
from collections.abc import Collection, Sequence
from contextlib import suppress
from itertools import product

import msgspec
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import os_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.base.versioned_files import Format
from synapse_git.client import base_versions
from synapse_git.merging import merged_branches
from synapse_git.repo import checkout, commit_lists, git, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_git.repo.unused_worktrees import is_unused
from synapse_git.views.claim_alerts import AlertCause
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.events import Event, MessageSent
from synapse_hub.guard.claims.alerts import Alerts
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.merge_watch import MergeWatch
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Checkouts
from synapse_hub.service.services import Services
from synapse_hub.service.team.claim_records import narrowed, paths_of

_FORMAT = Format(version=1, max_bytes=64 << 20)
_MAX_ENDED = 1000


class _Reservation(msgspec.Struct, frozen=True):
    """A claim of the user, or a part of one. ``work`` has its files that were found unmerged, spelled as in claims."""

    claim: Claim
    work: frozenset[str] = frozenset()


class _Stored(msgspec.Struct):
    """The user's claims, and the number ``seq`` of the journal's event up to which her notices were handled."""

    held: list[_Reservation] = []
    seq: int = 0


class LostClaims:
    """Keeps the alerts about the user's lost claims up to date. ``state`` is the hub's state directory."""

    def __init__(
        self, services: Services, checkouts: Checkouts, ends: ClaimEnds, merges: MergeWatch, alerts: Alerts, state: str
    ) -> None:
        self._services = services
        self._checkouts = checkouts
        self._ends = ends
        self._merges = merges
        self._alerts = alerts
        self._person = agent_names.person()
        self._polling = threading.Lock()
        # Her claims at the last poll. They are stored, since a claim may end while this hub is not running.
        self._path = f"{state}/persons-claims.json"
        stored = _FORMAT.load(self._path, _Stored) or _Stored()
        self._held = {one.claim.key: one for one in stored.held}
        # For each task, the part of its claim that has ended last, for whatever reason. The notice may come later.
        self._ended: dict[TaskKey, _Reservation] = {}
        self._messages = deque(one.sent for one in services.hub.state.mail.box(self._person) if one.seq > stored.seq)
        services.hub.subscribe(self._note_messages)
        # A team's claim may be granted and taken away between two polls.
        services.claims.subscribe(self._note_end)

    def _note_messages(self, events: Sequence[Event]) -> None:
        self._messages.extend(event for event in events if isinstance(event, MessageSent) and event.to == self._person)

    def _note_end(self, part: Claim) -> None:
        if part.owner == self._person:
            self._ended[part.key] = replace(self._held.get(part.key, _Reservation(part)), claim=part)
            trim(self._ended, _MAX_ENDED)

    def poll(self) -> None:
        """Add an alert for each new notice of a loss, and drop those of files that she has claimed again or merged.

        This reads disks, so call it in a new thread each time.
        """
        if self._polling.locked():
            return
        with self._polling:
            # A claim ends before its notice is sent. So take the notices first, and then look for the ends.
            messages = [self._messages.popleft() for _ in range(len(self._messages))]
            if self._compare_claims() or messages:
                _FORMAT.store(self._path, _Stored([*self._held.values()], self._services.hub.state.seq))
            for sent, ended in product(messages, [*self._ended.values()]):
                if notices.tells_of_loss(sent, ended.claim):
                    self._alert(ended, sent.body)
            self._alerts.review(self._checkouts, AlertCause.LOST, self._still_at_risk, self._held)

    def _compare_claims(self) -> bool:
        """Note which paths have left her claims since the last poll. Return true if her claims have changed."""
        held = {}
        for claim in self._services.claims.owned(self._person):
            # The command of a `run`, which has a `process`, reports the loss of its claim itself.
            if claim.worktree != NAMES_TREE and not claim.process:
                work = self._merges.unfinished(claim.key)
                held[claim.key] = _Reservation(replace(claim, checkpoint=None, report=None), work)
        for key, before in self._held.items():
            kept = paths_of(held[key].claim) if key in held else set()
            if part := narrowed(before.claim, paths_of(before.claim) - kept):
                self._note_end(part)
        previous, self._held = self._held, held
        return held != previous

    def _alert(self, ended: _Reservation, notice: str) -> None:
        """Alert the user to the work under a lost claim, in the checkout in which she took that claim."""
        entry = self._services.hub.state.worktrees.get(ended.claim.worktree or ended.claim.origin)
        if entry is None:
            return
        with suppress(SynapseError, OSError):
            here = self._checkouts.at(os_paths.from_wire(entry.root))
            files = Spelling(here).all(ended.claim.covered(ended.work | self._ends.unfinished(here)))
            unprotected = self._unclaimed(here, files)
            self._alerts.add(here, AlertCause.LOST, unprotected, "no longer claimed", texts.safe(notice, most=None))

    def _still_at_risk(self, here: Checkout, paths: Collection[str]) -> set[str]:
        unclaimed = self._unclaimed(here, paths)
        return unclaimed if unclaimed and self._has_work(here, unclaimed) else set()

    def _unclaimed(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that none of her present claims covers in ``here``."""
        trees = ("", here.tree()), (here.namespace(), "")
        claims = [held.claim for held in self._held.values() if held.claim.tree in trees]
        return {path for path in paths if not any(claim.covered([here.spell(path)]) for claim in claims)}

    def _has_work(self, here: Checkout, paths: set[str]) -> bool:
        """Return true if one of ``paths`` has uncommitted or unmerged work in the clone of ``here``."""
        lookup = CheckoutLookup(self._checkouts, here)
        in_use = (there for there in lookup.worktrees(here) if there is here or not is_unused(there.git_dir))
        if any(self._ends.unfinished(there).intersection(in_tree([*paths], here)) for there in in_use):
            return True
        # The commits of a file in a submodule are not searched, so its work may be unmerged.
        is_in_submodule = any(checkout.root_around(f"{here.root}/{path}") != here.root for path in paths)
        if is_in_submodule or not (base := base_versions.find(here)):
            return True
        unmerged = "--branches", "HEAD", "--glob=refs/stash*", f"^{base.ref.commit}"
        newest = commit_lists.ids(git.offline(here.root), *unmerged, pathspecs=uncommitted.specs(paths), limit=1)
        # After a squash or a rebase, the base has that commit's changes without the commit.
        return not all(merged_branches.has_changes_of(here.common_dir, base.ref.commit, one) for one in newest)
