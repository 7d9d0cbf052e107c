"""Track the agents' open tool calls and background jobs in one repository, to tell who has changed a file.

A hook opens a call before the tool runs. The call may then still wait for the user's permission, and may never run. So
the writer of a change during such a call is "provisional". It is "settled" (confirmed or corrected) once it is known
whether and when the call ran.

A "job" is what a call has left running, such as a dev server. A job's "windows" are the short periods in which it is a
likely writer: after its start, and after each edit by its agent.

Calls and jobs are stored, so they survive a restart of the hub (our background process). Start reading at
`Calls.cause_of`.
"""

import os
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.base import files, processes
from synapse_git.base.bounded import trim
from synapse_git.history.attribution import command_spans, file_writers, hook_windows, lock_writers
from synapse_git.history.attribution.evidence import Attribution
from synapse_git.history.attribution.file_writers import Call, ChangedWorktree, Job, ObservedChange
from synapse_git.history.attribution.inquiry import Inquiry
from synapse_git.history.attribution.step_writes import StepWrites
from synapse_git.history.lines.writers import NOBODY, Cause, Share, Writer
from synapse_git.history.recording import lock_manifests, relabel
from synapse_git.history.recording.checkout.reading import Reading, may_be_from_git
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.losses import pending_recoveries
from synapse_git.history.recording.losses.destruction import is_destructive, is_discard
from synapse_git.history.storage import unrecorded_calls
from synapse_git.history.storage.store import Store

_KIND = unrecorded_calls.OPEN_CALL
_JOBS = "jobs"
# A call whose end is never reported is closed after this time.
_LONGEST_CALL_S = 3600.0
# The same limit for a call whose tool has ended, and that stays open while the user's hooks may format its files.
_LONGEST_FOLLOW_UP_S = 120.0
_ENDED_JOB_KEPT_S = 30.0
_MAX_WINDOWS = 8
_MAX_HOOK_WINDOWS = 50
_MAX_AGENTS = 1000
_MAX_DECIDED = 400
_MAX_CONFIRMED = 10_000


class _Running(NamedTuple):
    """A job, with the PID and the start time of each of its processes."""

    job: Job
    processes: tuple[tuple[int, str], ...]

    def is_alive(self) -> bool:
        return any(processes.is_running(*process) for process in self.processes)


