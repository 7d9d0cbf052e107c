"""Claim changed lockable files for this machine's user. Start at `LockableClaims.take`.

Git cannot merge two changes of a picture, so a project gives such files Git's attribute ``lockable``. A change of one
takes a "lockable claim". That is an ordinary claim for the whole project, which `merge_watch` ends once the change is
merged. Each checkout and branch has its own. A file that cannot be claimed at once stays on a `Waitlist`.

`MergeWatch` runs in another thread, and frees each claimed file in which it finds no change. Two calls keep it from
freeing a file too early. Before a request, `expect` holds the file until `stop_expecting`, or for ten minutes at most.
After a grant, `note_work` says in which checkout and on which branch the change is.

A "namespace" is a project's name. In a team, the hub of one machine grants all claims, and is called the "owner".
Paths are in the form that claims use: relative to the outermost superproject, and case-folded where case is ignored.
"""

import hashlib
import itertools
import logging
import os
import threading
from collections.abc import Collection
from concurrent import futures
from dataclasses import dataclass, field
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import LOCKABLE_PREFIX, ClaimKind
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, HUB_AGENT, MAX_DECLARED_PATHS
from synapse_git.base.errors import SynapseError
from synapse_git.claimed_work import tracking
from synapse_git.repo import uncommitted
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.core.commands import SendMessage, TakeClaim
from synapse_hub.guard.claims.merge_watch import MergeWatch
from synapse_hub.guard.claims.outdated_files import OutdatedFiles
from synapse_hub.guard.claims.postponed_claims import PostponedClaims, Waitlist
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


