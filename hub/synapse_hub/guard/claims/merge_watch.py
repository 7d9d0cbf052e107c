"""Tell the team what is pushed under this machine's claims, and end the claims whose work is merged.

A claim's "work" is what is committed under its paths. The merge of that work ends a claim that was taken with
``--until-merged``, and any claim under the setting ``releaseOn merge``. In a team, each claim that was taken with
``claim`` also has a "report" of its pushed work. The "owner", which is the hub that grants the team's claims, passes
the report to the other hubs. With it, they can prove the merge while the holder's machine is away.

`tracking` and `reporting` read Git. This module decides when to take such a "look": only after a ref, a claimed file or
the claim has changed. It never fetches. Start reading at `MergeWatch.poll`, which calls `_follow` for a claim of this
machine, and `_prove` for a claim of another machine. The files of a "lockable" claim, which a change of a file with
that attribute takes, leave it one by one: see `leaving_files`.
"""

import logging
import os
import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent import futures
from contextlib import contextmanager, suppress
from dataclasses import InitVar, dataclass
from functools import partial
from typing import override

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import os_paths, repo_paths
from synapse_git.base.bounded import trim
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, HUB_AGENT, MAX_NAMED_CONFLICTS, NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.claimed_work import reporting, tracking
from synapse_git.claimed_work.report import WorkReport
from synapse_git.claimed_work.tracking import Branches, Work
from synapse_git.repo import checkout, guard_settings, lockable_files, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.events import Event, MessageSent
from synapse_hub.guard.claims import leaving_files
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.finished import Occasion
from synapse_hub.guard.claims.outdated_files import OutdatedFiles
from synapse_hub.guard.claims.watched_claims import Findings, Leaving, Round, Watched, covered_files
from synapse_hub.guard.claims.work_file import WorkFile
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.known_merges import KnownMerges
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work
from synapse_hub.service.team.claim_records import paths_of
from synapse_hub.threads import in_background, in_own_thread, in_thread

# How long a check waits for the proof of a merge. After that, the claim still counts for that check.
_CATCH_UP_S = CLIENT_DEADLINE_SECONDS / 4
# How long a push waits for its report to reach the team's owner.
_REPORT_S = CLIENT_DEADLINE_SECONDS / 5
_MAX_REMEMBERED_REPORTS = 1000
# How long a lockable file stays claimed for an edit of which no hook reports the end. The user may have to approve it.
_EXPECTED_S = 600.0

log = logging.getLogger("synapse_hub")