class Calls:
    """Keeps the open calls and jobs, and attributes changes to them.

    Safe for several threads. Methods that change a call may raise `HistoryError`.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self._lock = threading.RLock()
        decoder = msgspec.msgpack.Decoder(Call)
        self._open = {key: store.decode(decoder.decode, raw) for key, raw in store.facts(_KIND).items()}
        # These calls had ended, but an earlier hub died while it was recording their changes.
        self._orphans = [call for call in self._open.values() if call.ended]
        self._decline_checks: dict[str, Callable[[], bool]] = {}
        self._jobs = _stored_jobs(store)
        self._last_edits: dict[str, float] = {}
        self._writes = StepWrites()
        self._hook_windows: deque[hook_windows.HookWindow] = deque(maxlen=_MAX_HOOK_WINDOWS)
        # The calls that were closed or confirmed to be running, oldest first, each with the monotonic time of that.
        self._decided: deque[tuple[float, Call]] = deque(maxlen=_MAX_DECIDED)
        # For each provisional change, keyed by its `Writer.seen`, the agents whose calls are confirmed to have run. The
        # change stays provisional while the call of another candidate still waits.
        self._confirmed: dict[float, set[str]] = {}

    def open(self, which: Callable[[Call], bool] = lambda _: True) -> list[Call]:
        """List the open calls for which ``which`` is true."""
        with self._lock:
            return list(filter(which, self._open.values()))

    def are_quiet(self) -> bool:
        """Return true if no call is open and no job is known. This takes no lock."""
        return not self._open and not self._jobs

    def cause_of(self, tree: WorkingTree, root: str, reading: Reading, synced_at: float) -> Cause:
        """Work out who has changed the file that ``reading`` describes.

        Args:
            tree: the checkout that has the file: the worktree at ``root``, or one of its submodules.
            synced_at: the last time at which all pending changes of that checkout were recorded.
        """
        full_path = tree.full(reading.path)
        calls = [call for call in self.open() if not self._was_declined(call)]
        jobs = [running.job for running in self._jobs]
        worktree = _worktree_at(root)
        # A call's scope says in which worktrees it runs. An edit tool needs none: it writes only the files that it
        # names.
        scopes = [call.scope for call in calls if call.reason != file_writers.EDIT]
        scopes += [job.call.scope for job in jobs]
        has_distant_calls = not all(map(worktree.is_in, scopes))
        # `is_destructive` reads the file's last copy. Skip that unless a call in another worktree makes it necessary.
        destructive = has_distant_calls and is_destructive(reading, self._store.blobs)
        # ``reading.base`` is HEAD's version of the file, and ``reading.old`` is its last recorded state.
        tracked, at = reading.base is not None, reading.changed_at
        owners = reading.old.ownership.owners if reading.old else NOBODY
        has_non_guessed_owner = not all(owner.is_probable for owner in owners)
        # A ``mode`` of 0 means that the file is missing.
        if scopes and has_non_guessed_owner and reading.mode and not tracked:
            # A file that is new in the index, as after `git mv`, counts as tracked too.
            tracked = reading.path in tree.added()
        # The file looks unchanged since it was recorded, and only HEAD's version of it is new.
        has_new_base = reading.old is not None and reading.old.base != reading.base_key
        is_only_committed = has_new_base and reading.looks_same
        # "Spans" are the periods in which our own commands wrote files, and are compared with the file's timestamp.
        # They do not help if only HEAD has moved, which leaves that timestamp alone. And a submodule lacks the spans of
        # its superproject.
        has_spans = reading.is_dated and not is_only_committed and tree.root == root
        changed = ObservedChange(
            full_path,
            tracked,
            at,
            time.time(),
            synced_at,
            reading.ignored,
            reading.clean,
            worktree,
            destructive,
            owners,
            partial(may_be_from_git, reading, tree.objects),
            is_discard=cache(partial(is_discard, reading, tree)),
            is_dated=reading.is_dated,
            is_deleted=not reading.mode,
            spans=cache(partial(command_spans.read, tree.common_dir)) if has_spans else None,
            manifests=lock_manifests.find(self._store, tree, reading.path) if scopes and not reading.ignored else (),
        )
        inquiry = Inquiry(changed, calls, jobs, partial(self._writes.earlier, changed))
        # A recovery or an undo announces each content before it writes it.
        restores = pending_recoveries.is_announced(self._store, full_path, reading)

        def cause_for(finding: Attribution) -> Cause:
            return lock_writers.credited(inquiry.cause(finding), changed, [*calls, *(job.call for job in jobs)])

        def note_and_get_cause(finding: Attribution) -> Cause:
            # Note that a step of the call has written the file, unless the change may have been Git's. In `git stash
            # pop && sed -i … a.py`, the `sed` has yet to write a.py after the pop.
            if not is_only_committed and not inquiry.may_be_a_reset_or_pop(finding):
                self._writes.note(changed, finding)
            cause = cause_for(finding)
            # If no call or job made the change, an agent's other hooks may have.
            if cause.writer.agents or restores:
                return cause
            return hook_windows.cause_of(changed, list(self._hook_windows))

        def divide(old: Sequence[bytes], new: Sequence[bytes]) -> list[Share]:
            return [Share(note_and_get_cause(finding), texts) for finding, texts in inquiry.shares(old, new)]

        # The changed lines can tell more. Return a first answer, with a function that the recorder calls once it has
        # the old and the new lines.
        if inquiry.needs_text and not restores:
            return cause_for(inquiry.whole())._replace(divide=divide)
        overwrites = restores and not pending_recoveries.reverses_a_loss(self._store, full_path)
        return note_and_get_cause(inquiry.whole())._replace(restores=restores, overwrites=overwrites)

    def add_hook_window(self, window: hook_windows.HookWindow) -> None:
        """Note a period in which an agent's other hooks run. It is brief, so it is kept only in memory."""
        self._hook_windows.append(window)

    def _was_declined(self, call: Call) -> bool:
        """Return true if the user has declined the call, so that it cannot write.

        No hook reports a refusal, so the call stays open for a moment afterwards.
        """
        check = self._decline_checks.get(_key(call))
        return call.running_since is None and check is not None and check()

    def written_by(self, call: Call) -> list[str]:
        """Return the absolute paths that the open ``call`` has certainly written."""
        return self._writes.paths(call)

    def forget_writes(self, call: Call) -> None:
        """Forget which files were written under the id of ``call``, which is a new call.

        If the agent's program gives its calls no ids, an earlier call with the same input has had the same id.
        """
        self._writes.forget(call)

    def put(self, call: Call, was_declined: Callable[[], bool] | None = None) -> None:
        """Open ``call``, or update it. If it is now known to be running, settle the changes attributed to it so far."""
        with self._lock, self._store.transaction():
            self._open[_key(call)] = call
            if was_declined:
                self._decline_checks[_key(call)] = was_declined
            self._store.put_fact(_KIND, _key(call), msgspec.msgpack.encode(call))
            if call.running_since is not None:
                self._decided.append((time.monotonic(), replace(call, steps=None)))
                self._settle(call)

    def close(self, call: Call, successor: Call | None = None) -> None:
        """Close a call, and make the writers of its changes final.

        If ``call`` never ran, the changes made while it was open are no longer attributed to it. ``successor`` is a
        call to open in the same transaction.
        """
        with self._lock, self._store.transaction():
            self._open.pop(_key(call), None)
            self._decline_checks.pop(_key(call), None)
            self._store.put_fact(_KIND, _key(call), None)
            self._decided.append((time.monotonic(), replace(call, steps=None)))
            # Keep the writes of recently closed calls too. A call is opened again if only a part of it had ended.
            self._writes.keep_only([*self._open.values(), *(decided for _, decided in self._decided)])
            self._settle(call)
            if successor:
                self.put(successor)

    def settle_decided_since(self, began: float) -> None:
        """Settle changes again for each call that was confirmed or closed since the monotonic time ``began``.

        A run of the recorder that began at that time may have stored provisional changes after their call was settled.
        """
        with self._lock:
            for at, call in self._decided:
                if at >= began:
                    self._settle(call)

    def close_orphans(self) -> None:
        """Close the calls that an earlier hub was recording when it died. Call it once the checkouts are scanned."""
        with self._lock:
            while self._orphans:
                call = self._orphans.pop()
                if call in self._open.values():
                    self.close(call)

    def expire(self) -> None:
        """Close the calls whose end is overdue. A call that has ended stays open until its changes are recorded."""
        now = time.time()
        for call in self.open(lambda call: not call.ended):
            if now - call.began > (_LONGEST_FOLLOW_UP_S if call.follow_up else _LONGEST_CALL_S):
                self.close(call)

    def _settle(self, call: Call) -> None:
        """Revise the writers of all provisional changes, now that it is known whether and since when ``call`` ran."""
        others = [other for other in self._open.values() if _key(other) != _key(call)]

        def settled(writer: Writer) -> Writer:
            confirmed = self._confirmed.get(writer.seen, set())
            if file_writers.confirms(call, writer):
                confirmed = confirmed | {call.agent}
            result = file_writers.revised_writer(writer, call, others, confirmed)
            # ``seen`` is the time of the change while the writer is still provisional, and 0 afterwards.
            if result.seen and confirmed:
                self._confirmed[result.seen] = confirmed
            return result

        relabel.provisional(self._store, settled)
        trim(self._confirmed, _MAX_CONFIRMED)

    # ---- background jobs ----

    def add_job(self, call: Call, found: Sequence[tuple[int, str]], began: float) -> None:
        """Register a background job that ``call`` has left running.

        Args:
            found: the PID and the start time of each of the job's processes.
            began: the start of the job's first window.
        """
        # A job's text is never compared with a change. One byte of it still shows that a script writes.
        steps = call.steps and tuple(replace(step, text=step.text[:1]) for step in call.steps)
        with self._lock:
            windows = [began]
            # Agents often edit first, and then start the server. Every window after the first counts as following an
            # edit, so add a second window with the same start.
            if began - self._last_edits.get(call.agent, 0.0) <= file_writers.JOB_WINDOW_S:
                windows.append(began)
            job = Job(replace(call, steps=steps), tuple(windows))
            self._set_jobs([*self._jobs, _Running(job, tuple(found))])

    def edited(self, agent: str) -> None:
        """Note the time of an edit. A dev server or a watcher of ``agent`` may react to its edit."""
        with self._lock:
            self._last_edits[agent] = time.time()
            trim(self._last_edits, _MAX_AGENTS)
            self._set_jobs([_with_window(one) if one.job.call.agent == agent else one for one in self._jobs])

    def running_jobs(self) -> list[tuple[int, Job]]:
        """Return a pair (PID, job) for each process of a job that is still running."""
        found = []
        for job, started in self._jobs:
            found += [(pid, job) for pid, start in started if processes.is_running(pid, start)]
        return found

    def poll_jobs(self) -> None:
        """Notice which jobs have ended."""
        with self._lock:
            now = time.time()
            polled = (_polled(one, now) for one in self._jobs)
            self._set_jobs([one for one in polled if not one.job.ended or one.job.ended > now - _ENDED_JOB_KEPT_S])

    def _set_jobs(self, jobs: list[_Running]) -> None:
        if jobs != self._jobs:
            self._jobs = jobs
            self._store.put_fact(_JOBS, "", msgspec.msgpack.encode(jobs) if jobs else None)


def _stored_jobs(store: Store) -> list[_Running]:
    """Load the stored jobs that are still running.

    Nobody saw when the other jobs ended, so later changes may be the user's and must not be attributed to them.
    """
    raw = store.fact(_JOBS, "")
    jobs = store.decode(msgspec.msgpack.Decoder(list[_Running]).decode, raw) if raw else []
    return [one for one in jobs if one.is_alive()]


def _with_window(running: _Running) -> _Running:
    """Return the job with a new window that starts now, unless the job has ended."""
    if running.job.ended:
        return running
    return running._replace(job=running.job._replace(windows=(*running.job.windows[-_MAX_WINDOWS:], time.time())))


def _polled(running: _Running, now: float) -> _Running:
    """Return the job marked as ended at ``now``, if it is newly found to have no running process."""
    if running.job.ended or running.is_alive():
        return running
    return running._replace(job=running.job._replace(ended=now))


def _worktree_at(root: str) -> ChangedWorktree:
    is_linked = os.path.isfile(f"{root}/.git")
    return ChangedWorktree(root, files.written_at(f"{root}/.git") if is_linked else 0.0)


def _key(call: Call) -> str:
    return f"{call.agent} {call.id}"