class _TaskWithRoom(NamedTuple):
    """The id of a lockable claim, which need not exist yet, and the number of files that still fit into it."""

    task_id: str
    room: int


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

    def take(self, here: Checkout, paths: Collection[str], *, is_before_edit: bool = False) -> list[str]:
        """Claim files that were changed in ``here``. With ``is_before_edit``, an edit is only about to change them.

        Return warnings for the author. If a colleague holds a file, this raises nothing: the guard's usual check of
        claims refuses the change.
        """
        waitlist = self.postpone(here, paths)
        self._merges.expect(waitlist.namespace, paths)

        def claim_under_lock() -> list[str]:
            with self._lock:
                return self._try_to_claim(here, waitlist, set(paths), is_before_edit=is_before_edit)

        attempt = in_thread(claim_under_lock)
        futures.wait([attempt], _WAIT_S)
        self.postponed.save()
        # After an error the files are still on the waitlist. `retry` tries again, and logs the error if it recurs.
        has_succeeded = attempt.done() and not attempt.exception()
        return attempt.result() if has_succeeded else []

    def postpone(self, here: Checkout, paths: Collection[str]) -> Waitlist:
        """Put ``paths`` on their waitlist, and return it. `retry` claims those that still have unmerged changes."""
        namespace = here.namespace(create=True)
        worktree_id = here.tree(create=True)
        self._presence.register(self.person, here, worktree_id, namespace)
        work = tracking.begin(here.git_dir)
        checked_out_ref = work.granted_on
        # `prefix` is the path of a submodule in its superproject.
        identity = repr((here.tree(), here.prefix, checked_out_ref))
        covered_by_no_task = dict.fromkeys(paths, "")
        return self.postponed.add(Waitlist(identity, here.root, namespace, work, waiting=covered_by_no_task))

    def retry(self) -> None:
        """Claim the postponed files that can be claimed by now. Call this in a new thread each time."""
        if self._lock.locked():
            return
        with self._lock:
            for waitlist in self.postponed.waitlists:
                try:
                    self._retry(waitlist)
                except (SynapseError, OSError) as error:
                    log.warning("the lockable files of %s are not claimed yet: %s", waitlist.root, error)
            self.postponed.save()

    def tell_user(self, text: str) -> None:
        """Send a warning to the user, unless it repeats the last one, as it would at each save."""
        if text != self._last_warning:
            self._last_warning = text
            self._loop.wait(self._services.transact(SendMessage(agent=HUB_AGENT, to=self.person, body=text)))

    def _retry(self, waitlist: Waitlist) -> None:
        here = self._checkouts.at(waitlist.root) if os.path.exists(f"{waitlist.root}/.git") else None
        if here is None or here.namespace() != waitlist.namespace:
            # The checkout was deleted, or has moved to another project.
            waitlist.waiting.clear()
            return
        remote_owner = self._services.team.resolve(waitlist.namespace).remote_owner
        if is_git_writing(here):
            return
        if remote_owner and not self._is_connected_to(remote_owner):
            return
        claimable = self._claimable_now(here, waitlist, set(waitlist.waiting))
        if not claimable:
            return
        unmerged = self._merges.files_with_work(here, waitlist.work, claimable)
        waitlist.remove(claimable - unmerged)
        # If the owner was unreachable at the change, or Git was writing, nobody has checked for newer versions yet.
        # That check compares HEAD, so it says nothing about a change that was left on another branch.
        self._outdated.check_save(here, _changed_in_checkout(here, waitlist.work, unmerged))
        self._merges.expect(waitlist.namespace, unmerged)
        for warning in self._try_to_claim(here, waitlist, unmerged, is_before_edit=False):
            self.tell_user(warning)

    def _is_connected_to(self, remote_owner: str) -> bool:
        return self._loop.wait(self._services.peer_feeds.is_following(remote_owner))

    def _try_to_claim(self, here: Checkout, waitlist: Waitlist, paths: set[str], *, is_before_edit: bool) -> list[str]:
        """Call `_claim`, and end the expectation of a change that has been made, even if the checkout is now gone."""
        try:
            return self._claim(here, waitlist, paths)
        finally:
            # Before an edit, the file has no change yet, so it must stay expected.
            if not is_before_edit:
                self._merges.stop_expecting(waitlist.namespace, paths)

    def _claim(self, here: Checkout, waitlist: Waitlist, paths: set[str]) -> list[str]:
        """Claim ``paths``, or leave them on ``waitlist``. Return a warning if the limit on claims is reached."""
        services, namespace = self._services, waitlist.namespace
        # A hub that has just started does not know the team's claims yet.
        self._loop.wait(services.peer_feeds.wait_for_feeds(namespace))
        remote_owner = services.team.resolve(namespace).remote_owner
        owner_is_unreachable = bool(remote_owner) and services.forwarder.contact.is_away(remote_owner)
        over_limit: list[str] = []
        if not owner_is_unreachable:
            unclaimed = self._renew_existing(here, waitlist, paths)
            claimable = self._claimable_now(here, waitlist, unclaimed)
            over_limit = self._claim_in_batches(here, waitlist, sorted(claimable))
        waitlist.remove(over_limit)
        return [_describe_unprotected(here, over_limit)] if over_limit else []

    def _renew_existing(self, here: Checkout, waitlist: Waitlist, paths: set[str]) -> set[str]:
        """Record the new change of those ``paths`` that have a lockable claim already. Return the other paths."""
        unclaimed = paths
        for claim in self._services.claims.owned(self.person):
            if not claim.is_lockable or claim.namespace != waitlist.namespace or claim.revoked:
                continue
            changed_again = claim.covered(unclaimed)
            if not changed_again:
                continue
            unclaimed = unclaimed.difference(changed_again)
            may_be_freed_right_now = self._merges.note_work(claim.key, waitlist.work, changed_again)
            if may_be_freed_right_now or self._needs_renewal(claim):
                self._request(here, waitlist, claim.task_id, changed_again)
            else:
                waitlist.remove(changed_again)
        return unclaimed

    def _needs_renewal(self, claim: Claim) -> bool:
        expiry_if_renewed = self._services.hub.now() + _TTL_S
        if claim.lease_expires_at < expiry_if_renewed - _RENEW_EVERY_S:
            return True
        # If the owner has not reported on the claim since this hub restarted, the claim may have ended there.
        return bool(self._services.claims.silent_owner(claim.key))

    def _claimable_now(self, here: Checkout, waitlist: Waitlist, paths: set[str]) -> set[str]:
        """Return the ``paths`` that need not wait for another claim to end.

        For a path that an explicit claim of this machine covers, note that claim on ``waitlist``.
        """
        claims = self._services.claims
        # A claim for one worktree does not keep colleagues out. So in a team it cannot replace a lockable claim.
        worktree_claims = [] if claims.is_in_team(waitlist.namespace) else claims.in_worktree(here.tree())
        project_claims = claims.of_all_machines(waitlist.namespace)
        claimable = paths
        for claim in (*project_claims, *worktree_claims):
            if claim.revoked:
                # The claim has ended, but it delays new grants until its holder's machine has heard of that.
                claimable = claimable.difference(claim.covered(claimable))
            elif _is_explicit_claim_for(here, claim):
                covered = claim.covered(claimable)
                claimable = claimable.difference(covered)
                waitlist.waiting |= dict.fromkeys(covered, claim.task_id)
        return claimable

    def _claim_in_batches(self, here: Checkout, waitlist: Waitlist, paths: list[str]) -> list[str]:
        """Add ``paths`` to as many claims as they need. Return those that the limit on claims has kept out."""
        remaining, over_limit = paths, []
        while remaining:
            task = self._task_with_room(waitlist)
            batch, remaining = remaining[: task.room], remaining[task.room :]
            refusal = self._request(here, waitlist, task.task_id, batch)
            if refusal == "QUOTA_EXCEEDED":
                over_limit += batch
        return over_limit

    def _task_with_room(self, waitlist: Waitlist) -> _TaskWithRoom:
        """Find the first claim of the waitlist's checkout and branch that is not full, or else an unused task id."""
        claims = {claim.task_id: claim for claim in self._services.claims.of_all_machines(waitlist.namespace)}
        for number in itertools.count():
            task_id = LOCKABLE_PREFIX + hashlib.sha256(f"{waitlist.identity} {number}".encode()).hexdigest()[:8]
            claim = claims.get(task_id)
            if claim is None:
                break
            is_held_by_user = claim.owner == self.person and not claim.revoked
            room = MAX_DECLARED_PATHS - len(claim.paths)
            if is_held_by_user and room > 0:
                return _TaskWithRoom(task_id, room)
        return _TaskWithRoom(task_id, MAX_DECLARED_PATHS)

    def _request(self, here: Checkout, waitlist: Waitlist, task_id: str, paths: list[str]) -> str:
        """Ask the owner to add ``paths`` to the claim ``task_id``. Return the reason code of a refusal, or ''."""
        branch = waitlist.work.granted_on.removeprefix(LOCAL)
        command = TakeClaim(
            agent=self.person,
            principal=of_user(os.geteuid()),
            namespace=waitlist.namespace,
            task_id=task_id,
            paths=tuple(paths),
            add=True,
            until_merged=True,
            ttl_s=_TTL_S,
            origin=here.tree(),
            note=f"lockable, changed on {repo_paths.show(branch)}",
        )
        refusal = self._loop.wait(claim_work.take(self._services, command))
        if not refusal:
            waitlist.remove(paths)
            self._merges.note_work((waitlist.namespace, task_id), waitlist.work, paths)
        elif refusal == "SCOPE_CONFLICT":
            self._give_up_colleagues_files(waitlist, paths)
        return refusal

    def _give_up_colleagues_files(self, waitlist: Waitlist, paths: list[str]) -> None:
        """After a refused request, take the ``paths`` that a colleague holds off ``waitlist``.

        One held file makes the owner refuse the whole request. The other files stay on the waitlist for `retry`.
        """
        # The refusal names only ten files, so get the owner's current claims.
        self._loop.wait(owner_sync.catch_up(self._services, waitlist.namespace))
        # The user may just have pulled the colleague's merge. This poll then ends her claim, so `retry` gets its files.
        self._merges.poll(waitlist.namespace)
        for claim in self._services.claims.of_all_machines(waitlist.namespace):
            if _is_from_other_machine(claim) and not claim.revoked:
                waitlist.remove(claim.covered(paths))


