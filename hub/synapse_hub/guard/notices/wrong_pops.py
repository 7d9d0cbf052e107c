"""Report that an agent's ``git stash && TESTS && git stash pop`` has taken somebody else's entry.

Other agents' stashes wait for that pop. Nothing can hold back the person's, so this is found only afterwards.
It is missed if the pop follows that stash so quickly that the watcher has not recorded it.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage.store import Store, Stored
from synapse_git.repo import refs
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.rules.wording import phrases
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.shell.model.effects import Discards, TakesStash
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.repository_history import RepositoryHistory

_POP_OF_TOP = TakesStash("stash@{0}", "pop")


def report(notices: Notices, histories: Histories, agent: str, intent: Intent, began: float) -> None:
    """Tell the agent and the person where each one's work is now. ``began``: the call's start, in Unix seconds."""
    if not _pops_its_only_entry(intent):
        return
    for history in histories.running():
        with suppress(CheckoutError):  # the next call there reports a broken history
            _report_in(notices, history, agent, began)


def _pops_its_only_entry(intent: Intent) -> bool:
    """Does the call stash once and pop once? Any other call may leave its entry behind on purpose."""
    effects = [effect for step in intent.steps for effect in step.effects]
    pushes = [effect for effect in effects if isinstance(effect, Discards) and effect.source == "stash"]
    takes = [effect for effect in effects if isinstance(effect, TakesStash)]
    return len(pushes) == 1 and takes == [_POP_OF_TOP]


def _report_in(notices: Notices, history: RepositoryHistory, agent: str, began: float) -> None:
    store, listed = history.store, refs.stash(history.common_dir)
    changes = store.entries_naming(agent, began, time.time())
    left = [change for change in changes if change.entry.stash in listed]
    if not left:
        return
    own = left[-1]
    popped = [change for change in changes if change.entry.moved == "pop" and change.id > own.id]
    foreign = {change.path for change in popped if _has_other_writers(store, change, left)}
    if not foreign:
        return
    files = phrases.paths(sorted(foreign))
    position = f"stash@{{{listed.index(own.entry.stash)}}}"
    root = repo_paths.show(store.root_of(own.worktree))
    notices.add(
        agent,
        "synapse-git: Somebody else stashed during this call, and your `git stash pop` has taken their entry. "
        f"The edits in {files} are theirs: do not commit or discard them, and tell the user. "
        f"Your own changes are still in {position}.",
    )
    notices.add_for_person(
        session_of(agent),
        f"The `git stash pop` of {texts.safe(agent)} has taken an entry that it had not made. The edits in {files} "
        f"are now in {root}, and the agent's own are still in {position}.",
    )


def _has_other_writers(store: Store, popped: Stored, left: Sequence[Stored]) -> bool:
    """Do the popped lines and the stashed lines have different writers?

    It is not enough that the agent's entry is still listed: Git also keeps an entry whose pop conflicts.
    """
    state = store.file(popped.worktree, popped.path)
    if state is None:
        return False
    popped_writers = [owner for owner in state.ownership.owners if not owner.is_doubtful]
    for change in left:
        for stashed_writer in change.entry.owners:
            if any(writer.has_same_actor(stashed_writer) for writer in popped_writers):
                return False
    return bool(popped_writers)
