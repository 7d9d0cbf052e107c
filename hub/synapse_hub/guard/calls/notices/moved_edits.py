"""Say where the person's edits are, if a switch or a stash has left them somewhere else.

Functions may raise `CheckoutError`.
"""

from __future__ import annotations

import os

from synapse_git.agents.known_actors import KnownActors
from synapse_git.base import texts
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import refs
from synapse_git.views import stashed_work
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.rules.model.scene import Guard
from synapse_hub.guard.rules.verdicts import stakes
from synapse_hub.guard.work import prompts
from synapse_hub.watch.repository_history import RepositoryHistory


def left_in_stash(history: RepositoryHistory, actors: KnownActors, agent: str, began: float) -> list[str]:
    """Notices for an agent whose call, begun at that Unix time, has not brought the edits back."""
    store = history.store
    notices = []
    for work in stashed_work.not_popped(store, actors):
        left = work.of("")
        if not left.files or left.last.at < began or not left.last.writer.may_be(agent):
            continue
        if advice := stashed_work.way_back(history.common_dir, left):
            notices.append(f"synapse-git: This call left {stakes.persons_edits(left.paths)} in the stash. {advice}")
    for work in stashed_work.in_conflict(store, actors, history.common_dir):
        left = work.of("")
        if left.files and left.last.at >= began and left.last.writer.may_be(agent):
            notices.append(
                f"synapse-git: This call left {stakes.persons_edits(left.paths)} in a conflict. "
                "Keep the user's lines when you resolve it. The stash still has a copy."
            )
    return notices


def other_branch(guard: Guard, run: HookRun) -> str:
    """One line for the person if their edits are on another branch than at the prompt, else ''."""
    if run.home is None:
        return ""
    recorder = guard.work.checkout(run.home).recorder
    prompt = prompts.of_turn(recorder.store, run.agent)
    if prompt is None or prompt.worktree != recorder.id:
        return ""
    before, now = os.fsdecode(prompt.branch), refs.branch(run.home.git_dir)
    if before == now:
        return ""
    edited = []
    for path, state in recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items():
        if state.base and any(YOU in owner.candidates for owner in state.ownership.owners):
            edited.append(path)
    if not edited:
        return ""
    # An agent may stop several times after one prompt, as when the person runs a `!` command.
    if not guard.sessions.notices.first(run.agent, f"moved to {texts.said(now)} after {prompt.at}"):
        return ""
    return (
        f"The checkout has moved from {_named(before)} to {_named(now)}, "
        f"with the uncommitted edits in {stakes.paths(sorted(edited))}."
    )


def _named(branch: str) -> str:
    return texts.said(branch) or "a detached HEAD"
