"""Tell the team what is pushed under this machine's claims, and end the claims whose work is merged.

Ana claims ``src/`` with ``--until-merged``. What is then committed in ``src/`` is the claim's "work", and its merge
ends the claim. In a team, her hub also sends a report of the pushed work to the "owner", which is the hub that grants
the team's claims. With that report, the other hubs can prove the merge while Ana's machine is away.

This module decides when to scan a claim: only after a ref, a claimed file or the claim has changed. `work_scanner`
reads Git, and `scan_sender` sends the results. Start reading at `MergeWatch.poll`. The package `lockable` does all
this for the claims that changes of lockable files take.
"""

import logging
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from concurrent import futures
from contextlib import contextmanager, suppress
from functools import partial
from typing import override

from synapse_git.agents import agent_names
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.claimed_work.tracking import Branches
from synapse_git.repo import checkout, operations
from synapse_git.repo.checkout import Checkout
from synapse_hub import hook_patience
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.claims.merges.local_clones import LocalClones
from synapse_hub.guard.claims.merges.merged_commits import MergedCommits
from synapse_hub.guard.claims.merges.scan_sender import ScanSender
from synapse_hub.guard.claims.merges.watched_claims import (
    HoldersChange,
    HoldersPushes,
    PollCache,
    WatchedClaim,
    covered_files,
)
from synapse_hub.guard.claims.merges.work_file import WorkFile
from synapse_hub.guard.claims.merges.work_scanner import WorkScanner, ends_at_merge
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.lockable.merge_queries import LockableMerges
from synapse_hub.service.known_merges import KnownMerges
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread, in_thread

# How long a poll waits for the proof of a merge. After that, the claim still counts for the check that asked.
_CATCH_UP_S = CLIENT_DEADLINE_SECONDS / 4
# How long a push waits for its report to reach the team's owner.
_REPORT_S = CLIENT_DEADLINE_SECONDS / 5

# A line of the `pre-push` hook: the pushed ref, the remote branch's name, and that branch's old and new commit.
type _PushLine = tuple[str, str, str, str]

log = logging.getLogger("synapse_hub")


