"""Tell agents and the user where uncommitted edits are, after a stash or a branch switch has moved them.

If Ana runs ``git stash`` in a shared checkout, Ben's edits vanish from the files too. `tell_of_stashed` tells both
agents where the edits are. `other_branch` tells the user when their edits have ended up on another branch. A "holder"
here is the agent, or the user, to whom the edits belong.

Functions may raise `CheckoutError`.
"""

import os
import time
from contextlib import suppress

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import refs
from synapse_git.views import stashed_work
from synapse_git.views.stashed_work import LeftWork, WorkLocation
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.line_authors import prompts
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.rules.wording import phrases
from synapse_hub.guard.sessions.notice_kinds import LinesLost
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.shell.model.effects import Discards, TakesStash
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.repository_history import RepositoryHistory


def tell_of_stashed(sessions: Sessions, histories: Histories, agent: str, intent: Intent, began: float) -> None:
    """If a tool call has stashed others' edits and not restored them, tell the caller and the edits' holders.

    Every command that may write is checked, since a Git setting or a script can stash too. ``began`` is when the call
    started, in Unix seconds.
    """
    if intent.is_edit or not intent.may_write:
        return
    for history in histories.running():
        with suppress(CheckoutError):  # the next call there reports a broken history
            for left in _left_by_call(sessions, history, agent, began):
                _tell_holders(sessions, history, left)
                is_intended = left.whereabouts is WorkLocation.STASH and _only_puts_aside(intent)
                if not is_intended and (text := _for_caller(history.common_dir, left, began)):
                    sessions.notices.add(agent, text)


def tell_of_left_by_subagent(sessions: Sessions, histories: Histories, subagent: str) -> None:
    """Tell the session of a finished subagent which edits that subagent has left in the stash.

    The subagent's own edits are the session's now, and the session would otherwise expect them in the files.
    """
    for history in histories.running():
        with suppress(CheckoutError):  # the next call there reports a broken history
            for left in stashed_work.find(history.store, sessions.actors, history.common_dir):
                if subagent in left.last.writer.agents:
                    _tell_holders(sessions, history, left)


def _left_by_call(sessions: Sessions, history: RepositoryHistory, agent: str, began: float) -> list[LeftWork]:
    """Return others' edits that the call has left in a stash entry or in a conflict.

    This includes the autostash of an earlier call if it has now moved to the stash list, as it does after ``git rebase
    --quit``.
    """
    notices = sessions.notices
    prefix = f"left autostash {history.common_dir} "
    earlier_autostashes = set(notices.told_keys(agent, prefix))
    if not earlier_autostashes and not _has_moved_lines(history.store, agent, began):
        return []
    left_by_call = []
    current_autostashes = set()
    for left in stashed_work.find(history.store, sessions.actors, history.common_dir):
        # A `LeftWork` is others' work in one stash entry, or in one worktree's conflicts. Keep those that this agent
        # has put there.
        if not left.last.writer.may_be(agent):
            continue
        key = prefix + left.last.stash
        if left.whereabouts is WorkLocation.AUTOSTASH:
            current_autostashes.add(key)
        is_now_listed = left.whereabouts is WorkLocation.STASH and key in earlier_autostashes
        if left.last.at >= began or is_now_listed:
            left_by_call.append(left)
    notices.forget_key(agent, *(earlier_autostashes - current_autostashes))
    notices.remember(agent, current_autostashes - earlier_autostashes)
    return left_by_call


def _has_moved_lines(store: Store, agent: str, since: float) -> bool:
    """Return true if Git has moved or stashed uncommitted lines for ``agent`` since that Unix time.

    This takes a single query, and lets most calls skip the search through all worktrees.
    """
    entries = store.entries_naming(agent, since, time.time())
    return any(stored.entry.moved or stored.entry.stashed for stored in entries)


def _only_puts_aside(intent: Intent) -> bool:
    """Return true if the call runs ``git stash`` and no pop. The agent then knows where the edits are."""
    pushes = False
    for step in intent.steps:
        for effect in step.effects:
            if isinstance(effect, TakesStash):
                return False
            if isinstance(effect, Discards) and step.name.startswith("git stash"):
                pushes = True
    return pushes


def _tell_holders(sessions: Sessions, history: RepositoryHistory, left: LeftWork) -> None:
    """Queue a notice for each live agent that has edits in ``left``. `stash_wording` later filters out repeats."""
    # The holder '' is the user.
    for holder in filter(None, left.holders):
        if not sessions.is_live_since(holder, left.last.at):
            continue
        notice = LinesLost(
            root=left.root,
            common_dir=history.common_dir,
            history=history.store.folder,
            entries=tuple(file.stored.id for file in left.of(holder).files),
            writer=left.last.writer,
            owners=(holder,),
            view="stashed",
        )
        sessions.notices.post(sessions.listener(holder), notice)


def _for_caller(repository: str, left: LeftWork, began: float) -> str:
    """Tell the caller whose edits are where, and how to restore them. Return '' if the stash entry is gone."""
    work = " and ".join(_work_of(holder, left) for holder in left.holders)
    if left.whereabouts is WorkLocation.CONFLICT:
        whose = " and ".join(map(_whose, left.holders))
        return (
            f"synapse-git: This call left {work} in a conflict. "
            f"Keep {whose} lines when you resolve it. {stashed_work.copy_in_stash(left)}"
        )
    advice = stashed_work.way_back(repository, left)
    if not advice:
        return ""
    if left.last.at < began:
        return f"synapse-git: Git has not applied the autostash, and has left {work} in the stash. {advice}"
    return f"synapse-git: This call left {work} in the stash. {advice}"


def _work_of(holder: str, left: LeftWork) -> str:
    return f"{_whose(holder)} uncommitted edits in {phrases.paths(left.of(holder).paths)}"


def _whose(holder: str) -> str:
    return f"{texts.safe(holder)}'s" if holder else "the user's"


def other_branch(notices: Notices, work: WorkOwners, run: HookRun) -> str:
    """Return a line for the user if their edits are now on another branch than at their last prompt, else ''."""
    if run.home is None:
        return ""
    recorder = work.checkout(run.home).recorder
    prompt = prompts.of_turn(recorder.store, run.agent)
    if prompt is None or prompt.worktree != recorder.id:
        return ""
    before, now = os.fsdecode(prompt.branch), refs.branch(run.home.git_dir)
    if before == now:
        return ""
    edited = []
    for path, state in recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items():
        # Count only files that exist in HEAD (`base`), and in which the user may have written.
        if state.base and any(YOU in owner.candidates for owner in state.ownership.owners):
            edited.append(path)
    if not edited:
        return ""
    # An agent may stop several times after one prompt, as when the person runs a `!` command.
    if not notices.remember_if_new(run.agent, f"moved to {texts.safe(now)} after {prompt.at}"):
        return ""
    return (
        f"The checkout has moved from {_named(before)} to {_named(now)}, "
        f"with the uncommitted edits in {phrases.paths(sorted(edited))}."
    )


def _named(branch: str) -> str:
    return texts.safe(branch) or "a detached HEAD"
