"""Before a shell command or another tool that may write anything: sync the history, check, and open the call."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.command_checks import AgentCommands
from synapse_hub.guard.calls.shared_files import SharedFile, SharedFiles
from synapse_hub.guard.claims.guarded_checkouts import guarded
from synapse_hub.guard.claims.judge import Author, Judge
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.rules import resolve, table
from synapse_hub.guard.shell import file_commands
from synapse_hub.guard.shell.parser import read
from synapse_hub.guard.work.call_recording import CallRecording, Intent


class CommandCalls:
    """``discarding``: the agents whose last command may have discarded work."""

    def __init__(self, judge: Judge, commands: AgentCommands, recording: CallRecording, shared: SharedFiles) -> None:
        self.discarding = set[str]()
        self._judge = judge
        self._commands = commands
        self._recording = recording
        self._shared = shared

    def before(self, author: Author, home: Checkout | None, found: AgentEvent, *, hookless: bool) -> None:
        """Raises: Objection."""
        commands = list(resolve.expanded(read(found.command, found.directory, asks_git=True)))
        if [command.program for command in commands] == ["cd"]:
            self.go_to(author, commands[0].directory)
        steps = [table.step_of(command) for command in commands]
        intent = Intent(
            file_commands.describe(commands),
            [change.path for command in commands for change in command.changes if change.path not in ("", os.devnull)],
            file_commands.may_write(commands),
            discards=any(map(table.endangered, steps)),
            background=found.background or file_commands.may_detach(found.command),
        )
        writes = bool(intent.named) or intent.writes != "nothing"
        places = {here.root: here for here, _ in guarded(self._judge, intent.named, home)}
        places = {home.root: home, **places} if home else places
        if home:
            self._judge.enter(author, home)
        shared = self._shared_among([*places.values()], intent.named)
        with self._shared.turn(author.name, shared):
            with self._recording.synced([*places.values()] if writes else [], intent) as began:
                checked = self._commands.check(author, home, found, steps, began, hookless=hookless)
            for file in shared:
                self._shared.check_commands(author.name, file, commands)
                self._shared.tell_changes(author.name, file)
            if writes:
                if more := [here for here in checked.places if here.root not in places]:
                    self._recording.sync(more, intent)
                intent = intent._replace(named=[*intent.named, *checked.unstashed])
                self._recording.begin(author.name, found, [*places.values(), *more], intent, began)
        if home:
            anything = intent.writes == "anything"
            self._commands.deleted_branches.before(author.name, found.call, home, steps, writes_anything=anything)
        (self.discarding.add if intent.discards else self.discarding.discard)(author.name)

    def after(self, author: Author, found: AgentEvent) -> None:
        """The tool has run. Raises: CheckoutError."""
        self._commands.deleted_branches.after(author, found.call)

    def before_other_tool(self, author: Author, home: Checkout | None, found: AgentEvent) -> None:
        """Nobody can tell what it writes, besides the files that it names. Raises: Objection."""
        named = guarded(self._judge, found.edited_paths, home)
        places = [*filter(None, [home]), *(here for here, _ in named if here is not home)]
        intent = Intent(texts.said(found.tool, most=60), found.edited_paths, "anything")
        self._commands.check_git_dir(author, home, intent.named)
        shared = self._shared_among(places, intent.named)
        with self._shared.turn(author.name, shared):
            with self._recording.synced(places, intent) as began:
                for here, inner in named:
                    self._commands.check_place(author, home, here, intent.named[0])
                    self._judge.check_edit(author, here, inner)
            for file in shared:
                self._shared.check(author.name, file, found)
                self._shared.tell_changes(author.name, file)
            self._recording.begin(author.name, found, places, intent, began)

    def _shared_among(self, places: Sequence[Checkout], paths: Sequence[str]) -> list[SharedFile]:
        """If the history fails, the sync point says so, after the checks that need none."""
        try:
            return self._shared.among(places, paths)
        except CheckoutError:
            return []

    def go_to(self, author: Author, directory: str) -> None:
        """``author`` may work there from now on."""
        for there, _ in guarded(self._judge, [directory + "/."]):
            self._judge.enter(author, there)