def is_git_writing(here: Checkout) -> bool:
    """Return true if Git may be replacing files. In a slow pull, they differ from HEAD until the last has arrived."""
    return os.path.exists(f"{here.git_dir}/index.lock")


def to_git_paths(here: Checkout, paths: Collection[str]) -> list[str]:
    """Convert ``paths`` from the form that claims use to Git's: relative to ``here``, and in their real case."""
    in_real_case = Spelling(here).all(paths)
    return [path.removeprefix(f"{here.prefix}/") for path in in_real_case]


def _changed_in_checkout(here: Checkout, work: tracking.Work, paths: Collection[str]) -> list[str]:
    """Return, as Git's paths, those ``paths`` whose change the checkout has now. It may have switched branches."""
    git_paths = to_git_paths(here, paths)
    is_on_branch_with_work = tracking.head_of(here.git_dir) in work.branches
    if is_on_branch_with_work:
        return git_paths
    return sorted(set(git_paths).intersection(uncommitted.changed_files(here.root)))


def _is_from_other_machine(claim: Claim) -> bool:
    return bool(machine_of(claim.owner))


def _is_explicit_claim_for(here: Checkout, claim: Claim) -> bool:
    """Return true for a claim that somebody on this machine has asked for, and that protects changes in ``here``."""
    was_taken_here = here.tree() in (claim.worktree, claim.origin)
    # A person's claim protects her work in all her checkouts. An agent's claim protects it only where it was taken.
    is_persons_claim = not agent_names.is_session(claim.owner)
    protects_this_checkout = was_taken_here or is_persons_claim
    was_asked_for = claim.kind is ClaimKind.EXPLICIT and not claim.is_lockable
    return was_asked_for and protects_this_checkout and not _is_from_other_machine(claim)


def _describe_unprotected(here: Checkout, paths: list[str]) -> str:
    files = Spelling(here).all(paths)
    folder = os.path.commonpath([os.path.dirname(file) for file in files])
    target = texts.shell_path(folder) if folder else "--whole-worktree"
    command = f"synapse-git claim {target} --shared --until-merged -C {texts.shell(here.outer.root)}"
    shown = texts.few([repo_paths.show(file) for file in files])
    return f"you have reached the limit on claims, so nothing protects {shown}. Claim their folder: {command}"
