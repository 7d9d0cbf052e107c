"""What an agent hears about worktrees: that there is `land`, and where its lines conflict with another's."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.repo_paths import from_wire
from synapse_git.history import sharing
from synapse_git.history.lines import line_owners
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import FileState
from synapse_git.landing.destinations import forges
from synapse_git.merging import changelogs, hunks
from synapse_git.repo import checkout, guard_settings, remotes
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.scene import Guard

# How long a conflict has to last before agents are told of it: many are over soon.
CONFLICT_LASTS_S = 60.0


class WorktreeNotices:
    """Methods add to the agent's notices, each only once. They may raise `CheckoutError`."""

    def __init__(self, guard: Guard) -> None:
        self._services = guard.services
        self._checkouts = guard.checkouts
        self._sessions = guard.sessions
        self._notices = guard.sessions.notices
        self._work = guard.work

    def mention_land(self, agent: str, here: Checkout) -> None:
        if here.git_dir == here.common_dir or not (advice := _landing_advice(here)):
            return
        if checkout.branch(here.git_dir) not in ("main", "master") and self._notices.first(agent, "land"):
            self._notices.add(agent, f"synapse-git: You are in a worktree. {advice}")

    def edited(self, agent: str, here: Checkout, paths: Sequence[str]) -> None:
        """Say at once if an edit of the absolute ``paths`` conflicts with uncommitted lines in another worktree."""
        recorder = self._work.checkout(here).recorder
        for path in self._work.files(here, paths):
            ours = recorder.store.file(recorder.id, path)
            for other, theirs in self._work.elsewhere(here, path):
                if ours and _conflict(here, path, recorder, ours, other, theirs):
                    tree = self._checkouts.at(other.tree.root).outer.tree()
                    self._tell_conflict(agent, here, tree, other.tree.root, [path])

    def lasting_conflicts(self, agent: str, here: Checkout) -> None:
        """Pass on what the hub's trial merges have found. They cover commits and the main branch too."""
        state, now = self._services.hub.state, self._services.hub.now()
        for tree, files in self._services.checkouts.conflicts(here.outer.tree()):
            entry = state.worktrees.get(tree)
            lasting = [path for path, since in files.items() if since <= now - CONFLICT_LASTS_S]
            self._tell_conflict(agent, here, tree, from_wire(entry.root) if entry else "", lasting)

    def _tell_conflict(self, agent: str, here: Checkout, tree: str, root: str, paths: Sequence[str]) -> None:
        """``tree``, ``root``: the id and the directory of the other worktree; ``root`` is '' for the main branch."""
        pair = " ".join(sorted((here.outer.tree(), tree)))
        new = [repo_paths.show(path) for path in paths if self._notices.first(agent, f"{pair} {path}")]
        if not new:
            return
        text = f"synapse-git: {texts.few(new)} will conflict when your work is merged: "
        if root:
            there = [name for name in self._sessions.in_checkout(root) if not agent_names.related(name, agent)]
            text += f"the same is changed on {checkout.branch(checkout.at(root)) or 'no branch'} in "
            text += f"{repo_paths.show(root)}. You may go on; whoever merges second resolves it."
            if there:
                text += f" To agree now: synapse-git send --to {texts.shell(there[0])} TEXT"
        else:
            text += "the main branch has changed the same. Commit, and merge it now."
        self._notices.add(agent, text)


def _landing_advice(here: Checkout) -> str:
    """'' unless a setting shows that the user finishes branches with `land`."""
    has_tests = bool(here.settings.get(guard_settings.LAND_TEST, "").strip())
    if remotes.uses_pull_requests(here.settings):
        steps = "rebases your commits, runs the tests" if has_tests else "rebases your commits"
        text = "Branches here end in pull requests. "
        if forges.is_any_installed(os.environ):
            text += f"If the user wants one, this {steps}, pushes them and opens or updates one"
        else:
            text += f"If the user wants your branch pushed, this {steps} and pushes it"
        return f"{text}:  synapse-git land --pr"
    if not has_tests:
        return ""
    text = "If the user wants your commits in the main branch, do not merge by hand. "
    text += "This rebases them, runs the tests, and moves the main branch"
    if guard_settings.read(here).policy.land_agents == "ask":
        text += ". It needs the user's yes, as a merge by hand does"
    text += ":  synapse-git land"
    if any(key.startswith("remote.") for key in here.settings):
        purpose = "For a pull request" if forges.is_any_installed(os.environ) else "To push the branch"
        text += f"\n{purpose} instead:  synapse-git land --pr"
    return text


def _conflict(
    here: Checkout, path: str, recorder: Recorder, ours: FileState, other: Recorder, theirs: FileState
) -> bool:
    """Would two uncommitted versions of a file conflict? If their bases differ, only a trial merge can tell."""
    if ours.ignored or ours.base != theirs.base or ours.copy.blob == theirs.copy.blob:
        return False
    our_lines, their_lines = recorder.owned(ours).lines, other.owned(theirs).lines
    if our_lines is None or their_lines is None or not ours.base:
        return True
    base = b"".join(line.text for line in our_lines if not line.added_by)
    our_text, their_text = (b"".join(line_owners.current(lines)) for lines in (our_lines, their_lines))
    keeps_entries = sharing.is_changelog(path) and not remotes.uses_pull_requests(here.settings)
    if keeps_entries and changelogs.with_both_entries(base, our_text, their_text) is not None:
        return False
    return bool(hunks.clashes(base, our_text, their_text))