@dataclass(eq=False)
class MergeWatch(KnownMerges):
    """Watches the claims, and answers the questions of `KnownMerges`, which documents the overridden methods.

    Thread-safe. The methods that read Git block, so do not call them on the event loop. ``state`` is the hub's state
    directory.
    """

    _services: Services
    _loop: EventLoop
    _checkouts: Checkouts
    _ends: ClaimEnds
    _outdated: OutdatedFiles
    state: InitVar[str]

    def __post_init__(self, state: str) -> None:
        self._file = WorkFile(state)
        self._watched = defaultdict(Watched, {key: Watched(works) for key, works in self._file.read().items()})
        # The namespaces (projects) in which a claim ends with a merge.
        self._awaited = set[str]()
        # The last report of each claim of this machine, by the text of the message that will announce its merge.
        self._reports_by_notice: dict[str, WorkReport] = {}
        self._merged_files: dict[str, frozenset[str]] = {}
        # Until when a change of each lockable file is expected, by namespace and path.
        self._expected: dict[tuple[str, str], float] = {}
        self._services.hub.subscribe(self._hear_of_merges)

    # ---- what the services ask ----

    @override
    async def catch_up(self, namespace: str, *, is_new: bool = False) -> None:
        if is_new or namespace in self._awaited:
            await in_own_thread(self._poll_briefly, namespace)

    @override
    def is_proved(self, claim: Claim) -> bool:
        proved = watched.proved if (watched := self._watched.get(claim.key)) else None
        return proved is not None and (proved.epoch, proved.report) == (claim.epoch, claim.report)

    @override
    def branches(self) -> Mapping[TaskKey, Collection[str]]:
        return dict(self._file.branches)

    @override
    def kept_by(self, key: TaskKey) -> Mapping[str, list[str]] | None:
        return watched.kept_by if (watched := self._watched.get(key)) else None

    @override
    def merged_files(self) -> Mapping[str, Collection[str]]:
        return self._merged_files

    def _hear_of_merges(self, events: Sequence[Event]) -> None:
        """Remember the commits and files of this machine's claims that have ended with their merge.

        Another machine may end such a claim while this one is asleep. This hub then learns of the merge only from the
        message to the holder, so it recognises that message by its text.
        """
        for event in events:
            if not isinstance(event, MessageSent) or event.sender != HUB_AGENT:
                continue
            if report := self._reports_by_notice.pop(event.body, None):
                paths = frozenset(file.version.path for file in report.files)
                self._merged_files.update(dict.fromkeys(report.commits, paths))
                trim(self._merged_files, _MAX_REMEMBERED_REPORTS)

    # ---- what the hooks tell ----

    def note_change(
        self, here: Checkout, writers: Collection[str], paths: Sequence[str], ref: str = "", commit: str = ""
    ) -> None:
        """Note that ``writers`` have edited or committed ``paths``, spelled as in claims. Raises: CheckoutError."""
        taken_here = {claim.key for claim in self._services.claims.in_worktree(here.tree())}
        for claim in self._own():
            # A `tree` without a worktree means that the claim applies to all checkouts of the project.
            counts_here = claim.key in taken_here or claim.tree == (here.namespace(), "")
            if (
                counts_here
                and covered_files(claim, here.outer, paths)
                and (claim.report or _ends_at_merge(claim, here))
            ):
                # The holder may go on in another worktree than the one in which she took the claim. There, only her own
                # changes count as work.
                if claim.key in taken_here or _works_for(claim, writers):
                    self._watched[claim.key].noted.append((here.git_dir, ref, commit))
                self._watched[claim.key].stamp = None
                # The commit may be merged before the next poll, so look now. If the claim does not end with a merge,
                # only its report changes, which can wait.
                if commit and _ends_at_merge(claim, here):
                    in_thread(self.poll, claim.namespace)

    def before_push(self, here: Checkout, pusher: str, updates: Sequence[tuple[str, str, str, str]]) -> bool:
        """Report what the holder is pushing, and wait up to `_REPORT_S` for the owner to accept the report.

        Return false unless the owner has accepted it by then, or no report was due. ``pusher`` is '' for the
        user. Each update has the pushed ref, the remote branch's name, and its old and new commit.
        """
        in_team = (claim for claim in self._own() if claim.report and claim.tree == (here.namespace(), ""))
        claims = [claim for claim in in_team if not pusher or _works_for(claim, [pusher])]
        if not (claims and updates):
            return True
        unheard = set[TaskKey]()
        announcing = in_thread(self._announce, here, claims, updates, unheard)
        futures.wait([announcing], _REPORT_S)
        return announcing.done() and not announcing.exception() and not unheard

    def _announce(
        self,
        here: Checkout,
        claims: Sequence[Claim],
        updates: Sequence[tuple[str, str, str, str]],
        unheard: set[TaskKey],
    ) -> None:
        """Send the reports that ``updates`` change. Their claims are in ``unheard`` until the owner has them."""
        now = Branches(here)
        pushes = {name: now.push(source, name, old, new) for source, name, old, new in updates}
        for claim in claims:
            covered = partial(covered_files, claim, here)
            if relevant := {name: push for name, push in pushes.items() if now.unmerged_push(push, covered)}:
                unheard.add(claim.key)
                self._watched[claim.key].pushed.append((here.common_dir, relevant))
        touched = [(claim, self._watched[claim.key]) for claim in claims if claim.key in unheard]
        for claim, watched in touched:
            with self._looking_at(claim, watched, _REPORT_S) as may_look:
                if may_look:
                    watched.stamp = None
                    self._follow(claim, watched, Round())
                    # An older report that is under way must not overtake this one.
                    futures.wait(filter(None, [watched.request]), _REPORT_S)
                    self._send_report(claim, watched)
        for claim, watched in touched:
            futures.wait(filter(None, [watched.request]), _REPORT_S)
            if not watched.pushed and watched.report == watched.delivered:
                unheard.discard(claim.key)

    def before_check(self, directory: str) -> None:
        """Poll the project of ``directory`` now, if a claim there ends with a merge."""
        with suppress(SynapseError, OSError):
            root = checkout.root_around(directory) if self._awaited else ""
            # Skip this during a rebase or a series of picks, which would pay for a look at each of its commits.
            if root and not operations.is_in_series(checkout.at(root)):
                for namespace in self._awaited & {self._checkouts.at(root).namespace()}:
                    self._poll_briefly(namespace)

    # ---- lockable files, whose paths are spelled as in claims ----

    def expect(self, namespace: str, paths: Collection[str]) -> None:
        """Keep lockable files in their claim until `stop_expecting`, even if a look finds no change of them."""
        self._expected |= {(namespace, path): time.time() + _EXPECTED_S for path in paths}

    def stop_expecting(self, namespace: str, paths: Collection[str]) -> None:
        for path in paths:
            self._expected.pop((namespace, path), None)

    def _expected_in(self, claim: Claim) -> set[str]:
        now, paths = time.time(), paths_of(claim) if claim.is_lockable else ()
        return {path for path in paths if self._expected.get((claim.namespace, path), 0.0) > now}

    def note_work(self, key: TaskKey, work: Work, paths: Collection[str]) -> bool:
        """Note where files of a lockable claim were changed. Return true if one of them may be leaving it right now."""
        watched = self._watched[key]
        watched.begun.append(work)
        # Do this before reading `leaving`. Then either `_send` holds its request back, or the caller hears of it.
        watched.stamp = None
        is_leaving = not {*watched.leaving.merged, *watched.leaving.given_up}.isdisjoint(paths)
        in_background(partial(self.poll, key[0]))
        return is_leaving

    def unfinished(self, key: TaskKey) -> frozenset[str]:
        """Return the files of a claim in which the last look has found unmerged or uncommitted work."""
        return watched.unfinished if (watched := self._watched.get(key)) else frozenset()

    def files_with_work(self, here: Checkout, work: Work, paths: set[str]) -> set[str]:
        """Return those of the unclaimed ``paths`` that have unmerged ``work`` in the clone of ``here``."""

        def covered(files: Collection[str]) -> set[str]:
            return {file for file in files if here.spell(file) in paths}

        now = Branches(here)
        in_git = tracking.survey(work, now, covered).unmerged | tracking.put_aside(work, now, covered)
        return paths & self._ends.unfinished(here).union(in_tree([*in_git], here))

    def work_elsewhere(self, here: Checkout, paths: Collection[str]) -> Iterator[tuple[str, list[str]]]:
        """Yield each place on this machine that has work on lockable ``paths`` which ``here`` lacks, with those paths.

        A place is given in words, such as "on the branch draw". Stashed work is in no place.
        """
        for claim in self._own():
            if not claim.is_lockable or claim.namespace != here.namespace() or not (held := claim.covered(paths)):
                continue
            watched = self._watched[claim.key]
            git_dirs = {*work.git_dirs for work in (*watched.works.values(), *watched.begun)}
            # A superproject's uncommitted files include those of its submodules.
            for there in self._open(*sorted(git_dirs - {here.git_dir, here.outer.git_dir})):
                if files := sorted(self._ends.unfinished(there).intersection(held)):
                    yield f"in {repo_paths.show(there.root)}", files
            for branch in watched.on_branches:
                if files := leaving_files.lacking(here, branch, held):
                    yield f"on the branch {repo_paths.show(branch.name)}", files

    # ---- looking at the repositories ----

    def _poll_briefly(self, namespace: str) -> None:
        """Poll one namespace now, so that a check is not refused by a claim whose merge has just been fetched."""
        futures.wait([in_thread(self.poll, namespace)], _CATCH_UP_S)

    def poll(self, namespace: str = "") -> None:
        """Look at each claim for which something has changed, and send the results to the hub that has granted it.

        With a ``namespace``, look only at its claims, and wait briefly until a merged claim has ended. Call this in a
        new thread each time. If a claim's disk hangs, later calls skip that claim.
        """
        services, before, this_round = self._services, [*self._watched], Round()
        own = {claim.key: claim for claim in self._own() if claim.kind is ClaimKind.EXPLICIT or claim.key in before}
        claims = {claim.key: claim for claim in self._of_teams() if claim.until_merged} | own
        for key in before:
            # After a restart, this hub may not know all of its claims until the team's owner has answered. Until then,
            # `silent_owner` names that owner, and a missing claim has not necessarily ended.
            has_ended = key not in claims and not services.claims.silent_owner(key)
            # Only the holder's machine reports on a claim, so forget the work of one that was handed on.
            is_handed_on = key in claims and key not in own and (self._watched[key].works or self._watched[key].report)
            if has_ended or is_handed_on:
                self._watched.pop(key, None)
                self._file.put(key, {})
        self._awaited = {
            key[0] for key, claim in claims.items() if claim.until_merged or self._watched[key].ends_at_merge
        }
        for key, claim in claims.items():
            if namespace in ("", key[0]):
                watched = self._watched[key]
                with self._looking_at(claim, watched, _CATCH_UP_S if namespace else 0) as may_look:
                    if may_look:
                        (self._follow if key in own else self._prove)(claim, watched, this_round)
                        self._send(claim, watched, waits=bool(namespace))

    @contextmanager
    def _looking_at(self, claim: Claim, watched: Watched, timeout_s: float) -> Iterator[bool]:
        """Yield true if the claim's lock was taken in time, and log the errors of the block."""
        is_locked = watched.lock.acquire(timeout=timeout_s)
        try:
            yield is_locked
        except (SynapseError, OSError) as error:
            log.warning("the work of the claim %s cannot be told: %s", claim.task_id, error)
        finally:
            if is_locked:
                watched.lock.release()

    def _own(self) -> list[Claim]:
        """List this machine's claims on files."""
        state, names, now = self._services.claims.state(), self._services.team.names, self._services.hub.now()
        agents = (agent for agent in state.by_owner if names.host(agent) == names.me)
        return [claim for agent in agents for claim in state.owned(agent, now) if claim.worktree != NAMES_TREE]

    def _of_teams(self) -> Iterator[Claim]:
        """Yield the claims of all machines in this hub's teams, except those that a merge has ended."""
        for namespace in self._services.team.settings.namespaces:
            yield from (claim for claim in self._services.claims.of_all_machines(namespace) if not claim.merged)

    def _open(self, *git_dirs: str) -> Iterator[Checkout]:
        """Yield the checkouts of those ``git_dirs`` that still have one."""
        for git_dir in filter(os.path.isdir, git_dirs):
            if (root := checkout.work_tree(git_dir, os.environ)) != git_dir:
                yield self._checkouts.at(root)

    def _open_clones(self, common_dirs: Iterable[str]) -> Iterator[Checkout]:
        """Yield one checkout of each clone that still has one."""
        return filter(None, (next(self._open(*checkout.all_git_dirs(path)), None) for path in common_dirs))

    def _clones(self, namespace: str) -> list[str]:
        """List the common dirs of this machine's clones of a project."""
        entries = self._services.hub.state.worktrees.values()
        return sorted({entry.repository for entry in entries if entry.namespace == namespace})

    def _follow(self, claim: Claim, watched: Watched, this_round: Round) -> None:
        """Look at a claim of this machine, unless nothing has changed."""
        trees = (claim.worktree, claim.origin, *self._services.claims.taken_in(claim))
        entries = filter(None, map(self._services.hub.state.worktrees.get, trees))
        roots = [*filter(os.path.isdir, (os_paths.from_wire(entry.root) for entry in entries))]
        git_dirs = {*map(checkout.at, roots), *(git_dir for git_dir, _, _ in watched.noted)}
        for git_dir in git_dirs:
            watched.works.setdefault(checkout.shared(git_dir), Work()).git_dirs.add(git_dir)
        while watched.begun:
            begun = watched.begun.pop(0)
            (git_dir,) = begun.git_dirs
            tracking.include(watched.works.setdefault(checkout.shared(git_dir), Work()), begun)
            watched.stamp = None
        while watched.pushed:
            common_dir, pushes = watched.pushed.pop(0)
            watched.works.setdefault(common_dir, Work()).pushes.update(pushes)
            watched.stamp = None
        repositories = [(this_round.stamp(path), len(work.git_dirs)) for path, work in watched.works.items()]
        # The merge may be fetched in any clone of the project, so a change of refs in any of them calls for a look.
        clones = self._clones(claim.namespace) if claim.until_merged and claim.report else []
        expected = self._expected_in(claim)
        stamp = claim.paths, claim.epoch, roots, repositories, [*map(this_round.stamp, clones)], expected
        if watched.starts_look(stamp):
            # If the look fails, nobody may prove the merge from an outdated report.
            watched.report = claim.report and replace(claim.report, has_further_work=True, further_files=None)
            self._look(claim, watched, Findings(uncommitted=set(expected)), this_round)

    def _look(self, claim: Claim, watched: Watched, found: Findings, this_round: Round) -> None:
        """Find the claim's work in each repository, add it to ``found``, and store the results in ``watched``.

        Under ``releaseOn merge``, also end the claim on the paths whose work is merged.
        """
        # The holder's earlier pull requests must pass the team's checks too. Search for them whenever the claim's paths
        # are new.
        if claim.report and watched.scope != claim.paths:
            watched.scope = claim.paths
            for clone in self._open_clones(self._clones(claim.namespace)):
                if pushes := tracking.earlier_pushes(this_round.branches(clone), partial(covered_files, claim, clone)):
                    work = watched.works.setdefault(checkout.shared(clone.git_dir), Work())
                    work.pushes = pushes | work.pushes
        present = [*filter(os.path.isdir, watched.works)]
        for common_dir in present:
            work = watched.works[common_dir]
            # The holder's worktree may have been removed, while its branch is still under review.
            here = next(self._open(*sorted(work.git_dirs), *checkout.all_git_dirs(common_dir)), None)
            watched.ends_at_merge = here is not None and _ends_at_merge(claim, here)
            if here is None or not (watched.ends_at_merge or claim.report):
                return
            self._survey(claim, watched, here, this_round.branches(here), found)
        self._file.put(claim.key, watched.works)
        # If a commit was made during the look, the look may have seen its changes neither as uncommitted nor on a
        # branch. Conclude nothing then. The refs have changed, so the next poll looks again.
        if any(this_round.stamp(path) != refs.all_refs_stamp(path) for path in present):
            return
        self._conclude(claim, watched, found, present, this_round)
        if watched.ends_at_merge and not claim.until_merged and found.changed - found.unmerged:
            for here in found.opened:
                left = found.unmerged | found.uncommitted
                self._ends.end_merged(here, claim, found.changed, left, watched.looked_at)

    def _conclude(
        self, claim: Claim, watched: Watched, found: Findings, present: Collection[str], this_round: Round
    ) -> None:
        """Set the results in ``watched`` from what was ``found`` in the repositories that are still ``present``."""
        gone = [work for path, work in watched.works.items() if path not in present and work.changes]
        if report := self._standing_report(claim, gone, found):
            # The work is in no clone here, so every clone is compared with the report below.
            present = []
            if claim.is_lockable:
                found.unmerged.update(file.version.path for file in report.files)
        elif found.reports:
            report = reporting.of_all_clones(found.reports)
            has_all_merged = bool(found.changed) and not (found.unmerged or found.uncommitted or gone)
            watched.is_merged = claim.until_merged and not claim.is_lockable and has_all_merged
        elif claim.is_lockable and watched.works:
            # The clones with the work were deleted before anything was pushed.
            report = WorkReport(branches=())
        else:
            return
        watched.unfinished = frozenset(found.unmerged | found.uncommitted)
        has_further_work = report.has_further_work or bool(found.uncommitted)
        watched.report = report = replace(report, has_further_work=has_further_work).shortened()
        if claim.until_merged:
            uncommitted = [*map(repo_paths.show, sorted(found.uncommitted)[:MAX_NAMED_CONFLICTS])]
            watched.kept_by = {"branches": sorted(found.branches), "uncommitted": uncommitted}
        # The holder may fetch the merge in a clone that has none of the work.
        other_clones = set(self._clones(claim.namespace)) - {path for path in present if watched.works[path].changes}
        if claim.is_lockable:
            watched.report = replace(report, further_files=leaving_files.further_files(report, found)).shortened()
            proved = leaving_files.of_report(claim, watched.report, self._open_clones(other_clones), this_round)
            watched.leaving, watched.on_branches = leaving_files.of_holder(claim, found, proved), found.on_branches
        if claim.until_merged and claim.report and report.is_whole:
            self._reports_by_notice[notices.merged_claim(claim)] = report
            trim(self._reports_by_notice, _MAX_REMEMBERED_REPORTS)
            watched.is_merged |= not claim.is_lockable and self._is_merged_in(other_clones, report, this_round)

    def _survey(self, claim: Claim, watched: Watched, here: Checkout, now: Branches, found: Findings) -> None:
        """Add the claim's work in the repository of ``here`` to what was ``found``."""
        work, covered = watched.works[checkout.shared(here.git_dir)], partial(covered_files, claim, here)
        for noted in [noted for noted in watched.noted if noted[0] in work.git_dirs]:
            watched.noted.remove(noted)
            tracking.note_commit(work, now, *noted[1:], covered)
        others = {path: other for path, other in watched.works.items() if other is not work and os.path.isdir(path)}
        elsewhere = {(path, change.tip) for path, other in others.items() for change in other.changes.values()}
        survey = tracking.survey(work, now, covered, elsewhere)
        if claim.is_lockable:
            leaving_files.note_branches(found, here, work, now, survey)
        in_use = [*self._open(*tracking.checkouts_with(work, now))]
        uncommitted = self._uncommitted(claim, in_use).union(in_tree([*tracking.put_aside(work, now, covered)], here))
        report = reporting.write(work, now, survey.by_ref, covered)
        work.has_further_work = report.has_further_work or bool(uncommitted)
        unmerged_refs = (ref for ref, unmerged in survey.by_ref.items() if not unmerged or unmerged.files)
        found.branches.update(now.lines.name_of(ref) or "HEAD" for ref in unmerged_refs)
        found.changed.update(in_tree([*survey.changed], here))
        found.unmerged.update(in_tree([*survey.unmerged], here))
        found.uncommitted |= uncommitted
        found.reports.append(report)
        found.opened += in_use or [here]

    def _uncommitted(self, claim: Claim, checkouts: Iterable[Checkout]) -> set[str]:
        return {*covered_files(claim, there.outer, self._ends.unfinished(there)) for there in checkouts}

    def _standing_report(self, claim: Claim, gone: Sequence[Work], found: Findings) -> WorkReport | None:
        """Return the claim's last report if it must stay in force, and otherwise None.

        This machine may not have the work if another agent (one of the claim's ``givers``) has handed the claim over,
        or if the clones with the work are ``gone``. The last report then stays until the holder has work of her own
        here. While it stays, its branches are added to ``found``. After a handoff, so are the uncommitted claimed files
        of all checkouts.
        """
        last = claim.report
        is_left_behind = gone and not found.unmerged
        is_inherited = claim.givers and not found.changed
        if not (last and last.files and (is_left_behind or is_inherited)):
            return None
        if not gone:
            # A claim that was handed to this machine was taken in none of its checkouts, so any may have work.
            git_dirs = (*checkout.all_git_dirs(path) for path in filter(os.path.isdir, self._clones(claim.namespace)))
            found.uncommitted |= self._uncommitted(claim, self._open(*git_dirs))
        found.branches.update(branch.name for branch in last.branches or () if branch.is_work)
        has_further_work = last.may_be_incomplete() or len(gone) > 1 or any(work.has_further_work for work in gone)
        return replace(last, has_further_work=has_further_work)

    def _prove(self, claim: Claim, watched: Watched, this_round: Round) -> None:
        """Compare the report of another machine's claim with each clone here, unless nothing has changed."""
        clones = self._clones(claim.namespace)
        is_due = watched.starts_look((claim.epoch, claim.report, [*map(this_round.stamp, clones)]))
        if not is_due or not claim.report:
            return
        if claim.is_lockable:
            watched.leaving = leaving_files.of_report(claim, claim.report, self._open_clones(clones), this_round)
            if len(watched.leaving.merged) == len(claim.paths):
                watched.proved = claim
        elif claim.report.is_whole and self._is_merged_in(clones, claim.report, this_round):
            watched.is_merged, watched.proved = True, claim

    def _is_merged_in(self, clones: Collection[str], report: WorkReport, this_round: Round) -> bool:
        return any(reporting.proves_merge(report, this_round.branches(here)) for here in self._open_clones(clones))

    # ---- telling the hub that has granted the claim ----

    def _send_report(self, claim: Claim, watched: Watched) -> None:
        """Start sending the last look's report to the owner, without waiting for the answer."""

        async def deliver(report: WorkReport) -> str:
            refusal = await claim_work.send_report(self._services, claim, report)
            watched.delivered = None if refusal else report
            return refusal

        if watched.report:
            watched.request = self._loop.start(deliver(watched.report))

    def _send(self, claim: Claim, watched: Watched, *, waits: bool) -> None:
        """Send the last look's result, if the claim does not show it yet. The next poll repeats a failed request."""
        # A `revoked` claim has already been ended from another machine.
        if not claim.revoked and (watched.request is None or watched.request.done()):
            if claim.report and not claim.is_lockable and (watched.is_merged or watched.has_news(claim)):
                self._note_arrivals(claim, claim.report)
            # Without a stamp, a file has changed since the look.
            leaving = Leaving() if watched.stamp is None else watched.leaving
            if watched.is_merged:
                watched.request = self._loop.start(claim_work.end_as_merged(self._services, claim))
            elif leaving.merged:
                self._outdated.record_merge(claim, leaving)
                watched.request = self._loop.start(claim_work.end_as_merged(self._services, claim, leaving.merged))
            elif leaving.given_up:
                watched.request = self._loop.start(claim_work.give_up(self._services, claim, leaving.given_up))
            elif watched.has_news(claim):
                self._send_report(claim, watched)
        # A check that follows at once must find the claim ended, so wait for that. The time counts from the look, so
        # that later checks do not wait again while the owner is away.
        until = watched.looked_at + _CATCH_UP_S if waits and (watched.is_merged or watched.leaving.merged) else 0.0
        while time.time() < until and self._is_unchanged(claim):
            time.sleep(0.05)

    def _note_arrivals(self, claim: Claim, report: WorkReport) -> None:
        """Record the merged versions of the lockable files in an ordinary claim's last report."""
        clones = self._open_clones(self._clones(claim.namespace))
        with_lockable = [clone for clone in clones if lockable_files.is_used(clone.root, clone.git_dir)]
        # A pushed version counts as merged even if the file has further work.
        arrived = leaving_files.of_report(claim, replace(report, further_files=()), with_lockable, Round())
        self._outdated.record_merge(claim, arrived)

    def _is_unchanged(self, claim: Claim) -> bool:
        return any((live.key, live.epoch) == (claim.key, claim.epoch) for live in (*self._own(), *self._of_teams()))


def _works_for(claim: Claim, writers: Collection[str]) -> bool:
    """Return true if a change by ``writers`` counts as the holder's.

    If the holder is an agent's session with a generated name, such as ``claude-1``, a writer must be that agent, its
    subagent or its parent. For the user or a chosen name, any writer counts: the user's agents may do her work.
    """
    is_holder = any(agent_names.related(writer, claim.owner) for writer in writers)
    return is_holder or not agent_names.is_session(claim.owner)


def _ends_at_merge(claim: Claim, here: Checkout) -> bool:
    return claim.until_merged or guard_settings.read(here).policy.release_on(claim.task_id) == Occasion.MERGE.value
