"""Claim changed lockable files for this machine's user. Start at `LockableClaims.take`.

Such a "lockable claim" is an ordinary shared claim that lasts until the merge, and `merge_watch` ends it. Each checkout
and branch has its own. The "owner" is the hub that grants a team's claims. Paths are spelled as in claims.
"""

import hashlib
import itertools
import logging
import os
import threading
from collections.abc import Collection
from concurrent import futures
from dataclasses import dataclass, field

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, skew, texts
from synapse_git.base.claim_kinds import LOCKABLE_PREFIX, ClaimKind
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, HUB_AGENT, MAX_DECLARED_PATHS
from synapse_git.base.errors import SynapseError
from synapse_git.claimed_work import tracking
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.core.commands import SendMessage, TakeClaim
from synapse_hub.guard.claims.merge_watch import MergeWatch
from synapse_hub.guard.claims.outdated_files import OutdatedFiles
from synapse_hub.guard.claims.postponed_claims import Place, PostponedClaims, settle
from synapse_hub.guard.claims.presence import Presence
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work, owner_sync
from synapse_hub.threads import in_thread

_TTL_S = 7 * 86_400.0
# A further change renews a claim only this often, since each renewal is written to the journal and sent to the team.
_RENEW_EVERY_S = 3600.0
# How long an edit or a commit waits for its claim. The request goes on in the background.
_WAIT_S = CLIENT_DEADLINE_SECONDS / 4

log = logging.getLogger("synapse_hub")


