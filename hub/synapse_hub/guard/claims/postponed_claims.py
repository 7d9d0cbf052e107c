"""Remember the changed lockable files that have no lockable claim yet, across restarts of the hub.

A file waits here while the team's owner is away, while a merged claim on it has not quite ended, and while another
claim of this machine covers it. `lockable_claims` claims it afterwards. Paths are spelled as in claims.
"""

import threading
import time
from collections import deque
from collections.abc import Iterable, Sequence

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
_MAX_FORCED = 100


class Place(msgspec.Struct):
    """A checkout and a branch in which lockable files were changed.

    Attributes:
        identity: the same for all changes in that checkout and branch.
        work: where to look for those changes later, when the checkout may be on another branch.
        waiting: each file that waits, with the task whose claim covers it, or ''.
    """

    identity: str
    root: str
    namespace: str
    work: Work
    waiting: dict[str, str] = {}


class _Stored(msgspec.Struct):
    places: list[Place]


class PostponedClaims:
    """The file in the hub's ``state`` directory. Thread-safe. Changes are in memory until `save`."""

    def __init__(self, services: Services, state: str) -> None:
        self._services = services
        self._path = f"{state}/postponed-claims.json"
        self._lock = threading.Lock()
        stored = _FORMAT.load(self._path, _Stored)
        self.places = stored.places if stored else []
        self._saved = msgspec.to_builtins(self.places)
        # The latest claims that this machine has ended by force, each with the Unix time of that.
        self._forced = deque[tuple[Claim, float]](maxlen=_MAX_FORCED)
        services.hub.subscribe(self._follow)
        services.leases.on_taken_away.append(self._drop_taken)

    def add(self, new: Place) -> Place:
        """Let the files of ``new`` wait, and return the place that has them now."""
        with self._lock:
            for place in self.places:
                if (place.identity, place.namespace) == (new.identity, new.namespace):
                    place.waiting |= new.waiting
                    return place
            self.places = [*self.places, new]
            return new

    def save(self) -> None:
        with self._lock:
            self.places = [place for place in self.places if place.waiting]
            present = msgspec.to_builtins(self.places)
            if present != self._saved and _FORMAT.store(self._path, _Stored(self.places)):
                self._saved = present

    # ---- a covering claim that is forced away, has failed or is merged has no successor ----

    def drop_covered(self, claim: Claim) -> None:
        """Forget the files that ``claim`` covers."""
        for place in self.places:
            if place.namespace == claim.namespace:
                settle(place, claim.covered([path for path, task in place.waiting.copy().items() if task]))

    def _drop_taken(self, earlier: list[Claim]) -> None:
        """Forget the files that this machine's ``earlier`` claims have covered, and that it no longer holds."""
        for claim in earlier:
            kept = self._services.claims.state().claims.get(claim.key)
            if taken := narrowed(claim, paths_of(claim).difference(paths_of(kept) if kept else ())):
                self.drop_covered(taken)

    def before_forced_release(self, command: ReleaseClaim, claim: Claim) -> None:
        """React to a forced release from this machine. That is also how a failed `synapse-git run` ends its claim."""
        ended = msgspec.structs.replace(claim, paths=command.paths or claim.paths)
        self._forced.append((ended, time.time()))
        self.drop_covered(ended)

    def was_forced_since(self, here: Checkout, path: str, at: float) -> bool:
        """Return true if a claim on the file ``path`` of ``here`` was ended by force after the Unix time ``at``.

        A run may write a file and fail at once. The watcher then reports the change only after the claim has ended.
        """
        later = (claim for claim, ended_at in self._forced.copy() if ended_at >= at)
        return any(claim.namespace == here.namespace() and claim.covered([here.spell(path)]) for claim in later)

    def _follow(self, events: Sequence[Event]) -> None:
        """React to what others have taken from the claims that this hub has granted."""
        for event in events:
            if isinstance(event, ClaimGranted) and event.part_of:
                self.drop_covered(event.claim)
            elif isinstance(event, ClaimReleased) and (event.merged or event.by != event.owner):
                for place in self.places:
                    settle(place, [path for path, task in place.waiting.copy().items() if task == event.task_id])


def settle(place: Place, paths: Iterable[str]) -> None:
    """End the wait of ``paths``."""
    for path in paths:
        place.waiting.pop(path, None)
