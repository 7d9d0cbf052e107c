"""Keep the reports of this machine's claims current, and end the claims whose work is merged.

That concerns a claim that was taken with ``--until-merged``, any claim under ``releaseOn merge``, and, for its report,
every explicit claim in a team. `work_tracking` and `work_reports` read Git. This module decides when: only after a ref,
a claimed file or the claim has changed. It never fetches. Start reading at `MergeWatch.poll`.
"""

import logging
import os
import threading
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from concurrent import futures
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache, partial

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import os_paths, repo_paths
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, guard_settings, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.work_report import WorkReport
from synapse_hub.guard.claims import work_reports, work_tracking
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.finished import Occasion
from synapse_hub.guard.claims.work_file import WorkFile
from synapse_hub.guard.claims.work_tracking import Branches, Work
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work
from synapse_hub.threads import in_thread

# How long a check waits for the proof of a merge. After that, the claim still counts for that check.
_CATCH_UP_S = CLIENT_DEADLINE_SECONDS / 4

log = logging.getLogger("synapse_hub")


@dataclass
class _Watched:
    """One claim, with its `Work` by the common dir of each repository.

    Attributes:
        noted: what the holder has done since the last look: a git dir, and the ref and id of a commit, if any.
        stamp: what the last look depended on.
        report, is_merged: the results of the last look.
        request: the latest request to the hub that has granted the claim.
    """

    works: dict[str, Work] = field(default_factory=dict)
    lock: threading.Lock = field(default_factory=threading.Lock)
    noted: list[tuple[str, str, str]] = field(default_factory=list)
    stamp: object = None
    looked_at: float = 0.0
    ends_at_merge: bool = False
    report: WorkReport | None = None
    is_merged: bool = False
    request: futures.Future[str] | None = None

    def starts_look(self, stamp: object) -> bool:
        """Return true if ``stamp`` calls for a new look, and drop the last proof in that case."""
        if stamp == self.stamp:
            return False
        self.stamp, self.looked_at, self.is_merged = stamp, time.time(), False
        return True


class _Round:
    """What one poll has read, so that each repository is read once for all claims."""

    def __init__(self) -> None:
        self.stamp = cache(refs.all_refs_stamp)
        self._branches: dict[str, Branches] = {}

    def branches(self, here: Checkout) -> Branches:
        if here.common_dir not in self._branches:
            self._branches[here.common_dir] = Branches(here)
        return self._branches[here.common_dir]


