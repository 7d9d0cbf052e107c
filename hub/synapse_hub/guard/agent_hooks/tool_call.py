"""Follow one tool call of an agent, from the hook before the tool to the hook after it.

Edits, shell commands and other tools all take this path. Start at `ToolCall.begin` and `ToolCall.end`. A `ToolCall`
holds all that the hub remembers of the call, and nothing else writes the call's stored records. Those records outlast
the hub's process, so a new object can end or abandon a call that began before a restart.

At a "sync point", all pending changes of a checkout are recorded in the edit history. Changes between the sync points
before and after a call can be attributed to that call. "Places" are the checkouts that a call may touch. "Twins" are
parallel calls that have the same input and no id. A call's "stakes" are the items for which it needs the user's
approval.
"""

import os
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from synapse_git.agents import agent_tasks, pending_calls, start_points
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import ApprovalItem, Degree
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import worktree_tips
from synapse_git.history.storage.worktree_tips import WorktreeTip
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.agent_hooks import attendance, misfit_patches
from synapse_hub.guard.calls.checks import repointed_virtualenvs, writing_commands
from synapse_hub.guard.calls.checks.call_checks import AllowedCall, CallChecks
from synapse_hub.guard.calls.checks.call_consent import CallConsent
from synapse_hub.guard.calls.checks.commit_hooks import CommitHooks
from synapse_hub.guard.calls.checks.edit_claims import MAX_CLAIMED_FILES, AnnouncedEdit, EditClaims
from synapse_hub.guard.calls.checks.given_answers import Edits
from synapse_hub.guard.calls.checks.shared_files import SharedFile, SharedFiles
from synapse_hub.guard.calls.checks.shared_stash import SharedStash
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent import mentioned_paths
from synapse_hub.guard.calls.intent.call_intent import Intent, input_digest, read_intent, without_command
from synapse_hub.guard.calls.records import transcripts
from synapse_hub.guard.calls.records.call_credit import CallCredit
from synapse_hub.guard.calls.records.command_processes import CommandProcesses, Exit
from synapse_hub.guard.calls.records.history_record import HistoryRecord
from synapse_hub.guard.calls.records.index_record import IndexRecord
from synapse_hub.guard.calls.records.running_record import RunningRecords
from synapse_hub.guard.calls.records.snapshot import CallSnapshot
from synapse_hub.guard.calls.records.watched_pulls import WatchedPull
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.guard import Guard
from synapse_hub.guard.line_authors import sync_points
from synapse_hub.guard.notices import (
    failed_edits,
    failed_pushes,
    large_builds,
    moved_edits,
    own_resets,
    pull_reports,
    virtualenv_reports,
    wrong_pops,
)
from synapse_hub.guard.notices.affected_holders import AffectedHolders
from synapse_hub.guard.notices.briefing import Briefing
from synapse_hub.guard.notices.conflict_notices import ConflictNotices
from synapse_hub.guard.notices.line_notices import LineNotices
from synapse_hub.guard.notices.moved_branches import BranchTips, MovedBranches
from synapse_hub.guard.sessions.approvals import ApprovalBeforeCall

# If a call without an id is announced again within this time, it is a twin. Later, it is a retry.
_TWIN_S = 2.0
# If a command needs no permission, and we have seen no process of it for this long, it had already finished before we
# first looked.
_UNSEEN_S = 5.0
_BRIEF_RECORDING_S = 1.0


@dataclass(frozen=True)
class CallStages:
    """The services that a tool call passes through. All calls share one instance."""

    guard: Guard
    commit_hooks: CommitHooks
    shared_files: SharedFiles
    line_notices: LineNotices
    checks: CallChecks
    edit_claims: EditClaims
    claim_ends: ClaimEnds
    moved_branches: MovedBranches
    briefing: Briefing
    conflicts: ConflictNotices
    running: RunningRecords
    log: GuardLog
    stash: SharedStash = field(default_factory=SharedStash)


class _Opening(NamedTuple):
    """The arguments with which the call's record in the edit history was opened."""

    run: HookRun
    places: Sequence[Checkout]
    intent: Intent
    synced_at: float


