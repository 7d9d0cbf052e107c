"""Alert the user if her claim is gone while she still has unmerged changes of its files, and did not release it.

A claim may expire, be taken away, or be forgotten by the hub that grants the team's claims. In each case the hub sends
a message to the holder's inbox. But a person seldom reads that inbox, and by then the claim's paths are no longer
known. So this module remembers what her claims have covered, and turns such a message into an alert (see `alerts`).
Start at `LostClaims.poll`.
"""

import threading
from collections import deque
from collections.abc import Collection, Sequence
from contextlib import suppress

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
from synapse_git.repo import checkout, commit_lists, git, uncommitted, unused_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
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


class _ClaimWithWork(msgspec.Struct, frozen=True):
    """A claim of the user, or a part of one. ``work`` has its files that had uncommitted or unmerged changes."""

    claim: Claim
    work: frozenset[str] = frozenset()


class _Stored(msgspec.Struct):
    """The user's claims, and the number ``seq`` of the journal's event up to which her messages were handled."""

    held: list[_ClaimWithWork] = []
    seq: int = 0


class LostClaims:
    """Keeps the alerts about the user's lost claims up to date. ``state`` is the hub's state directory."""

    def __init__(
        self, services: Services, checkouts: Checkouts, ends: ClaimEnds, merges: MergeWatch, alerts: Alerts, state: str
    ) -> None:
        self._services = services
        self._checkouts = checkouts
        self._claim_ends = ends
        self._merges = merges
        self._alerts = alerts
        self._person = agent_names.person()
        self._polling = threading.Lock()
        # Her claims at the last poll. They are stored, since a claim may end while this hub is not running.
        self._path = f"{state}/persons-claims.json"
        stored = _FORMAT.load(self._path, _Stored) or _Stored()
        self._held = {held.claim.key: held for held in stored.held}
        # For each task, the part of its claim that ended last, for any reason. The message about it may come later.
        self._ended: dict[TaskKey, _ClaimWithWork] = {}
        inbox = services.hub.state.mail.box(self._person)
        self._new_messages = deque(mail.sent for mail in inbox if mail.seq > stored.seq)
        services.hub.subscribe(self._collect_messages)
        # Polling is not enough: a team's claim may be granted and taken away between two polls.
        services.claims.subscribe(self._remember_ended)

    def _collect_messages(self, events: Sequence[Event]) -> None:
        for event in events:
            if isinstance(event, MessageSent) and event.to == self._person:
                self._new_messages.append(event)

    def _remember_ended(self, ended_part: Claim) -> None:
        if ended_part.owner != self._person:
            return
        held = self._held.get(ended_part.key)
        self._ended[ended_part.key] = _ClaimWithWork(ended_part, held.work if held else frozenset())
        trim(self._ended, _MAX_ENDED)

    def poll(self) -> None:
        """Add alerts for each new message about a lost claim. Drop those of files that are claimed again or merged.

        This reads disks, so call it in a new thread each time.
        """
        if self._polling.locked():
            return
        with self._polling:
            # A claim ends before its message is sent. If the messages are taken first, the refresh sees all their ends.
            messages = [self._new_messages.popleft() for _ in range(len(self._new_messages))]
            have_claims_changed = self._refresh_claims()
            if have_claims_changed or messages:
                _FORMAT.store(self._path, _Stored(list(self._held.values()), self._services.hub.state.seq))
            ended_claims = list(self._ended.values())
            for message in messages:
                for ended in ended_claims:
                    if notices.tells_of_loss(message, ended.claim):
                        self._alert(ended, message.body)
            self._alerts.review(self._checkouts, AlertCause.LOST, self._still_at_risk, other_input=self._held)

    def _refresh_claims(self) -> bool:
        """Read her claims, and remember the parts that have ended since the last poll. Return true if any changed."""
        current = self._current_claims()
        for key, earlier in self._held.items():
            kept_paths = paths_of(current[key].claim) if key in current else set()
            if ended_part := narrowed(earlier.claim, paths_of(earlier.claim) - kept_paths):
                self._remember_ended(ended_part)
        previous, self._held = self._held, current
        return current != previous

    def _current_claims(self) -> dict[TaskKey, _ClaimWithWork]:
        current = {}
        for claim in self._services.claims.owned(self._person):
            # A claim on a name, such as an issue or a port, has no files.
            is_on_name = claim.worktree == NAMES_TREE
            # `synapse-git run` itself reports the loss of its claim.
            belongs_to_run = bool(claim.process)
            if is_on_name or belongs_to_run:
                continue
            without_bulky_fields = replace(claim, checkpoint=None, report=None)
            current[claim.key] = _ClaimWithWork(without_bulky_fields, self._merges.unfinished(claim.key))
        return current

    def _alert(self, ended: _ClaimWithWork, message: str) -> None:
        """Alert the user to her changed files under a lost claim, in the checkout in which she took that claim."""
        # A claim for the whole project has no `worktree`. Its `origin` is where it was taken.
        worktree_id = ended.claim.worktree or ended.claim.origin
        worktree = self._services.hub.state.worktrees.get(worktree_id)
        if worktree is None:
            return
        with suppress(SynapseError, OSError):
            here = self._checkouts.at(os_paths.from_wire(worktree.root))
            changed = ended.work | self._uncommitted_files(here)
            # Claims may have case-folded paths. `Spelling` restores the real case.
            changed_under_claim = Spelling(here).all(ended.claim.covered(changed))
            unprotected = self._unclaimed(here, changed_under_claim)
            self._alerts.add(here, AlertCause.LOST, unprotected, "no longer claimed", texts.safe(message, most=None))

    def _still_at_risk(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return all unclaimed ``paths`` as long as one of them has uncommitted or unmerged changes."""
        unclaimed = self._unclaimed(here, paths)
        if not unclaimed:
            return set()
        if self._has_uncommitted_changes(here, unclaimed) or _may_have_unmerged_commits(here, unclaimed):
            return unclaimed
        return set()

    def _unclaimed(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that none of her present claims covers in ``here``."""
        # `Claim.tree` says where a claim applies. It is a pair of a project's name and a worktree's id, with one empty.
        this_checkout = ("", here.tree())
        whole_project = (here.namespace(), "")
        claims = [held.claim for held in self._held.values() if held.claim.tree in (this_checkout, whole_project)]

        def is_claimed(path: str) -> bool:
            return any(claim.covered([here.spell(path)]) for claim in claims)

        return {path for path in paths if not is_claimed(path)}

    def _has_uncommitted_changes(self, here: Checkout, paths: set[str]) -> bool:
        """Return true if one of ``paths`` is changed in ``here``, or in another worktree of its clone still in use."""
        for worktree in CheckoutLookup(self._checkouts, here).worktrees(here):
            if worktree is not here and unused_worktrees.is_unused(worktree.git_dir):
                continue
            if self._uncommitted_files(worktree).intersection(in_tree(list(paths), here)):
                return True
        return False

    def _uncommitted_files(self, here: Checkout) -> set[str]:
        """Return the files with uncommitted changes. Like the result of `in_tree`, they are in the form of claims."""
        return self._claim_ends.unfinished(here)


def _may_have_unmerged_commits(here: Checkout, paths: set[str]) -> bool:
    """Return true if a branch or a stash has a change of ``paths`` that the base branch lacks, or if in doubt."""
    # The commits of a submodule are not searched.
    if any(_is_in_submodule(here, path) for path in paths):
        return True
    base = base_versions.find(here)
    if not base:
        return True
    not_in_base = ("--branches", "HEAD", "--glob=refs/stash*", f"^{base.ref.commit}")
    newest_commits = commit_lists.ids(git.offline(here.root), *not_in_base, pathspecs=uncommitted.specs(paths), limit=1)
    if not newest_commits:
        return False
    # After a squash or a rebase, the base has that commit's changes without the commit.
    return not merged_branches.has_changes_of(here.common_dir, base.ref.commit, newest_commits[0])


def _is_in_submodule(here: Checkout, path: str) -> bool:
    return checkout.root_around(f"{here.root}/{path}") != here.root