@dataclass(eq=False)
class LockableClaims:
    """Takes lockable claims for the user ``person``. Thread-safe. Do not call it on the event loop."""

    _services: Services
    _loop: EventLoop
    _checkouts: Checkouts
    _presence: Presence
    _merges: MergeWatch
    _outdated: OutdatedFiles
    postponed: PostponedClaims
    person: str = field(default_factory=agent_names.person)
    _lock: threading.Lock = field(default_factory=threading.Lock)
    _last_warning: str = ""

    def take(self, here: Checkout, paths: Collection[str], *, is_made: bool = True) -> list[str]:
        """Claim files that were changed in ``here``, or that an edit is about to change unless ``is_made``.

        Return warnings for the author. A colleague's claim raises nothing: the usual check refuses the change for it.
        """
        self._merges.expect(here.namespace(create=True), paths)
        place = self.postpone(here, paths)

        def attempt() -> list[str]:
            with self._lock:
                return self._attempt(here, place, set(paths), is_made=is_made)

        attempting = in_thread(attempt)
        futures.wait([attempting], _WAIT_S)
        self.postponed.save()
        # After an error the files still wait, and `retry` logs it.
        return attempting.result() if attempting.done() and not attempting.exception() else []

    def postpone(self, here: Checkout, paths: Collection[str]) -> Place:
        """Have `retry` claim those of ``paths`` that still have unmerged work then."""
        namespace = here.namespace(create=True)
        self._presence.register(self.person, here, here.tree(create=True), namespace)
        work = tracking.begin(here.git_dir)
        identity = repr((here.tree(), here.prefix, work.granted_on))
        return self.postponed.add(Place(identity, here.root, namespace, work, dict.fromkeys(paths, "")))

    def retry(self) -> None:
        """Claim the postponed files that can be claimed by now. Call this in a new thread each time."""
        if self._lock.locked():
            return
        with self._lock:
            for place in self.postponed.places:
                try:
                    self._retry(place)
                except (SynapseError, OSError) as error:
                    log.warning("the lockable files of %s are not claimed yet: %s", place.root, error)
            self.postponed.save()

    def tell_user(self, text: str) -> None:
        """Send a warning to the user, unless it repeats the last one, as it would at each save."""
        if text != self._last_warning:
            self._last_warning = text
            self._loop.wait(self._services.transact(SendMessage(agent=HUB_AGENT, to=self.person, body=text)))

    def _retry(self, place: Place) -> None:
        here = self._checkouts.at(place.root) if os.path.exists(f"{place.root}/.git") else None
        if here is None or here.namespace() != place.namespace:
            place.waiting.clear()
            return
        owner = self._services.team.resolve(place.namespace).remote_owner
        if is_git_writing(here) or (owner and not self._loop.wait(self._services.peer_feeds.is_following(owner))):
            return
        if due := self._due(here, place, set(place.waiting)):
            with_work = self._merges.files_with_work(here, place.work, due)
            settle(place, due - with_work)
            # Their versions could not be checked at the change, if the owner was away or Git was writing.
            in_git = [path.removeprefix(f"{here.prefix}/") for path in Spelling(here).all(with_work)]
            self._outdated.check_save(here, in_git)
            self._merges.expect(place.namespace, with_work)
            for warning in self._attempt(here, place, with_work, is_made=True):
                self.tell_user(warning)

    def _attempt(self, here: Checkout, place: Place, paths: set[str], *, is_made: bool) -> list[str]:
        """Claim ``paths``, or leave them waiting in ``place``. Return a warning if the limit on claims is reached."""
        services, namespace = self._services, place.namespace
        self._loop.wait(services.peer_feeds.wait_for_feeds(namespace))
        owner = services.team.resolve(namespace).remote_owner
        unprotected: list[str] = []
        # An owner that cannot free single files would keep each of them until all are merged.
        if not skew.knows_partial_release(services.team.versions.get(owner)):
            settle(place, paths)
        elif not (owner and services.forwarder.contact.is_away(owner)):
            new = sorted(self._due(here, place, self._renew(here, place, paths)))
            while new:
                task, room = self._task_with_room(place)
                batch, new = new[:room], new[room:]
                if self._request(here, place, task, batch) == "QUOTA_EXCEEDED":
                    unprotected += batch
        if is_made:
            self._merges.stop_expecting(namespace, paths)
        settle(place, unprotected)
        return [_describe_unprotected(here, unprotected)] if unprotected else []

    def _renew(self, here: Checkout, place: Place, paths: set[str]) -> set[str]:
        """Note the new change of those ``paths`` that have a lockable claim already. Return the others."""
        services = self._services
        for claim in services.claims.owned(self.person):
            if not claim.is_lockable or claim.namespace != place.namespace or claim.revoked:
                continue
            if not (again := claim.covered(paths)):
                continue
            paths = paths.difference(again)
            is_leaving = self._merges.note_work(claim.key, place.work, again)
            is_due = claim.lease_expires_at < services.hub.now() + _TTL_S - _RENEW_EVERY_S
            # After a restart, the claim may have ended at a `silent_owner`, which has not reported on it since.
            if is_leaving or is_due or services.claims.silent_owner(claim.key):
                self._request(here, place, claim.task_id, again)
            else:
                settle(place, again)
        return paths

    def _due(self, here: Checkout, place: Place, paths: set[str]) -> set[str]:
        """Return the ``paths`` that need not wait for the end of another claim."""
        claims = self._services.claims
        # In a team, only a shared claim keeps the colleagues out.
        plain = [] if claims.is_in_team(place.namespace) else claims.in_worktree(here.tree())
        for claim in (*claims.of_all_machines(place.namespace), *plain):
            # A `revoked` claim has ended, but delays new grants until its holder's machine has heard of that.
            if claim.revoked or _covers_changes_in(claim, here):
                covered = claim.covered(paths)
                paths = paths.difference(covered)
                if not claim.revoked:
                    place.waiting |= dict.fromkeys(covered, claim.task_id)
        return paths

    def _task_with_room(self, place: Place) -> tuple[str, int]:
        """Return the task of the place's first claim that can take more files, and how many it can take."""
        claims = {claim.task_id: claim for claim in self._services.claims.of_all_machines(place.namespace)}
        for number in itertools.count():
            task = LOCKABLE_PREFIX + hashlib.sha256(f"{place.identity} {number}".encode()).hexdigest()[:8]
            if (claim := claims.get(task)) is None:
                break
            if claim.owner == self.person and not claim.revoked and len(claim.paths) < MAX_DECLARED_PATHS:
                return task, MAX_DECLARED_PATHS - len(claim.paths)
        return task, MAX_DECLARED_PATHS

    def _request(self, here: Checkout, place: Place, task: str, paths: list[str]) -> str:
        """Add ``paths`` to a task. Return the reason of a refusal, or ''.

        After a conflict, the files that no colleague holds wait for `retry`.
        """
        branch = place.work.granted_on.removeprefix(LOCAL)
        command = TakeClaim(
            agent=self.person,
            principal=of_user(os.geteuid()),
            namespace=place.namespace,
            task_id=task,
            paths=tuple(paths),
            add=True,
            until_merged=True,
            ttl_s=_TTL_S,
            origin=here.tree(),
            note=f"lockable, changed on {repo_paths.show(branch)}",
        )
        reason = self._loop.wait(claim_work.take(self._services, command))
        if not reason:
            settle(place, paths)
            self._merges.note_work((place.namespace, task), place.work, paths)
        elif reason == "SCOPE_CONFLICT":
            # A grant is all or nothing, and its refusal names only ten files. So find the others among the claims.
            self._loop.wait(owner_sync.catch_up(self._services, place.namespace))
            # A claim whose merge has just been pulled ends now, and its files go on waiting.
            self._merges.poll(place.namespace)
            for claim in self._services.claims.of_all_machines(place.namespace):
                if machine_of(claim.owner) and not claim.revoked:
                    settle(place, claim.covered(paths))
        return reason


def is_git_writing(here: Checkout) -> bool:
    """Return true if Git may be replacing files. In a slow pull, they differ from HEAD until the last has arrived."""
    return os.path.exists(f"{here.git_dir}/index.lock")


def _covers_changes_in(claim: Claim, here: Checkout) -> bool:
    """Return true for a claim that somebody on this machine has asked for, and whose work may be done in ``here``."""
    # A session's claim does not wait for the merge of what others change in another checkout.
    is_meant_for_here = here.tree() in (claim.worktree, claim.origin) or not agent_names.is_session(claim.owner)
    is_asked_for = claim.kind is ClaimKind.EXPLICIT and not claim.is_lockable
    return is_asked_for and is_meant_for_here and not machine_of(claim.owner)


def _describe_unprotected(here: Checkout, paths: list[str]) -> str:
    files = Spelling(here).all(paths)
    folder = os.path.commonpath([*map(os.path.dirname, files)])
    target = texts.shell_path(folder) if folder else "--whole-worktree"
    claim = f"synapse-git claim {target} --shared --until-merged -C {texts.shell(here.outer.root)}"
    shown = texts.few([*map(repo_paths.show, files)])
    return f"you have reached the limit on claims, so nothing protects {shown}. Claim their folder: {claim}"