class MergeWatch(KnownMerges):
    """Watches the claims, and answers the questions of `KnownMerges`, which documents the overridden methods.

    Thread-safe. The methods that read Git block, so do not call them on the event loop. A namespace is a project's id.
    """

    def __init__(
        self,
        services: Services,
        loop: EventLoop,
        checkouts: Checkouts,
        ends: ClaimEnds,
        lockable: LockableMerges,
        state_dir: str,
    ) -> None:
        self._services = services
        self._checkouts = checkouts
        self._clones = LocalClones(services, checkouts)
        self._file = WorkFile(state_dir)
        self._lockable = lockable
        self._merged_commits = MergedCommits()
        self._scanner = WorkScanner(services, self._clones, ends, self._file, self._merged_commits)
        self._sender = ScanSender(services, loop, lockable)
        self._watched = defaultdict[TaskKey, WatchedClaim](WatchedClaim)
        for key, work_by_clone in self._file.read().items():
            self._watched[key] = WatchedClaim(work_by_clone)
        self._namespaces_awaiting_merge = set[str]()
        services.hub.subscribe(self._merged_commits.on_events)

    # ---- polling ----

    def poll(self, namespace: str = "") -> None:
        """Scan each claim for which something has changed, and send the results to the hub that has granted it.

        With a ``namespace``, scan only its claims, and wait briefly until a merged claim has ended. Call this in a new
        thread each time. If a claim's disk hangs, later calls skip that claim.
        """
        watched_keys = [*self._watched]
        cache = PollCache()
        own = {}
        for claim in self._own_claims():
            if claim.is_lockable:
                if claim.report and claim.report.is_whole:
                    self._merged_commits.expect_merge(claim, claim.report)
            # An automatic claim is watched only once a hook has told of work under it.
            elif claim.kind is ClaimKind.EXPLICIT or claim.key in watched_keys:
                own[claim.key] = claim
        of_teams = {claim.key: claim for claim in self._teams_claims() if claim.until_merged and not claim.is_lockable}
        claims = of_teams | own

        for key in watched_keys:
            if self._is_obsolete(key, is_live=key in claims, is_own=key in own):
                self._watched.pop(key, None)
                self._file.put(key, {})
        self._namespaces_awaiting_merge = {claim.namespace for claim in claims.values() if self._awaits_merge(claim)}

        for claim in claims.values():
            if not namespace or claim.namespace == namespace:
                self._poll_claim(claim, cache, is_own=claim.key in own, waits=bool(namespace))

    def _is_obsolete(self, key: TaskKey, *, is_live: bool, is_own: bool) -> bool:
        """Return true if a watched claim has ended, or was handed from this machine to another."""
        if not is_live:
            # After a restart, this hub may not know all of its claims until the team's owner has answered.
            may_still_exist = bool(self._services.claims.silent_owner(key))
            return not may_still_exist
        if is_own:
            return False
        watched = self._watched[key]
        # Only the holder's machine tracks the work, so these fields show that this machine has held the claim.
        return bool(watched.work_by_clone or watched.report)

    def _awaits_merge(self, claim: Claim) -> bool:
        return claim.until_merged or self._watched[claim.key].ends_at_merge

    def _poll_claim(self, claim: Claim, cache: PollCache, *, is_own: bool, waits: bool) -> None:
        watched = self._watched[claim.key]
        with _try_lock(claim, watched, timeout_s=_CATCH_UP_S if waits else 0) as is_locked:
            if not is_locked:
                return
            if is_own:
                self._scanner.scan_own_claim(claim, watched, cache)
            else:
                self._scanner.scan_others_claim(claim, watched, cache)
            self._sender.send(claim, watched)
            if waits and watched.is_merged:
                # A check that follows at once must find the claim ended. The time counts from the scan, so that later
                # checks do not wait again while the owner is away.
                self._wait_for_end(claim, deadline=watched.scanned_at + _CATCH_UP_S)

    def _wait_for_end(self, claim: Claim, deadline: float) -> None:
        while time.time() < deadline and self._is_still_granted(claim):
            time.sleep(0.05)

    def _is_still_granted(self, claim: Claim) -> bool:
        live_claims = [*self._own_claims(), *self._teams_claims()]
        return any(live.key == claim.key and live.epoch == claim.epoch for live in live_claims)

    def _poll_briefly(self, namespace: str) -> None:
        """Poll one namespace now, so that a check is not refused by a claim whose merge has just been fetched."""
        polling = in_thread(self.poll, namespace)
        hook_patience.wait(lambda timeout_s: bool(futures.wait([polling], timeout_s).done))

    def _own_claims(self) -> list[Claim]:
        """List this machine's claims on files."""
        state, names, now = self._services.claims.state(), self._services.team.names, self._services.hub.now()
        agents = [agent for agent in state.by_holder if names.host(agent) == names.me]
        claims = [*state.owned(agent, now) for agent in agents]
        return [claim for claim in claims if claim.worktree != NAMES_TREE]

    def _teams_claims(self) -> Iterator[Claim]:
        """Yield the claims of all machines in this hub's teams, except those that a merge has ended."""
        for namespace in self._services.team.settings.namespaces:
            yield from (claim for claim in self._services.claims.of_all_machines(namespace) if not claim.merged)

    # ---- what the services ask ----

    @override
    async def catch_up(self, namespace: str, *, is_new: bool = False) -> None:
        if is_new or namespace in self._namespaces_awaiting_merge:
            await in_own_thread(self._poll_briefly, namespace)
        if self._lockable.observes_a_team(namespace):
            await in_own_thread(self._lockable.wait_for_proofs, namespace)

    @override
    def is_proved(self, claim: Claim) -> bool:
        if claim.is_lockable:
            return self._lockable.is_proved(claim)
        watched = self._watched.get(claim.key)
        proved = watched.proved if watched else None
        return proved is not None and proved.epoch == claim.epoch and proved.report == claim.report

    @override
    def branches(self) -> Mapping[TaskKey, Collection[str]]:
        return dict(self._file.branches)

    @override
    def kept_by(self, key: TaskKey) -> Mapping[str, list[str]] | None:
        watched = self._watched.get(key)
        return watched.kept_by if watched else self._lockable.kept_by(key)

    @override
    def merged_files(self) -> Mapping[str, Collection[str]]:
        return self._merged_commits.files_by_commit

    # ---- what the hooks tell ----

    def note_change(
        self, here: Checkout, writers: Collection[str], paths: Sequence[str], ref: str = "", commit: str = ""
    ) -> None:
        """Note that ``writers`` have edited or committed ``paths``, spelled as in claims. Raises: CheckoutError."""
        taken_here = {claim.key for claim in self._services.claims.in_worktree(here.tree())}
        for claim in self._own_claims():
            applies_here = claim.key in taken_here or _applies_to_whole_project(claim, here)
            if claim.is_lockable or not applies_here or not covered_files(claim, here.outer, paths):
                continue
            if not claim.report and not ends_at_merge(claim, here):
                # Nobody needs to know this claim's work.
                continue
            # The holder may go on in another worktree than the one in which she took the claim. There, only her own
            # changes count as work.
            if claim.key in taken_here or _counts_as_holder(claim, writers):
                self._watched[claim.key].new_changes.append(HoldersChange(here.git_dir, ref, commit))
            self._watched[claim.key].invalidate_scan()
            # The commit may be merged before the next poll, so scan now. If the claim does not end with a merge, only
            # its report changes, which can wait.
            if commit and ends_at_merge(claim, here):
                in_thread(self.poll, claim.namespace)

    def before_check(self, directory: str) -> None:
        """Poll the project of ``directory`` now, if a claim there ends with a merge."""
        if not self._namespaces_awaiting_merge and not self._lockable.observes_a_team():
            return
        with suppress(SynapseError, OSError):
            root = checkout.root_around(directory)
            # A rebase or a series of cherry-picks would pay for a scan at each of its commits.
            if not root or operations.is_in_series(checkout.at(root)):
                return
            namespace = self._checkouts.at(root).namespace()
            if namespace in self._namespaces_awaiting_merge:
                self._poll_briefly(namespace)
            self._lockable.wait_for_proofs(namespace)

    def before_push(self, here: Checkout, pusher: str, updates: Sequence[_PushLine]) -> bool:
        """Report what the holder is pushing, and wait up to `_REPORT_S` for the owner to accept the report.

        Return true if the owner has accepted it by then, or no report was due. ``pusher`` is '' for the user.
        """
        has_reported_lockable = not updates or self._lockable.wait_for_reports(here)
        claims = [claim for claim in self._own_claims() if claim.report and _applies_to_whole_project(claim, here)]
        claims = [claim for claim in claims if not claim.is_lockable]
        if pusher:
            claims = [claim for claim in claims if _counts_as_holder(claim, [pusher])]
        if not claims or not updates:
            return has_reported_lockable
        reporting = in_thread(self._report_push, here, claims, updates)
        futures.wait([reporting], _REPORT_S)
        return has_reported_lockable and reporting.done() and not reporting.exception() and reporting.result()

    def _report_push(self, here: Checkout, claims: Sequence[Claim], updates: Sequence[_PushLine]) -> bool:
        """Send the reports that ``updates`` change. Return true if the owner has accepted all of them."""
        affected = [(claim, self._watched[claim.key]) for claim in self._queue_pushes(here, claims, updates)]
        for claim, watched in affected:
            with _try_lock(claim, watched, timeout_s=_REPORT_S) as is_locked:
                if is_locked:
                    watched.invalidate_scan()
                    self._scanner.scan_own_claim(claim, watched, PollCache())
                    # An older report that is under way must not overtake this one.
                    watched.wait_for_request(_REPORT_S)
                    self._sender.send_report(claim, watched)
        are_all_accepted = True
        for _, watched in affected:
            watched.wait_for_request(_REPORT_S)
            if watched.new_pushes or watched.report != watched.delivered_report:
                are_all_accepted = False
        return are_all_accepted

    def _queue_pushes(self, here: Checkout, claims: Sequence[Claim], updates: Sequence[_PushLine]) -> list[Claim]:
        """Queue each push for the next scan of the claims whose files it changes, and return those claims."""
        snapshot = Branches(here)
        pushes = {branch: snapshot.push(source, branch, old, new) for source, branch, old, new in updates}
        affected = []
        for claim in claims:
            covered = partial(covered_files, claim, here)
            under_claim = {branch: push for branch, push in pushes.items() if snapshot.unmerged_push(push, covered)}
            if under_claim:
                self._watched[claim.key].new_pushes.append(HoldersPushes(here.common_dir, under_claim))
                affected.append(claim)
        return affected


@contextmanager
def _try_lock(claim: Claim, watched: WatchedClaim, timeout_s: float) -> Iterator[bool]:
    """Yield true if the claim's lock was taken in time. Log the block's errors instead of raising them."""
    is_locked = watched.lock.acquire(timeout=timeout_s)
    try:
        yield is_locked
    except (SynapseError, OSError) as error:
        log.warning("the work of the claim %s cannot be told: %s", claim.task_id, error)
    finally:
        if is_locked:
            watched.lock.release()


def _applies_to_whole_project(claim: Claim, here: Checkout) -> bool:
    """Return true if the claim applies to all checkouts of the project of ``here``, and not to one worktree."""
    no_worktree = ""
    return claim.tree == (here.namespace(), no_worktree)


def _counts_as_holder(claim: Claim, writers: Collection[str]) -> bool:
    """Return true if a change by ``writers`` counts as made by the claim's holder.

    If the holder is an agent's session with a generated name, such as ``claude-1``, a writer must be that agent, its
    subagent or its parent. For the user or a chosen name, any writer counts: the user's agents may do her work.
    """
    is_holder = any(agent_names.related(writer, claim.holder) for writer in writers)
    return is_holder or not agent_names.is_session(claim.holder)
