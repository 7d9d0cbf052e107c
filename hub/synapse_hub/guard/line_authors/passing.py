"""Mark an agent's uncommitted lines as "passed", that is, handed over to another agent.

If Ana (the "giver") hands her task to Ben (the "successor"), Ben may treat her lines as his. `mark` records that in
`Writer.passed_to`, which the edit history stores with each line. No file changes.
"""

import math
from collections.abc import Callable, Collection

from msgspec.structs import replace

from synapse_git.agents.actor import Actor
from synapse_git.agents.agent_names import session_of
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording import relabel
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import FileSet, Store
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.watched_checkout import WatchedCheckout


def mark(
    sessions: Sessions,
    watched: WatchedCheckout,
    giver: str,
    successor: str,
    in_scope: Callable[[str], bool],
    holders: Collection[str],
) -> list[str]:
    """Pass the giver's lines in the files that are ``in_scope``, and return those files.

    Lines that were earlier passed to the giver are passed on too. Lines that the user wrote, or may have written, are
    never passed.

    Args:
        holders: the agents that have claims on files here. They keep the lines that were passed to them earlier.

    Raises: CheckoutError.
    """
    viewpoint, successor_key = sessions.viewpoint(giver), sessions.actors.key_of(successor)

    def passes(writer: Writer) -> bool:
        # If a successor holds the lines now, pass them on only if that successor is the giver.
        if holder := viewpoint.successor(writer):
            return is_called(holder, giver)
        if writer.passed_to in holders or sessions.has_hooks(writer.passed_to):
            return False
        return _is_givers(writer, giver, successor)

    def marked(writer: Writer) -> Writer:
        if not passes(writer):
            return writer
        # If the lines return to the agent that wrote them, just remove the mark.
        comes_back = all(is_called(agent, successor) for agent in writer.agents)
        return replace(writer, passed_to="" if comes_back else successor_key)

    recorder = watched.recorder
    with watched.lock:
        watched.sync(thorough=True)
        states = recorder.store.files(recorder.id, FileSet.ALL)
        givers_paths = {path for path, state in states.items() if any(map(passes, state.ownership.owners))}
        paths = set(filter(in_scope, givers_paths))
        if paths and paths != givers_paths:
            paths |= givers_paths & _other_names(CheckoutChanges.of(recorder), paths)
        relabel.files(recorder.store, recorder.id, paths, marked)
        # Also mark the giver's lines in the earlier versions of files that agents have since changed.
        recent = recorder.store.entries_naming(giver, _began(sessions, giver), math.inf)
        replaced = [stored for stored in recent if stored.worktree == recorder.id and stored.entry.writer.agents]
        relabel.earlier_versions(recorder.store, [stored for stored in replaced if in_scope(stored.path)], marked)
        watched.version += 1
    watched.wake()
    return sorted(path for path in paths if not states[path].ignored)


def join_turn(watched: WatchedCheckout, ended: Actor, parent: str) -> list[str]:
    """Count an ended session's changes as part of the turn of the parent that waited for it.

    A turn is all that an agent does for one prompt.

    Returns:
        The files in which those changes are still uncommitted.

    Raises: CheckoutError.
    """

    def joined(writer: Writer) -> Writer:
        is_by_ended_session = ended.name in writer.awaited_by or _is_givers(writer, ended.name, parent)
        if not is_by_ended_session or parent in writer.awaited_by:
            return writer
        return replace(writer, awaited_by=(*writer.awaited_by, parent))

    store, worktree = watched.recorder.store, watched.recorder.id
    with watched.lock:
        recent = store.entries_naming(ended.name, ended.began, math.inf)
        entries = [stored for stored in recent if stored.worktree == worktree]
        written = {stored.path for stored in entries}
        relabel.files(store, worktree, written, joined)
        relabel.whole_entries(store, entries, joined)
        # `run_name` is the name that a `synapse-git run` started by the user has generated for itself.
        if parent == ended.run_name:
            _copy_turns(store, ended, parent)
        watched.version += 1
        uncommitted = []
        for path in written:
            state = store.file(worktree, path)
            if state and not state.ignored and any(parent in owner.awaited_by for owner in state.ownership.owners):
                uncommitted.append(path)
    return uncommitted


def _copy_turns(store: Store, worker: Actor, run_name: str) -> None:
    """Record the worker's turns under the name of its run too, because scripts refer to them by that name."""
    for turn in turns.of(store, worker.name):
        if turn.start >= worker.began:
            turns.record_alias(store, turn, run_name)


def _began(sessions: Sessions, agent: str) -> float:
    session = sessions.get(session_of(agent))
    return session.began if session else 0.0


def _is_givers(writer: Writer, giver: str, successor: str) -> bool:
    """Return true if the change is the giver's, or was made by either the giver or the successor.

    The second case arises when one agent starts another. The commands of the started agent run during the starter's
    tool call, so the history cannot tell which of the two made a change.
    """
    if writer.is_doubtful or writer.how == "git":
        return False
    if writer.subagent == giver:
        return True
    others = [agent for agent in writer.agents if not is_called(agent, giver)]
    return len(others) < len(writer.agents) and all(is_called(agent, successor) for agent in others)


def _other_names(work: CheckoutChanges, paths: Collection[str]) -> set[str]:
    """Return the old and the new name of each renamed file that has either name in ``paths``.

    Both must be passed together, because half of a rename cannot be committed.
    """
    files = work.files()
    deleted = {file.base.id: file.path for file in files if file.base and not file.mode}
    names = set()
    for file in files:
        # Only a new file, which has no version in HEAD (`base`), can be the new name.
        if file.base or not deleted:
            continue
        old_name = deleted.get(file.state.stored or file.state.copy.blob)
        if not old_name and file.renamed_from:
            old_name = file.renamed_from.file.path
        if old_name and (old_name in paths or file.path in paths):
            names |= {old_name, file.path}
    return names
