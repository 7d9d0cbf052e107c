"""Remember the changed lockable files that are not claimed yet, across restarts of the hub.

A change of a file with Git's attribute ``lockable`` claims that file. Sometimes the claim has to wait: the hub that
grants the team's claims is unreachable, an earlier claim on the file is still ending, or another claim of this machine
covers the file. The file then stays on a `Waitlist`, and `LockableClaims.retry` claims it later.

Paths are in the form that claims use: relative to the outermost superproject, and case-folded where case is ignored.
"""

import threading
import time
from collections import deque
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import msgspec

from synapse_git.base.versioned_files import Format
from synapse_git.claimed_work.tracking import Work
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.core.events import ClaimGranted, ClaimReleased, Event
from synapse_hub.service.services import Services
from synapse_hub.service.team.claim_records import narrowed, paths_of

_FORMAT = Format(version=1, max_bytes=64 << 20)
_MAX_FORCED_RELEASES = 100


class Waitlist(msgspec.Struct):
    """The files that were changed in one checkout on one branch, and that wait for their claim.

    Attributes:
        identity: a text that identifies the checkout and the branch.
        namespace: the name of the checkout's project.
        work: where to look for the changes later, when the checkout may be on another branch.
        waiting: maps each file to the task id of the claim that covers it meanwhile, or to '' if there is none.
    """

    identity: str
    root: str
    namespace: str
    work: Work
    waiting: dict[str, str] = {}

    def remove(self, paths: Iterable[str]) -> None:
        """Take ``paths`` off the list, because they are claimed now or need no claim."""
        for path in paths:
            self.waiting.pop(path, None)


class _Stored(msgspec.Struct):
    places: list[Waitlist]


class _ForcedRelease(NamedTuple):
    """A ``claim``, or a part of one, that this machine has released by force ``at`` a Unix time."""

    claim: Claim
    at: float


class PostponedClaims:
    """Keeps the waitlists in a file in the hub's ``state`` directory. Changes are in memory until `save`.

    Thread-safe.
    """

    def __init__(self, services: Services, state: str) -> None:
        self._services = services
        self._path = f"{state}/postponed-claims.json"
        self._lock = threading.Lock()
        stored = _FORMAT.load(self._path, _Stored)
        self.waitlists = stored.places if stored else []
        self._last_saved = msgspec.to_builtins(self.waitlists)
        self._forced_releases = deque[_ForcedRelease](maxlen=_MAX_FORCED_RELEASES)
        services.hub.subscribe(self._on_journal_events)
        services.leases.on_taken_away.append(self._on_taken_away)

    def add(self, new: Waitlist) -> Waitlist:
        """Add the files of ``new`` to the waitlist of their checkout and branch, and return that waitlist."""
        with self._lock:
            for waitlist in self.waitlists:
                if waitlist.identity == new.identity and waitlist.namespace == new.namespace:
                    waitlist.waiting |= new.waiting
                    return waitlist
            self.waitlists = [*self.waitlists, new]
            return new

    def save(self) -> None:
        """Drop the empty waitlists, and write the others to disk if they have changed."""
        with self._lock:
            self.waitlists = [waitlist for waitlist in self.waitlists if waitlist.waiting]
            content = msgspec.to_builtins(self.waitlists)
            if content == self._last_saved:
                return
            if _FORMAT.store(self._path, _Stored(self.waitlists)):
                self._last_saved = content

    # Usually a waiting file is claimed as soon as the claim that covers it has ended. But if somebody has ended that
    # claim by force, a new claim would undo her decision. And after a merge, nothing is left to protect. The methods
    # below take such files off the waitlists.

    def before_forced_release(self, command: ReleaseClaim, claim: Claim) -> None:
        """React to a forced release from this machine. That is also how a failed `synapse-git run` ends its claim."""
        released = msgspec.structs.replace(claim, paths=command.paths or claim.paths)
        self._forced_releases.append(_ForcedRelease(released, time.time()))
        self._forget_files_under(released)

    def was_forced_since(self, here: Checkout, path: str, at: float) -> bool:
        """Return true if a claim on a file was released by force after the Unix time ``at``. ``path`` is Git's path.

        A `synapse-git run` may write a file and fail at once. The file watcher then reports the change only after the
        claim has ended.
        """
        later = (release.claim for release in self._forced_releases.copy() if release.at >= at)
        return any(claim.namespace == here.namespace() and claim.covered([here.spell(path)]) for claim in later)

    def _on_taken_away(self, former_claims: list[Claim]) -> None:
        """After news from the team's hub, find which paths of this machine's ``former_claims`` it has lost."""
        for former in former_claims:
            current = self._services.claims.state().claims.get(former.key)
            kept_paths = paths_of(current) if current else set()
            if lost_part := narrowed(former, paths_of(former) - kept_paths):
                self._forget_files_under(lost_part)

    def _on_journal_events(self, events: Sequence[Event]) -> None:
        """React when a claim that this hub has granted is merged, or is taken from its holder."""
        for event in events:
            # To force some paths out of a claim, the hub first splits them off as a claim with `part_of`.
            if isinstance(event, ClaimGranted) and event.part_of:
                self._forget_files_under(event.claim)
            elif isinstance(event, ClaimReleased):
                is_released_by_other = event.by != event.owner
                if event.merged or is_released_by_other:
                    self._forget_files_waiting_for(event)

    def _forget_files_under(self, claim: Claim) -> None:
        """Take the files under ``claim`` off the waitlists, if they were waiting for a claim to end."""
        for waitlist in self.waitlists:
            if waitlist.namespace == claim.namespace:
                waiting_for_a_claim = [path for path, task_id in waitlist.waiting.copy().items() if task_id]
                waitlist.remove(claim.covered(waiting_for_a_claim))

    def _forget_files_waiting_for(self, ended: ClaimReleased) -> None:
        for waitlist in self.waitlists:
            if waitlist.namespace == ended.namespace:
                waitlist.remove([path for path, task_id in waitlist.waiting.copy().items() if task_id == ended.task_id])
