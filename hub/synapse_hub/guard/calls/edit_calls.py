"""Before and after a tool that edits files: refuse what others have claimed, and claim what is free."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.history.attribution import EDIT
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from synapse_hub.core.activity import Activity
from synapse_hub.guard.calls.command_checks import AgentCommands
from synapse_hub.guard.calls.shared_files import SharedFile, SharedFiles
from synapse_hub.guard.claims.after_commit import AfterCommit
from synapse_hub.guard.claims.guarded_checkouts import guarded
from synapse_hub.guard.claims.judge import Author, Judge
from synapse_hub.guard.claims.loss_reports import LONGEST_HOOKS_S
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.verdicts import Objection
from synapse_hub.guard.work.call_recording import CallRecording, Intent
from synapse_hub.guard.work.work_owners import WorkOwners
from synapse_hub.watch import other_processes

# How long an edit waits for a commit's hooks to bring its file back.
_ASIDE_WAIT_S = 4.5


class EditCalls:
    def __init__(
        self,
        judge: Judge,
        sessions: Sessions,
        work: WorkOwners,
        after_commit: AfterCommit,
        commands: AgentCommands,
        recording: CallRecording,
        shared: SharedFiles,
    ) -> None:
        self._judge = judge
        self._notices = sessions.notices
        self._work = work
        self._after_commit = after_commit
        self._commands = commands
        self._recording = recording
        self._shared = shared

    def before(self, author: Author, home: Checkout | None, found: AgentEvent) -> None:
        """What another works on is refused; what is free is claimed unless it is shared. Raises: Objection."""
        intent = Intent(EDIT, found.edited_paths)
        self._commands.check_git_dir(author, home, intent.named)
        places = guarded(self._judge, intent.named, home)
        checkouts = [here for here, _ in places]
        shared = self._shared_among(checkouts, intent.named)
        with self._shared.turn(author.name, shared):
            with self._recording.synced(checkouts, intent) as began:
                for here in checkouts:
                    if here is not home:
                        self._after_commit.look(here)
                    self._commands.check_place(author, home, here, intent.named[0])
                    if began:
                        self._wait_while_aside(here, intent.named)
                if len(places) > 1 or shared:  # nothing may be claimed if a later check refuses
                    for here, inner in places:
                        self._judge.check_edit(author, here, inner)
                for file in shared if began else ():
                    self._shared.check(author.name, file, found)
                for here, inner in places:
                    self._claim(author, here, inner, shared)
            for file in shared:
                self._shared.tell_changes(author.name, file)
            self._recording.begin(author.name, found, checkouts, intent, began)

    def _shared_among(self, checkouts: Sequence[Checkout], paths: Sequence[str]) -> list[SharedFile]:
        """Without a history there are no line owners, so claims have to protect every file."""
        try:
            return self._shared.among(checkouts, paths)
        except CheckoutError:
            return []

    def _claim(self, author: Author, here: Checkout, paths: Sequence[str], shared: Sequence[SharedFile]) -> None:
        """Claim those of ``paths`` that are not shared. Raises: Refused."""
        spared = changed_paths.in_tree([file.path for file in shared if file.here is here], here)
        if spared:
            self._judge.enter(author, here)  # no claim keeps the checkout watched
        exclusive = [path for path in paths if path not in spared]
        self._judge.check_edit(author, here, exclusive, claims=not author.name.endswith("-unidentified"))

    def _wait_while_aside(self, here: Checkout, paths: Sequence[str]) -> None:
        """A commit's hooks bring back what they have put aside, and would drop an edit made meanwhile."""
        one, files = self._work.checkout(here), self._recording.files(here, paths)
        where = "path = ? AND worktree = ? AND status != '' AND at > ?"
        since, deadline = time.time() - LONGEST_HOOKS_S, time.monotonic() + min(_ASIDE_WAIT_S, git.time_left() - 1)
        if not any(
            one.recorder.store.entries(where, repo_paths.to_bytes(path), one.recorder.id, since) for path in files
        ):
            return
        while other_processes.hooks_are_running(one.root, here.git_dir):
            if time.monotonic() > deadline:
                raise Objection(
                    f"the hooks of a commit have put the uncommitted work in {texts.few(files)} aside. "
                    "Nothing was changed. Wait until that commit is done, read the file again, and repeat the edit"
                )
            time.sleep(0.1)
        one.sync_files(files)

    def after(self, author: Author, home: Checkout | None, found: AgentEvent) -> None:
        """After any tool: say whose lines it has changed, and once who edits the same file in another worktree."""
        if home and (found.tool or not found.edits) and os.path.isdir(home.git_dir):
            self._shared.tell_rewordings(author.name, home)
        paths = found.edited_paths
        for here, inner in guarded(self._judge, paths, home):
            self._judge.with_activity(here, partial(_wrote, inner, author.name))
            for path in self._recording.files(here, paths):
                for who, branch in self._work.elsewhere(here, path):
                    if not agent_names.related(who, author.name):
                        text = f"{who or 'The person you work for'} edits {repo_paths.show(path)} as well, "
                        text += f"on {branch or 'no branch'} in another worktree. "
                        text += "You may go on; the merge is easier if you agree now."
                        if self._notices.first(author.name, text):
                            self._notices.add(author.name, text)

    def claim_written(self, author: Author, home: Checkout | None, paths: Sequence[str]) -> None:
        """A file that a command has written is claimed as if a tool had, unless somebody else was quicker."""
        for here, _ in guarded(self._judge, paths, home):
            recorder = self._work.checkout(here).recorder
            states = {path: recorder.store.file(recorder.id, path) for path in self._recording.files(here, paths)}
            files = [path for path, state in states.items() if state and state.copy.mode and not state.ignored]
            if found := changed_paths.in_tree(files, here):
                with suppress(SynapseError):
                    self._claim(author, here, found, self._shared_among([here], paths))
                    self._judge.with_activity(here, partial(_wrote, found, author.name))


def _wrote(paths: Sequence[str], agent: str, activity: Activity, now: float) -> None:
    for path in paths:
        activity.wrote(path, agent, now)
