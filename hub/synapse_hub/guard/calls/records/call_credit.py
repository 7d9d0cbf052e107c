"""Record an agent as the creator of the worktrees, stash entries and rebases that its tool call has made.

Not everything that appears during a call comes from that call. Other agents and the user keep working meanwhile, and
all worktrees share the stash and the list of worktrees. So the agent is credited only with what its call can have made.
"""

import os
import re
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.repo import checkout, commit_lists, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.calls.records.running_record import RunningRecords
from synapse_hub.guard.calls.records.snapshot import CallSnapshot
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.line_authors.authorship import Authorship
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions import delegates
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import ShellCommand


class CallCredit(NamedTuple):
    """A finished tool call, with the ``snapshot`` of the repository before it. Methods may raise `CheckoutError`."""

    sessions: Sessions
    work: WorkOwners
    authorship: Authorship
    presence: Presence
    running: RunningRecords
    run: HookRun
    call_id: str
    intent: Intent
    snapshot: CallSnapshot

    def record(self, left_to_others: Collection[str]) -> None:
        """Credit the agent with the worktrees, Git operations and stash entries that its call has made.

        ``left_to_others`` has the roots of the checkouts whose new stash entries belong to other unfinished calls.
        """
        agent, authorship, home = self.run.agent, self.authorship, self.snapshot.home
        if not os.path.isdir(home.common_dir):
            return
        roots = self._own_worktrees()
        self.sessions.add_worktrees(agent, roots)
        for there in self._checkouts_around(roots):
            self.presence.enter(agent, there)
        if self.snapshot.has_checked_out():
            authorship.record_checkout(home, agent)
        may_run_git = self.intent.writes == "anything"
        if may_run_git:
            # `record_first` credits the agent only with what has no recorded maker yet.
            authorship.record_first(home, "rebase", self.snapshot.new_operations(), agent)
        entries = self.snapshot.new_stash_entries()
        # A call that only runs tests, for example, hardly ever stashes. Credit it with an entry only if that entry
        # holds nothing but the agent's own changes.
        if entries and not may_run_git:
            entries &= self._entries_with_own_work()
        if entries:
            directories = [home.root, *roots, *(step.directory for step in self.intent.steps)]
            places = [here for here in self._checkouts_around(directories) if here.root not in left_to_others]
            authorship.record_first(home, "stash", self._stashed_in(places, entries), agent)

    def _entries_with_own_work(self) -> set[str]:
        """Return the stash entries from the call's checkout that hold only the agent's changes."""
        recorder = self.work.checkout(self.snapshot.home).recorder
        own, mixed = set[str](), set[str]()
        for stored in recorder.store.stashed_removals(recorder.id):
            writers = (*hunk.owners for hunk in stored.entry.stashed)
            if all(writer.may_be(self.run.agent) for writer in writers):
                own.add(stored.entry.stash)
            else:
                mixed.add(stored.entry.stash)
        return own - mixed

    def _checkouts_around(self, directories: Sequence[str]) -> list[Checkout]:
        """Return the checkouts of the call's repository that contain these directories."""
        located = self.run.checkouts.locate([f"{directory}/." for directory in directories if directory])
        return [here for here, _ in located if here.common_dir == self.snapshot.home.common_dir]

    def _own_worktrees(self) -> list[str]:
        """Return the roots of the new worktrees that the call has made.

        Only a call that adds a worktree or runs a script gets any. It gets the new worktrees that its command line
        names. If it runs a script, or names none of them, it also gets each new worktree that does not belong to
        another agent.
        """
        new = self.snapshot.new_worktrees()
        adds = any(map(_adds_worktree, self.intent.commands))
        if not new or not (adds or self._runs_script()):
            return []
        named = [root for root in new if _names(self.intent.text, root)]
        if named and not self._runs_script():
            return named
        return [root for root in new if root in named or not self._belongs_to_other_agent(root)]

    def _runs_script(self) -> bool:
        """Return true if the call runs a tool, or a program other than Git and synapse-git, that may do anything."""
        other_commands = [command for command in self.intent.commands if command.program not in ("git", "synapse-git")]
        return not self.intent.commands or any(programs.writes_besides(other) == "anything" for other in other_commands)

    def _belongs_to_other_agent(self, root: str) -> bool:
        """Return true if another agent made this worktree, was started in it, or names it in an unfinished call."""
        sessions, agent = self.sessions, self.run.agent
        started_by_this_call = delegates.started_by(sessions, agent, self.call_id)
        for other in sessions.known():
            if (
                agent_names.related(other.name, agent)
                or other.name in started_by_this_call
                or not sessions.is_live(other.name)
            ):
                continue
            if sessions.may_work(other.name, root):
                return True
            if any(_names(call.command, root) for call in self.running.open_calls(other.name)):
                return True
        return False

    def _stashed_in(self, places: Sequence[Checkout], entries: Collection[str]) -> list[str]:
        """Return ``entries`` without those that were stashed in a checkout other than ``places``.

        The edit history usually knows which checkout an entry's changes came from. Otherwise, compare the entry's
        branch and commit with those of each checkout.
        """
        work, home = self.work, self.snapshot.home
        by_worktree = work.histories.of(home).store.stashes_with_work()
        own_ids = {work.checkout(here).recorder.id for here in places}
        own_git_dirs = {here.git_dir for here in places}
        own = []
        for entry in commit_lists.describe(home.common_dir, *entries, ancestors=False):
            if sources := {worktree for worktree, held in by_worktree.items() if entry.id in held}:
                is_foreign = sources.isdisjoint(own_ids)
            else:
                fitting = {git_dir for git_dir in checkout.all_git_dirs(home.common_dir) if _fits(entry, git_dir)}
                is_foreign = bool(fitting) and fitting.isdisjoint(own_git_dirs)
            if not is_foreign:
                own.append(entry.id)
        return own


def _adds_worktree(command: ShellCommand) -> bool:
    if command.program == "synapse-git":
        return "new" in command.words or "split" in command.words
    is_by_git = programs.git_verb(command) == "worktree" and "add" in command.words
    # `made_from` is set if the command runs in a worktree that `synapse-git new` is about to create.
    return is_by_git or bool(command.made_from)


def _names(command: str, root: str) -> bool:
    """Return true if the command line contains the name of this worktree's folder or branch."""
    names = filter(None, (os.path.basename(root), checkout.branch(checkout.at(root))))
    return any(re.search(rf"(?<![\w.-]){re.escape(name)}(?![\w.-])", command) for name in names)


def _fits(entry: Commit, git_dir: str) -> bool:
    """Return true if the checkout is on the branch and the commit on which this stash entry was made."""
    named = entry.subject.partition(": ")[0].removeprefix("WIP on ").removeprefix("On ")
    branch = refs.branch(git_dir) or "(no branch)"
    # Older Git gives only the last part of a branch's name.
    return named in (branch, os.path.basename(branch)) and refs.head(git_dir) in entry.parents[:1]
