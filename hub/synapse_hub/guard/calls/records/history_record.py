"""Open and close the record of a tool call in the edit history.

The history stores who wrote each uncommitted line. While a call's record is open, any file change may be attributed to
that call. Closing the record makes the attribution final.

To "sync" a checkout is to record all of its pending file changes in the history. A "job" is a process that a call
leaves running.
"""

import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.base.constants import AGENT_CHECK_DEADLINE_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.history.attribution.file_writers import EDIT, Call
from synapse_git.history.recording.by_git import carried_lines
from synapse_git.history.storage import unrecorded_calls
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.intent import call_kinds, patch_context
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.calls.intent.call_scopes import NearbyWorktrees
from synapse_hub.guard.calls.intent.call_steps import steps_of
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.line_authors import real_directories
from synapse_hub.guard.line_authors.named_paths import encoded, relative
from synapse_hub.guard.line_authors.sync_points import by_repository
from synapse_hub.guard.transport import receipts
from synapse_hub.watch import file_clock
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.repository_history import RepositoryHistory

# If no hook announced the start of a tool call, assume that the call ran for this long.
_UNANNOUNCED_S = 2.0


def stored_calls(histories: Histories) -> Iterator[tuple[RepositoryHistory, Call]]:
    """Yield the open calls of all running histories. A call has one record in each repository that it may write."""
    return ((history, call) for history in histories.running() for call in history.calls.open())


class HistoryRecord:
    """Opens and closes one call in the histories of its repositories. Methods may raise `CheckoutError`.

    ``was_declined`` returns true if the user has declined the call.
    """

    def __init__(self, histories: Histories, agent: str, call_id: str, was_declined: Callable[[], bool]) -> None:
        self._histories = histories
        self._agent = agent
        self._id = call_id
        self._was_declined = was_declined
        self._was_opened = False

    def open(
        self, places: Sequence[Checkout], intent: Intent, event: AgentEvent, synced_at: float, usual: Sequence[str]
    ) -> None:
        """Store the call as open, so that changes from now on may be attributed to it.

        Args:
            places: the checkouts in which the call acts.
            synced_at: when the sync before the call began, or 0 if that sync failed.
            usual: the roots of the checkouts in which the agent works.
        """
        histories = by_repository(self._histories, places)
        worktrees = [*history.worktree_roots() for history in histories]
        around = NearbyWorktrees(
            worktrees,
            reached=_worktrees_of([here.root for here in places], worktrees),
            usual=_worktrees_of([event.directory, *usual], worktrees),
            hides_directory=event.hides_directory,
        )
        steps = steps_of(intent, event.arguments, around) if places else None
        call = Call(
            self._id,
            self._agent,
            # If the sync failed, the hook may have timed out, and the call may already be running unchecked. So date
            # the call from when its hook arrived.
            time.time() if synced_at else receipts.current().arrived_at,
            intent.reason,
            encoded([*intent.named, *intent.unstashed]),
            intent.writes,
            event.exact and intent.is_edit,
            synced=synced_at,
            steps=steps,
            scope=around.whole(steps),
            kind=call_kinds.of(intent),
            stashes=tuple(intent.stashes),
            unsynced=not synced_at and not intent.is_edit,
            edits_unasked=event.edits_unasked,
            lacks_context=patch_context.is_missing(intent, event.arguments),
        )
        # If the agent program sends no call ids, two simultaneous calls with the same input get the same id. Merge
        # them.
        for _, earlier in self._calls():
            call = replace(call, began=earlier.began, named=tuple(dict.fromkeys([*earlier.named, *call.named])))
        for history in histories:
            if not self._was_opened:
                # An earlier call with the same input may have had this id. Forget which files that call wrote.
                history.calls.forget_writes(call)
            history.calls.put(call, self._was_declined)
        self._was_opened = True

    def mark_running(self, since: float) -> None:
        """Record that the call has been running since the Unix time ``since``, and is not waiting for permission."""
        for history, call in self._calls():
            if call.writes != "nothing" and call.running_since is None:
                history.calls.put(replace(call, running_since=max(call.began, since)))

    def finish(
        self, places: Sequence[Checkout], intent: Intent, event: AgentEvent, jobs: Sequence[tuple[int, str]]
    ) -> list[str]:
        """Record what the finished tool has written. Return the absolute paths that the call has named or written.

        ``jobs`` has the PID and start time of each process that the call has left running.
        """
        ended = receipts.current().arrived_at
        repositories = by_repository(self._histories, places)  # after a restart, this loads the open calls
        calls = self._calls()
        # No hook announced this edit, so make up its record now. `EDIT` is the `reason` of every edit tool's call.
        if not calls and intent.edits:
            began = ended - _UNANNOUNCED_S
            unannounced = Call(self._id, self._agent, began, EDIT, encoded(intent.edits), exact=event.exact)
            calls = [(history, unannounced) for history in repositories]
        may_write_source = bool(intent.named) or intent.writes == "anything"
        # The check before this command broke off, so the call was never opened and its changes cannot be recorded.
        if intent.commands and may_write_source and not (calls or self._was_opened):
            for history in repositories:
                unrecorded_calls.note_failure(history.store, self._agent, ended)
        if not calls:
            _sync_if_cheap(repositories)
        written = [os.fsdecode(path) for _, call in calls for path in call.named]
        for history, call in calls:
            ran = replace(call, running_since=max(call.began, ended - event.ran_s), ended=ended)
            if jobs:
                history.calls.add_job(ran, jobs, _job_began(ran, event))
            written += _record_and_close(history, ran, repositories.get(history, ()), follow_ups=event.follow_ups)
            if call.reason == EDIT:
                # Note the time, because a dev server or a watcher of the agent may now react to the edit.
                history.calls.edited(self._agent)
        return [*dict.fromkeys(written)]

    def abandon(self, *, user_hooks_ran: bool) -> None:
        """Close a call whose end no hook will report.

        Unless the call is known to have run, assume that it wrote nothing. The exception is an edit that needed no
        permission, so that nobody could decline it. Such an edit is credited with each file that has its whole change.

        Args:
            user_hooks_ran: the user's own hooks that follow an edit, such as formatters, have finished. Their changes
                to the edited files count as the agent's.
        """
        for history, call in self._calls():
            if call.follow_up and user_hooks_ran and _may_have_written(history, call):
                _record_and_close(history, replace(call, running_since=call.began), ())
            elif call.running_since is not None:
                _record_and_close(history, call, ())
            else:
                if call.edits_unasked:
                    with suppress(CheckoutError):  # the call must be closed anyway
                        _sync_named_files(history, call)
                history.calls.close(call)

    def _calls(self) -> list[tuple[RepositoryHistory, Call]]:
        key = self._agent, self._id
        return [(history, call) for history, call in stored_calls(self._histories) if (call.agent, call.id) == key]


