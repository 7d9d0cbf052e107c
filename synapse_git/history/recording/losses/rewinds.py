"""Recognise that a coding agent's program has restored a file to a checkpoint, as ``/rewind`` does.

No hook reports a rewind, so the change would be credited to the user. `recognized` detects it from the content and the
timing. A "turn" is the agent's work on one prompt, and a "checkpoint" is the file as a turn left it.

The rewind of a whole session, or of a committed turn, may not be recognised. It then counts as the user's change.
"""

import os
from collections.abc import Iterator, Sequence

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.known_actors import ActorState, KnownActors
from synapse_git.history.attribution.file_writers import CLOCK_STEP_S
from synapse_git.history.lines.writers import PERSON, Cause, Writer
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store

# The `Cause.reason` of such a change.
REWIND = "a rewind"
# Maximum number of changes of a file that are searched for the checkpoint.
_MAX_ENTRIES = 100


def recognized(store: Store, worktree: int, tree: WorkingTree, reading: Reading, cause: Cause) -> Cause:
    """Return a cause that credits the change to an agent's rewind, or ``cause`` itself if it is not a rewind.

    A change is a rewind if it happened between an agent's turns, and made the file what an earlier turn of that agent
    had left. A change that takes back a commit stays the user's.
    """
    # A change is credited to the user (`PERSON`) if no tool call explains it. ``restores`` marks an undo or a recovery.
    is_unexplained = cause.writer == PERSON and not cause.restores
    if not is_unexplained or not _may_be_a_checkpoint(store, worktree, tree, reading):
        return cause
    latest = store.latest_entries_of(worktree, reading.path, _MAX_ENTRIES)
    # In a ``late`` entry, the file itself did not change.
    entries = [stored.entry for stored in reversed(latest) if not stored.entry.late]
    sessions = (agent_names.session_of(name) for entry in reversed(entries) for name in entry.writer.agents)
    for session in dict.fromkeys(sessions):
        if _was_idle(session, reading.changed_at):
            checkpoints = _checkpoints(entries, session, _turn_starts(store, session))
            if any(_is_as_before(entry, reading) for entry in checkpoints):
                return Cause(Writer((session,)), reason=REWIND)
    return cause


def without_renames(found: Sequence[tuple[Reading, Cause]]) -> list[tuple[Reading, Cause]]:
    """Return ``found`` with each supposed rewind that is really a rename credited to the user.

    If the user renames a file that an agent created, the old path is missing, just as it was before the agent's turn.
    That looks like a rewind, but the same content has arrived under a new name.
    """
    arrivals = {}
    for reading, cause in found:
        if reading.blob and cause.writer == PERSON and not (reading.old or reading.base):
            arrivals[reading.blob] = cause
    result = []
    for reading, cause in found:
        if cause.reason == REWIND and reading.old and not reading.mode:
            cause = arrivals.get(reading.old.copy.blob, cause)
        result.append((reading, cause))
    return result


def _may_be_a_checkpoint(store: Store, worktree: int, tree: WorkingTree, reading: Reading) -> bool:
    """Return true if the file has changed to a state that it may have had before. This is a quick first test."""
    old = reading.old
    # ``old`` is the file's last record. It is no rewind if HEAD's version has changed since, or if the file has not.
    if old and (old.base != reading.base_key or (old.copy.blob, old.copy.mode) == (reading.blob, reading.mode)):
        return False
    if reading.clean:
        # If Git has made the file match HEAD, its changes were discarded or committed, and not rewound.
        return not tree.index_was_written(since=reading.changed_at)
    if not old or not reading.mode:
        return store.has_entries(reading.path)
    return bool(reading.blob) and store.had_content(worktree, reading.path, reading.blob)


def _was_idle(session: str, at: float) -> bool:
    """Return true if the session was between two turns at the Unix time ``at``."""
    # An ended session has no running program that could rewind.
    if KnownActors(os.environ).state(session) is ActorState.ENDED:
        return False
    task = agent_tasks.of(os.environ, session)
    # ``since`` is the start of the current turn if the session is working, and otherwise the end of its last turn. The
    # session's next turn may have begun between the change and this check.
    return task is not None and (task.since > at if task.working else task.since <= at + CLOCK_STEP_S)


def _turn_starts(store: Store, session: str) -> list[float]:
    """Return the start times of the session's turns, without those of earlier sessions that had the same name."""
    began = next((known.began for known in agent_names.sessions(os.environ) if known.name == session), 0.0)
    return [start for start in turns.starts(store, session) if start >= began]


def _checkpoints(entries: Sequence[Entry], session: str, starts: Sequence[float]) -> Iterator[Entry]:
    """Yield the file's first entry after each turn of ``session``. The version before that entry is a checkpoint.

    A turn counts only if the session has changed the file in a later turn.
    """
    last_write = max(entry.at for entry in entries if entry.writer.may_be(session))
    for start in starts[1:]:
        if start <= last_write:
            yield next(entry for entry in entries if entry.at >= start)


def _is_as_before(entry: Entry, reading: Reading) -> bool:
    """Return true if the file now has the content that ``entry`` replaced, and no commit is taken back by that."""
    # The later turns have been committed. Taking them back is new work, which the user may well have typed. If it
    # counted as the agent's, an undo of all that agent's changes would remove it.
    if entry.at_head != reading.base_key and not reading.clean:
        return False
    before = entry.before
    # The file matched HEAD before the entry.
    if before is None:
        return reading.clean and entry.at_head == reading.base_key
    return before.blob == reading.blob and bool(before.mode) == bool(reading.mode) and not before.outdated