class MergeWatch:
    """Thread-safe. Do not call it on the event loop. ``state`` is the hub's state directory."""

    def __init__(self, services: Services, loop: EventLoop, checkouts: Checkouts, ends: ClaimEnds, state: str) -> None:
        self._services = services
        self._loop = loop
        self._checkouts = checkouts
        self._ends = ends
        self._known = services.checkouts.merges
        self._known.look = self.catch_up
        self._file = WorkFile(state, self._known)
        self._watched = defaultdict(_Watched, {key: _Watched(works) for key, works in self._file.read().items()})

    def note_change(
        self, here: Checkout, writers: Collection[str], paths: Sequence[str], ref: str = "", commit: str = ""
    ) -> None:
        """Note that ``writers`` have edited or committed ``paths``, spelled as in claims. Raises: CheckoutError."""
        taken_here = {claim.key for claim in self._services.claims.in_worktree(here.tree())}
        for claim in self._own():
            counts_here = claim.key in taken_here or claim.tree == (here.namespace(), "")
            if counts_here and _covered(claim, here.outer, paths) and (claim.report or _ends_at_merge(claim, here)):
                # A team's claim counts in all worktrees, so its holder may move on to another. If the user holds it,
                # the user's agents may do the work.
                is_holder = any(agent_names.related(writer, claim.owner) for writer in writers)
                if claim.key in taken_here or is_holder or not agent_names.is_session(claim.owner):
                    self._watched[claim.key].noted.append((here.git_dir, ref, commit))
                self._watched[claim.key].stamp = None
                # The commit may be merged before the next poll. A mere report can wait for that poll.
                if commit and _ends_at_merge(claim, here):
                    in_thread(self.poll, claim.namespace)

    def before_check(self, directory: str) -> None:
        """Call `catch_up` for the project of ``directory``, if a claim there ends with a merge."""
        with suppress(SynapseError, OSError):
            root = checkout.root_around(directory) if self._known.awaited else ""
            # A rebase would pay for a look at each of its commits.
            if root and not operations.is_in_series(checkout.at(root)):
                for namespace in self._known.awaited & {self._checkouts.at(root).namespace()}:
                    self.catch_up(namespace)

    def catch_up(self, namespace: str) -> None:
        """Poll one namespace now, so that a check is not refused by a claim whose merge has just been fetched."""
        futures.wait([in_thread(self.poll, namespace)], _CATCH_UP_S)

    def poll(self, namespace: str = "") -> None:
        """Look at each claim for which something has changed. With a ``namespace``, also wait for the results.

        Call this in a new thread each time. If a claim's disk hangs, later calls skip that claim.
        """
        services, before, this_round = self._services, [*self._watched], _Round()
        own = {claim.key: claim for claim in self._own() if claim.kind is ClaimKind.EXPLICIT or claim.key in before}
        claims = {claim.key: claim for claim in self._of_teams() if claim.until_merged} | own
        for key in before:
            # After a restart, a member may not know all of its claims until the owner has answered.
            if key not in claims and not services.claims.silent_owner(key):
                self._watched.pop(key, None)
                self._known.proved.pop(key, None)
                self._file.put(key, {})
        self._known.awaited = {
            key[0] for key, claim in claims.items() if claim.until_merged or self._watched[key].ends_at_merge
        }
        for key, claim in claims.items():
            watched = self._watched[key]
            if namespace in ("", key[0]) and watched.lock.acquire(timeout=_CATCH_UP_S if namespace else 0):
                try:
                    (self._follow if key in own else self._prove)(claim, watched, this_round)
                    self._send(claim, watched, waits=bool(namespace))
                except (SynapseError, OSError) as error:
                    log.warning("the work of the claim %s cannot be told: %s", claim.task_id, error)
                finally:
                    watched.lock.release()

    def _own(self) -> list[Claim]:
        """List this machine's claims on files."""
        state, names, now = self._services.claims.state(), self._services.team.names, self._services.hub.now()
        agents = (agent for agent in state.by_owner if names.host(agent) == names.me)
        return [claim for agent in agents for claim in state.owned(agent, now) if claim.worktree != NAMES_TREE]

    def _of_teams(self) -> Iterator[Claim]:
        for namespace in self._services.team.settings.namespaces:
            yield from self._services.claims.of_all_machines(namespace)

    def _open(self, *git_dirs: str) -> Iterator[Checkout]:
        """Yield the checkouts of those ``git_dirs`` that still have one."""
        for git_dir in filter(os.path.isdir, git_dirs):
            if (root := checkout.work_tree(git_dir, os.environ)) != git_dir:
                yield self._checkouts.at(root)

    def _follow(self, claim: Claim, watched: _Watched, this_round: _Round) -> None:
        """Look at a claim of this machine, unless nothing has changed."""
        trees = (claim.worktree, claim.origin, *self._services.claims.taken_in(claim))
        entries = filter(None, map(self._services.hub.state.worktrees.get, trees))
        roots = filter(os.path.isdir, (os_paths.from_wire(entry.root) for entry in entries))
        git_dirs = {*map(checkout.at, roots), *(git_dir for git_dir, _, _ in watched.noted)}
        for git_dir in git_dirs:
            watched.works.setdefault(checkout.shared(git_dir), Work()).git_dirs.add(git_dir)
        repositories = [(this_round.stamp(path), len(work.git_dirs)) for path, work in watched.works.items()]
        if watched.starts_look((claim.paths, claim.epoch, repositories)):
            # If the look fails, nobody may prove the merge from an outdated report.
            watched.report = claim.report and replace(claim.report, has_further_work=True)
            self._look(claim, watched, this_round)

    def _look(self, claim: Claim, watched: _Watched, this_round: _Round) -> None:
        """Find the claim's work in each repository. Files are spelled as in claims here."""
        opened, reports = [], []
        changed, unmerged, uncommitted = set[str](), set[str](), set[str]()
        for common_dir, work in watched.works.items():
            # The holder's worktree may have been removed, while its branch is still under review.
            here = next(self._open(*sorted(work.git_dirs), *checkout.all_git_dirs(common_dir)), None)
            watched.ends_at_merge = here is not None and _ends_at_merge(claim, here)
            if here is None or not (watched.ends_at_merge or claim.report):
                return
            now, covered = this_round.branches(here), partial(_covered, claim, here)
            for noted in [noted for noted in watched.noted if noted[0] in work.git_dirs]:
                watched.noted.remove(noted)
                work_tracking.note_commit(work, now, *noted[1:], covered)
            found = work_tracking.survey(work, now, covered)
            changed.update(in_tree([*found.changed], here))
            unmerged.update(in_tree([*found.unmerged], here))
            in_use = [*self._open(*work_tracking.checkouts_with(work, now))]
            uncommitted.update(in_tree([*work_tracking.put_aside(work, now, covered)], here))
            uncommitted.update(*(_covered(claim, there.outer, self._ends.unfinished(there)) for there in in_use))
            reports.append(work_reports.write(work, now, found.by_ref, covered))
            opened += in_use or [here]
        self._file.put(claim.key, watched.works)
        # A commit during the look would have turned uncommitted work into work that the look has not seen.
        if not reports or any(this_round.stamp(path) != refs.all_refs_stamp(path) for path in watched.works):
            return
        has_further_work = reports[0].has_further_work or bool(uncommitted) or len(reports) > 1
        watched.report = replace(reports[0], has_further_work=has_further_work)
        watched.is_merged = claim.until_merged and bool(changed) and not (unmerged or uncommitted)
        if watched.ends_at_merge and not claim.until_merged and changed - unmerged:
            for here in opened:
                self._ends.end_merged(here, claim, changed, unmerged | uncommitted, watched.looked_at)

    def _prove(self, claim: Claim, watched: _Watched, this_round: _Round) -> None:
        """Compare the report of another machine's claim with each clone here, unless nothing has changed."""
        entries = self._services.hub.state.worktrees.values()
        clones = sorted({entry.repository for entry in entries if entry.namespace == claim.namespace})
        if not watched.starts_look((claim.epoch, claim.report, [*map(this_round.stamp, clones)])):
            return
        for common_dir in clones:
            here = next(self._open(*checkout.all_git_dirs(common_dir)), None)
            if here and claim.report and work_reports.proves_merge(claim.report, this_round.branches(here)):
                watched.is_merged, self._known.proved[claim.key] = True, claim

    def _send(self, claim: Claim, watched: _Watched, *, waits: bool) -> None:
        """Send the last look's result, if the claim does not show it yet. The next poll repeats a failed request."""
        if not claim.revoked and (watched.request is None or watched.request.done()):
            if watched.is_merged:
                watched.request = self._loop.start(claim_work.end_as_merged(self._services, claim))
            elif watched.report and claim.report not in (None, watched.report):
                watched.request = self._loop.start(claim_work.send_report(self._services, claim, watched.report))
        # The claim counts until the holder's hub has confirmed its end. That hub may be asleep, so wait only once.
        until = watched.looked_at + _CATCH_UP_S if waits and watched.is_merged else 0.0
        while time.time() < until and any(live.key == claim.key for live in (*self._own(), *self._of_teams())):
            time.sleep(0.05)


def _ends_at_merge(claim: Claim, here: Checkout) -> bool:
    return claim.until_merged or guard_settings.read(here).policy.release_on(claim.task_id) == Occasion.MERGE.value


def _covered(claim: Claim, here: Checkout, files: Collection[str]) -> set[str]:
    """Return the ``files`` of ``here`` that are under the paths of ``claim``."""
    scope, listed = set(claim.scope()), [*files]
    pairs = zip(listed, comparable(claim.worktree, in_tree(listed, here)), strict=True)
    return {file for file, spelled in pairs if not scope.isdisjoint(repo_paths.upwards(spelled))}