def _worktrees_of(directories: Sequence[str], worktrees: Sequence[str]) -> set[str]:
    return {repo_paths.innermost(worktrees, real_directories.of(directory)) for directory in directories}


def _job_began(call: Call, event: AgentEvent) -> float:
    """Return when the call's job began, or 0 if the call was interrupted.

    A job is the likely writer of a change made just after it began. After an interrupt that does not hold, because the
    user takes over.
    """
    if event.interrupted:
        return 0.0
    return time.time() if event.moment is Moment.AFTER else call.running_since or call.began


def _may_have_written(history: RepositoryHistory, call: Call) -> bool:
    named = [*map(os.fsdecode, call.named)]
    places = (watched for watched in history.checkouts() if relative(watched.root, named))
    return not all(watched.is_quiet_since(call.began) for watched in places)


def _record_and_close(
    history: RepositoryHistory, call: Call, places: Sequence[Checkout], *, follow_ups: bool = False
) -> list[str]:
    """Record the call's changes and close it. Return the absolute paths that the call has certainly written.

    ``follow_ups`` is true if the user's own hooks run after an edit, and may write the edited files again.
    """
    named = [*map(os.fsdecode, call.named)]
    follow_up = None
    call = replace(call, ended=call.ended or time.time())
    history.calls.put(call)
    try:
        if call.reason == EDIT:
            _sync_named_files(history, call)
            # Open a follow-up call to which those hooks' changes are attributed. But once our hook has timed out, the
            # user's hooks have finished too, and the next change may be the user saving the file.
            if follow_ups and time.time() < call.ended + AGENT_CHECK_DEADLINE_SECONDS:
                follow_up = Call(f"{call.id}+", call.agent, time.time(), EDIT, call.named, follow_up=True)
        else:
            roots = (history.checkout(here).root for here in places)
            history.sync({root: relative(root, named) for root in roots})
            history.finish_recording(call)
            # The call may have carried uncommitted lines from one worktree to another.
            if len(worktrees := [watched.recorder.id for watched in history.checkouts()]) > 1:
                carried_lines.follow_call(history.store, worktrees, call.agent, call.began)
        written = history.calls.written_by(call)
    except Exception:
        unrecorded_calls.note_failure(history.store, call.agent, call.ended)
        raise
    finally:
        history.calls.close(call, follow_up)
    if call.reason != EDIT:
        file_clock.wait_until_past(time.time())  # a write right after the call must not look older
    return written


def _sync_named_files(history: RepositoryHistory, call: Call) -> None:
    named = [*map(os.fsdecode, call.named)]
    for watched in history.checkouts():
        if paths := relative(watched.root, named):
            watched.sync_files(paths)


def _sync_if_cheap(repositories: dict[RepositoryHistory, list[Checkout]]) -> None:
    """After a call that only read files, sync each checkout whose file events are reliable, as that is cheap.

    This lets the agent be notified of what others have changed.
    """
    for history, checkouts in repositories.items():
        for watched in map(history.checkout, checkouts):
            if watched.is_live:
                watched.sync()