class ToolCall:
    """Checks a tool call before it runs, and records what it wrote.

    Methods may raise `SynapseError` and `OSError`. The call then counts as unchecked.
    """

    def __init__(self, stages: CallStages, agent: str, call_id: str) -> None:
        self.agent = agent
        self.id = call_id
        self.began = time.time()
        self._stages = stages
        self._guard = guard = stages.guard
        self._record = HistoryRecord(guard.work.histories, agent, call_id, self._was_declined)
        self._index_record = IndexRecord(guard.work, agent, call_id)
        self._consent = CallConsent(
            guard.services.hub, guard.checkouts, guard.sessions, stages.checks.answers, stages.claim_ends
        )
        self._holders = AffectedHolders(guard.checkouts, guard.sessions)
        # What `begin` remembers for `end` and `abandon`.
        self._intent: Intent | None = None
        self._edits: dict[str, AnnouncedEdit] = {}
        self._snapshot: CallSnapshot | None = None
        self._branch_tips: list[BranchTips] = []
        self._worktrees_when_asked: dict[Checkout, list[WorktreeTip]] = {}
        self._pulls: list[WatchedPull] = []
        self._transcript = ""
        self._last_read: tuple[int, transcripts.Cancelled | None] = 0, None
        self._kept_edits: Edits | None = None
        self._home: Checkout | None = None
        self._openings: list[_Opening] = []
        # How many twins are running beside this call. They all share this object.
        self._twins = 0
        # These serve to detect the end of a call that no hook reports. ``is_overtaken`` is true once the agent has
        # begun another call.
        self.processes: CommandProcesses | None = None
        self.opened_at = 0.0
        self.is_overtaken = False
        self.has_ended = False
        # This lock is needed because the periodic upkeep may end the call at the same moment as its hook.
        self._ending = threading.RLock()

    def begin(self, run: HookRun) -> str:
        """Check the call, and open its records.

        Return a question that the agent program must ask the user before it runs the call. Usually that is ''.

        Raises:
            Denied: the call must not run.
        """
        stages, event = self._stages, run.event
        is_twin = self._is_twin(event)
        self._intent = intent = read_intent(event)
        self._home = run.home
        announced = self._as_running(run)
        approval = ApprovalBeforeCall(
            self._guard.sessions.env,
            announced,
            unattended=run.unattended,
            is_single=len(intent.commands) <= 1,
            max_prompt=DIALECTS[event.harness].max_reason,
        )
        places = _places(run, intent)
        self._enter(run, intent)
        notices = self._guard.sessions.notices
        tell_person = partial(virtualenv_reports.tell_person, notices, run.agent)
        repointed_virtualenvs.check_removal(notices, run, intent.steps, on_unrepaired=tell_person)
        # Wait until no other call's use of the stash conflicts with this one.
        stages.stash.enter(self, run, intent)
        # "Shared" files are those that several agents may edit. `likely` are those that the call's scripts may write.
        shared = stages.shared_files.select(places, intent.named)
        likely = stages.shared_files.select(places, writing_commands.likely_files(intent.commands))
        with stages.shared_files.write_lock(self.agent, shared, likely):
            try:
                self._wake_mentioned(event, places, intent)
                synced_at = self._sync(places, intent)
            except CheckoutError:
                self._begin_unsynced(run, places, intent, approval)
                raise
            # This check only gives advice. If it fails, the real checks must still run.
            with suppress(CheckoutError):
                misfit_patches.check_patch(notices, self._guard.work, self._guard.claims, run, intent)
            allowed = self._admit(run, intent, approval, shared, synced_at)
            # This raises `Denied` if a parallel call has used up the user's approval.
            running = approval.conclude()
            self._holders.expect(allowed.notices)
            self._consent.begin(running, intent, allowed, places)
            self._pulls = allowed.pulls
            # If a dialog asks the user only about a switch or a stash that keeps these edits, the approval lasts for
            # the rest of the prompt.
            self._kept_edits = allowed.kept_edits if approval.prompt else None
            # If the hook has timed out meanwhile, the call may already have run and ended.
            if intent.may_write and not self.has_ended:
                self._open_allowed(run, places, intent, allowed, synced_at)
        if not self.has_ended:
            self._index_record.open(run, intent)
        self._forget_branch_tips()
        self._branch_tips = stages.moved_branches.before([*places, *allowed.places], intent, running)
        if running.may_drop_commits:
            self._remember_worktrees([*places, *allowed.places])
        if event.command and intent.may_write:
            running = _with_start_point(running, [*allowed.places, *places], intent)
        if event.command or event.tool or running.stakes:
            stages.running.open(running)
        # Keep the transcript's path only if the program can ask the user about the call, and the call has an id.
        self._transcript = transcripts.of(event) if event.prompts and event.call else ""
        self._twins += is_twin
        self.opened_at = time.time()
        if event.command and not self.processes:
            self.processes = CommandProcesses(announced, intent.commands, self._guard.sessions.pid_of(self.agent))
        return approval.prompt

    def end(self, run: HookRun) -> None:
        """Finish a call that has run: record what it wrote, update its claims, and notify those affected."""
        with self._ending:
            if not self.has_ended:
                self.has_ended = True
                self._index_record.close()
                self._settle(run)

    def take_twin(self) -> bool:
        """Note that one of the calls with this input has ended. Return true if a twin is still running."""
        self._twins -= 1
        return self._twins >= 0

    def end_and_reopen(self, run: HookRun) -> None:
        """Record what the call has written so far, as `end` does, but keep it open because more may follow.

        Later changes are attributed to the call only if it is confirmed that the call went on.
        """
        with self._ending:
            if self.has_ended:
                return
            if self.processes:
                self.processes.start_over()
            synced_at = time.time()
            self._settle(run, goes_on=True)
            openings, self._openings = self._openings, []
            for opening in openings:
                self._open(*opening._replace(synced_at=synced_at))

    def is_being_recorded(self) -> bool:
        """Return true if another thread is still ending this call after a short wait, which suffices for most calls."""
        if not self._ending.acquire(timeout=_BRIEF_RECORDING_S):
            return True
        self._ending.release()
        return False

    @git.deadline(None)
    def abandon(self, *, user_hooks_ran: bool = False, interrupted: bool = False) -> None:
        """Close a call whose end no hook will report.

        If the call is known to have run, it ends normally, and any of its processes that still run become a background
        job. Otherwise see `HistoryRecord.abandon` and `RunningRecords.abandon`.
        """
        with self._ending:
            if self.has_ended:
                return
            # `_openings` is empty unless the call's record in the edit history was opened.
            if self._openings and self._ran_since() is not None:
                self.end(self._unreported_end(interrupted=interrupted))
                return
            self.has_ended = True
            self._index_record.close()
            self._forget_branch_tips()
            self._record.abandon(user_hooks_ran=user_hooks_ran)
            if asked := self._stages.running.abandon(self.agent, self.id, declined=self.cancelled() is not None):
                if asked.was_prompted:
                    self._stages.log.declined(self.agent, self._home, asked.stakes[0].question)
                elif self.is_overtaken and self._consent.has_moved_no_ref():
                    # No hook reports a command that Codex's sandbox has stopped. Keep its approval for one more
                    # attempt.
                    self._stages.running.keep_for_retry(asked)
            # If this fails, the claim stays until the agent has finished its current prompt.
            with suppress(CheckoutError):
                self._stages.edit_claims.give_back(self.agent, self._edits)

    def notice_exit(self) -> None:
        """End a shell command whose processes are gone, even if no hook says so. Call this periodically."""
        with self._ending:
            if self.has_ended or not self.processes or not self._openings:
                return
            if self.processes.was_seen:
                self._stages.running.note_start(self.agent, self.id)
            # After a partial exit, the call may still go on, so it stays open.
            match self.processes.poll():
                case Exit.FINAL:
                    self.end(self._unreported_end())
                case Exit.PARTIAL:
                    self.end_and_reopen(self._unreported_end())
                case Exit.NONE if self.is_overtaken and self._runs_unseen() and time.time() > self.began + _UNSEEN_S:
                    self.end(self._unreported_end())

    def mark_running(self, since: float) -> None:
        """Note that the call has run since that Unix time, and no longer waits for permission."""
        self._record.mark_running(since)
        self._stages.running.note_start(self.agent, self.id)

    def cancelled(self) -> transcripts.Cancelled | None:
        """Return what the agent's transcript says about a cancellation of this call, or None if it shows none.

        Claude Code runs no hook when the user declines or stops a call, so only the transcript tells.
        """
        size = transcripts.size(self._transcript)
        if size != self._last_read[0]:
            self._last_read = size, transcripts.cancelled(self._transcript, self.id)
        return self._last_read[1]

    # ---- where no hook reports the end ----

    def _was_declined(self) -> bool:
        return self.cancelled() is not None and self._ran_since() is None

    def _ran_since(self) -> float | None:
        """Return the Unix time at which the call started to run, or None unless it is known to have run."""
        if self.processes and self.processes.ran_since is not None:
            return self.processes.ran_since
        if cancelled := self.cancelled():
            return cancelled.ran_since
        return self.began if self._runs_unseen() else None

    def _runs_unseen(self) -> bool:
        """Return true if the call needed no permission to start, and we have seen no process of it."""
        return self._openings[-1].run.event.unasked and not (self.processes and self.processes.was_seen)

    def _unreported_end(self, *, interrupted: bool = False) -> HookRun:
        """Build the event that the hook after the tool would have reported."""
        run, ran_s = self._openings[-1].run, time.time() - (self._ran_since() or self.began)
        goes_on = bool(self.processes and self.processes.alive())
        return run._replace(event=run.event._replace(ran_s=ran_s, background=goes_on, interrupted=interrupted))

    # ---- before the tool ----

    def _is_twin(self, event: AgentEvent) -> bool:
        """Return true if a call with the same input and no id has just begun."""
        return not event.call and self._intent is not None and time.time() - (self.opened_at or self.began) < _TWIN_S

    def _enter(self, run: HookRun, intent: Intent) -> None:
        """Note where the agent works: in its own checkout if it runs a command, and at the target of a lone ``cd``."""
        if run.home and run.event.command:
            self._guard.presence.enter(self.agent, run.home)
        if [command.program for command in intent.commands] == ["cd"] and not intent.edits:
            self._enter_directory(run, intent.commands[0].directory)

    def _wake_mentioned(self, event: AgentEvent, places: Sequence[Checkout], intent: Intent) -> None:
        """Resume recording in the dormant worktrees that a command names, so that its sync point covers them too."""
        if intent.is_edit or not intent.may_write:
            return
        for history in sync_points.by_repository(self._guard.work.histories, places):
            if history.dormant_git_dirs():
                mentioned = mentioned_paths.find(event, intent)
                history.dormancy.wake(mentioned.paths, folders=mentioned.operands)

    def _sync(self, places: Sequence[Checkout], intent: Intent) -> float:
        """Make the sync point before the call, and return the Unix time at which it began. Raises: Denied."""
        work, began = self._guard.work, time.time()
        if not intent.may_write:
            return began
        if intent.is_edit:
            sync_points.sync_files(work.histories, places, intent.named)
        else:
            sync_points.sync_repositories(
                work.histories, places, intent.named, discards=intent.discards, commits=intent.commits
            )
        writes_tracked = bool(intent.named) or intent.writes == "anything"
        # The hooks of a running commit may have stashed the uncommitted changes for a moment. If we had to wait for the
        # changes to return, sync again.
        if writes_tracked and self._stages.commit_hooks.wait_until_work_is_back(map(work.checkout, places)):
            return self._sync(places, intent)
        return began

    def _begin_unsynced(
        self, run: HookRun, places: Sequence[Checkout], intent: Intent, approval: ApprovalBeforeCall
    ) -> None:
        """Open and check the call after its sync point has failed. The call may then be let through as unchecked.

        This happens if the edit history is broken, or is still busy with a large change.
        """
        with suppress(CheckoutError), git.deadline(None):
            self._open(run, places, intent, synced_at=0.0)
        try:
            # Claims protect files even without a history, so still check them.
            self._admit(run, intent, approval, shared=(), synced_at=0.0)
        except Denied:
            with suppress(CheckoutError):
                self._record.abandon(user_hooks_ran=False)
            raise

    def _admit(
        self, run: HookRun, intent: Intent, approval: ApprovalBeforeCall, shared: Sequence[SharedFile], synced_at: float
    ) -> AllowedCall:
        """Check the call. If it is an edit, claim its files. What a shell command writes is known only afterwards.

        Raises:
            Denied: the call must not run, or not before the user has approved it.
        """
        stages = self._stages
        allowed = stages.checks.check(run, intent, approval, shared, synced_at)
        self._consent.ask(approval)
        allowed.note_staging()
        if intent.is_edit:
            self._edits = stages.edit_claims.announce(run, intent.edits) | self._edits
            # Claim lockable files first. If a colleague was quicker, the edit's own claim is then refused.
            for here, paths in allowed.lockable:
                stages.edit_claims.lockable.before_edit(here, paths)
            stages.edit_claims.take(self.agent, allowed.to_claim, shared)
        return allowed

    def _open_allowed(
        self, run: HookRun, places: Sequence[Checkout], intent: Intent, allowed: AllowedCall, synced_at: float
    ) -> None:
        """Open the call's record with what the checks have found. First sync any further checkouts that they found."""
        if more := [here for here in allowed.places if here not in places]:
            self._sync(more, intent)
        with_stashes = replace(intent, stashes=allowed.stashes, unstashed=allowed.unstashed)
        self._open(run, [*places, *more], with_stashes, synced_at)

    def _open(self, run: HookRun, places: Sequence[Checkout], intent: Intent, synced_at: float) -> None:
        self._openings.append(_Opening(run, places, intent, synced_at))
        self._record.open(places, intent, run.event, synced_at, self._guard.sessions.places_of(self.agent))
        if places and not intent.is_edit:
            self._snapshot = CallSnapshot.take(places, background=intent.background)

    def _remember_worktrees(self, places: Sequence[Checkout]) -> None:
        """Remember which worktrees exist before the call.

        If the user approves a call that removes a worktree, `recover` should not list that worktree as lost.
        """
        # The user must be asked even if the edit history is unavailable.
        with suppress(CheckoutError):
            for here in places:
                self._worktrees_when_asked[here] = worktree_tips.present(self._guard.work.histories.of(here).store)

    def _forget_branch_tips(self) -> None:
        for tips in self._branch_tips:
            self._stages.moved_branches.abandon(tips)

    def _as_running(self, run: HookRun) -> RunningCall:
        event = run.event
        call = RunningCall(
            self.agent, self.id, event.session, event.directory, _shown(event), time.time(), event.prompts
        )
        return call._replace(
            attended=run.attended,
            takes_word=run.takes_word,
            digest=input_digest(event),
            timeout_s=event.timeout_s,
            agent_pid=self._guard.sessions.pid_of(self.agent),
            can_confirm=attendance.can_confirm(self._guard.sessions, run),
        )

    # ---- after the tool ----

    @git.deadline(None)
    def _settle(self, run: HookRun, *, goes_on: bool = False) -> None:
        """Record what the call wrote, claim those files, and queue the notices about the call.

        This has no deadline: the hook's deadline limits only the answer. Any change that is not recorded here would
        count as the user's.
        """
        stages, guard, event = self._stages, self._guard, run.event
        intent = self._intent if self._intent and event.command else without_command(event)
        edited = run.checkouts.locate(intent.edits)
        jobs = self._snapshot.new_jobs(guard.sessions.pid_of(self.agent)) if self._snapshot else []
        if event.background and self.processes:
            jobs += self.processes.alive()
        try:
            named = self._record.finish(run.home_and(edited), intent, event, jobs)[:MAX_CLAIMED_FILES]
        finally:
            approved_items = () if goes_on else self._end_running(run, has_jobs=bool(jobs))
        if event.failed:
            stages.edit_claims.give_back(self.agent, self._edits)
        else:
            for here, paths in edited:
                guard.presence.wrote(self.agent, here, paths)
        if self._snapshot:
            credit = CallCredit(
                guard.sessions,
                guard.work,
                guard.authorship,
                guard.presence,
                stages.running,
                run,
                self.id,
                intent,
                self._snapshot,
            )
            # Pass the checkouts in which another unfinished call stashes, and this call does not.
            credit.record(stages.stash.left_to_others(self))
        if not intent.is_edit and intent.may_write:
            guard.sessions.memory.add_command(self.agent, self.began, time.time())
        stages.edit_claims.take_written(run, named, announced=intent.is_edit)
        # The holders whose work the user has allowed the call to edit or discard, and not only to commit or stash.
        approved_holders = [item.holder for item in approved_items if item.degree >= Degree.EDIT]
        for here in run.home_and(edited):
            stages.line_notices.after_call(self.agent, here, self.began, approved_holders)
        if own_resets.may_reset(intent):
            self._tell_of_own_resets()
        moved_edits.tell_of_stashed(guard.sessions, guard.work.histories, self.agent, intent, self.began)
        wrong_pops.report(guard.sessions.notices, guard.work.histories, self.agent, intent, self.began)
        for pull in self._pulls:
            pull_reports.report(guard.context, run, pull)
        large_builds.advise(guard.sessions.notices, guard.work, run)
        stages.briefing.after_call(run, intent.edits, named)
        stages.conflicts.note_writes(self.agent, [here for here, _ in run.checkouts.locate(named)])
        if intent.commits_or_pushes:
            stages.conflicts.tell_again(self.agent)
            failed_pushes.explain(guard.sessions, guard.context, run, intent)
        if intent.discards and run.home:
            stages.claim_ends.clean_up(self.agent, run.home)
        may_still_run = goes_on or event.background or bool(jobs)
        self._holders.tell(has_failed=event.failed, goes_on=may_still_run)
        self._consent.clean_up(self.agent, approved_items)
        for tips in self._branch_tips:
            stages.moved_branches.after(run.author, tips)
        self._forget_approved_worktrees()
        self._explain_failed_edit(run, intent, may_still_run=may_still_run)

    def _explain_failed_edit(self, run: HookRun, intent: Intent, *, may_still_run: bool) -> None:
        """Tell the agent if others' edits may explain why its command did not change a file as intended."""
        if run.event.command and intent.may_write and not may_still_run:
            # This only gives advice, so a failure does not matter.
            with suppress(CheckoutError):
                failed_edits.explain_command(self._guard.sessions.notices, self._guard.work, run, intent, self.began)

    def _forget_approved_worktrees(self) -> None:
        for here, worktrees in self._worktrees_when_asked.items():
            if worktrees and os.path.isdir(here.common_dir):
                worktree_tips.forget_removed(self._guard.work.histories.of(here).store, worktrees)

    def _tell_of_own_resets(self) -> None:
        task = agent_tasks.of(self._guard.sessions.env, session_of(self.agent))
        if task is None:
            return
        for history in self._guard.work.histories.running():
            for text in own_resets.notices(history.store, self.agent, task.turn_start, self.began, time.time()):
                self._guard.sessions.notices.add(self.agent, text)

    def _end_running(self, run: HookRun, *, has_jobs: bool) -> Sequence[ApprovalItem]:
        """Close the record that says that the call is running. Return what the user had approved for the call."""
        event = run.event
        # An edit or a commit shows that the agent no longer waits for approval of its other refused calls.
        if not event.failed and (event.edits or "commit" in event.command.split()):
            pending_calls.move_on(self._guard.sessions.env, self.agent, _shown(event))
        if approved := self._stages.running.end(self.agent, self.id, background=event.background, has_jobs=has_jobs):
            for question in dict.fromkeys(item.question for item in approved.stakes):
                self._stages.log.approval(self.agent, run.home, question, time.time() - approved.began)
            self._consent.end(approved)
            self._holders.tell_caller(approved)
            # For agent programs without a permission dialog, the hooks do not say whether a command has failed.
            may_have_failed = event.failed or (bool(event.command) and not approved.prompts)
            if may_have_failed and self._consent.has_moved_no_ref():
                self._stages.running.keep_for_retry(approved)
            if self._kept_edits:
                self._stages.checks.answers.extend_to_turn(self.agent, self._kept_edits)
        return approved.stakes if approved else ()

    def _enter_directory(self, run: HookRun, directory: str) -> None:
        if there := run.checkouts.around(directory):
            self._guard.presence.enter(self.agent, there)


def _places(run: HookRun, intent: Intent) -> list[Checkout]:
    """Return the checkouts that the call may touch, as far as that is known before the checks."""
    named = run.checkouts.locate(intent.named)
    if intent.is_edit:
        return [here for here, _ in named]
    return run.home_and([*named, *run.in_other_repositories(intent.program_directories)])


def _with_start_point(running: RunningCall, places: Sequence[Checkout], intent: Intent) -> RunningCall:
    """Return ``running`` with the state that the first of ``places`` is in before the command."""
    if places:
        # The start point only serves for advice. If it cannot be read, the user must still be asked.
        with suppress(CheckoutError):
            return running._replace(start=start_points.of(places[0], [step.name for step in intent.steps]))
    return running


def _shown(event: AgentEvent) -> str:
    """Return the call as the user sees it in a question. An approval is valid for exactly this text."""
    return event.command or " ".join([event.tool or "edit", *event.edited_paths])
