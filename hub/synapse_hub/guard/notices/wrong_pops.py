"""Report that an agent's ``git stash && TESTS && git stash pop`` has popped somebody else's entry.

This happens if somebody stashes while the tests run. Another agent's ``git stash`` is made to wait for the pop. Nothing
can delay the user's, so the mix-up is detected only afterwards. It is missed if the pop follows the user's stash so
quickly that the file watcher has not recorded that stash.
"""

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
    """If the call popped the wrong entry, tell the agent and the user where each one's edits are now.

    ``began`` is when the call started, in Unix seconds.
    """
    if not _pops_its_only_entry(intent):
        return
    for history in histories.running():
        with suppress(CheckoutError):  # the next call there reports a broken history
            _report_in(notices, history, agent, began)


def _pops_its_only_entry(intent: Intent) -> bool:
    """Return true if the call stashes once and pops once. Any other call may leave its entry behind on purpose."""
    effects = [*step.effects for step in intent.steps]
    # The shell parser describes `git stash` as a `Discards` whose `source` is "stash".
    pushes = [effect for effect in effects if isinstance(effect, Discards) and effect.source == "stash"]
    takes = [effect for effect in effects if isinstance(effect, TakesStash)]
    return len(pushes) == 1 and takes == [_POP_OF_TOP]


def _report_in(notices: Notices, history: RepositoryHistory, agent: str, began: float) -> None:
    store, stash_list = history.store, refs.stash(history.common_dir)
    changes = store.entries_naming(agent, began, time.time())
    still_stashed = [change for change in changes if change.entry.stash in stash_list]
    if not still_stashed:
        return
    last_stashed = still_stashed[-1]
    popped = [change for change in changes if change.entry.moved == "pop" and change.id > last_stashed.id]
    foreign_paths = {change.path for change in popped if _has_other_writers(store, change, still_stashed)}
    if not foreign_paths:
        return
    files = phrases.paths(sorted(foreign_paths))
    position = f"stash@{{{stash_list.index(last_stashed.entry.stash)}}}"
    root = repo_paths.show(store.root_of(last_stashed.worktree))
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


def _has_other_writers(store: Store, popped: Stored, still_stashed: Sequence[Stored]) -> bool:
    """Return true if the popped lines were written by somebody other than the writers of the stashed lines.

    That the agent's entry is still in the stash list proves nothing: Git also keeps an entry whose pop conflicts.
    """
    state = store.file(popped.worktree, popped.path)
    if state is None:
        return False
    popped_writers = [owner for owner in state.ownership.owners if not owner.is_doubtful]
    for change in still_stashed:
        for stashed_writer in change.entry.owners:
            if any(writer.has_same_actor(stashed_writer) for writer in popped_writers):
                return False
    return bool(popped_writers)
