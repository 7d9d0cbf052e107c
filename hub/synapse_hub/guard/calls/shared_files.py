"""Files that several agents may add to: writes take turns, and nobody changes another live agent's lines."""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.history import line_owners, sharing
from synapse_git.history.attribution import EDIT, Call
from synapse_git.history.records import Entry
from synapse_git.history.store import Stored
from synapse_git.history.writers import Writer, names
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls import edit_preview, sed_preview
from synapse_hub.guard.calls.edit_preview import Touched
from synapse_hub.guard.calls.intent import Intent
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.objection import Objection
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.shell.command import Command
from synapse_hub.guard.work.named_paths import resolved
from synapse_hub.guard.work.work_owners import WorkOwners

# How long a write waits for its turn before it is denied.
_WAIT_S = 4.0
_POLL_S = 0.02
# A call holds its files for this long at most: one that was declined never reports its end.
_CALL_HOLDS_S = 30.0
# The same for the formatters that the user's own hooks run after an edit.
_FORMATTER_HOLDS_S = 2.0
_MAX_ENTRIES = 100
_MAX_RECENT_ENTRIES = 1000
_MAX_AGENTS = 1000
_MAX_QUOTED_LINES = 3


class SharedFile(NamedTuple):
    """``path``: as Git calls it in ``here``; ``full``: absolute, with links resolved."""

    here: Checkout
    path: str
    full: str


class SharedFiles:
    """Safe for several threads. Methods may raise `CheckoutError`."""

    def __init__(self, sessions: Sessions, work: WorkOwners) -> None:
        self._sessions = sessions
        self._work = work
        self._lock = threading.Lock()
        # Files whose write is being checked, so that its call is not open yet, with the agent that asks.
        self._reserved: dict[str, str] = {}
        # By agent: its changes before this time need no `tell_rewordings`.
        self._reported_until: dict[str, float] = {}

    def among(self, checkouts: Iterable[Checkout], paths: Sequence[str]) -> list[SharedFile]:
        """The shared files among the absolute ``paths``. Without a history there are none: claims protect them all."""
        files = []
        try:
            for here in checkouts if paths else ():
                rules, prefix = sharing.read(here), here.prefix and f"{here.prefix}/"
                tree = self._work.checkout(here).recorder.tree
                shared = (path for path in self._work.files(here, paths) if rules.covers(prefix + path))
                files += [SharedFile(here, path, tree.full(path)) for path in shared]
        except CheckoutError:
            return []
        return files

    @contextmanager
    def turn(self, agent: str, files: Collection[SharedFile]) -> Iterator[None]:
        """Wait until no other agent is writing ``files``. Check and open the call in the block. Raises: Objection."""
        with self._lock:
            self._reported_until.setdefault(agent, time.time())
            trim(self._reported_until, _MAX_AGENTS)
        deadline = time.monotonic() + min(_WAIT_S, git.time_left() / 2)
        while busy := self._reserve(agent, files):
            if time.monotonic() > deadline:
                file, other = busy
                raise Objection(
                    f"{other} is writing {repo_paths.show(file.path)} right now. Nothing was changed. "
                    "Go on with something else, then read the file again and repeat the edit"
                )
            time.sleep(_POLL_S)
        try:
            yield
        finally:
            with self._lock:
                for file in files:
                    self._reserved.pop(file.full, None)

    def check(self, agent: str, files: Collection[SharedFile], intent: Intent, event: AgentEvent) -> None:
        """Deny a change of another live agent's uncommitted lines. The history is up to date. Raises: Objection."""
        for file in files:
            if any(_is_file("/", path, file) for path in intent.edits):
                self._check_edit(agent, file, event.arguments, intent.edit_directory, quote=not event.command)
            if intent.commands:
                self._check_commands(agent, file, intent.commands)
        for file in files:
            self._tell_changes(agent, file)

    def _check_edit(self, agent: str, file: SharedFile, arguments: object, directory: str, *, quote: bool) -> None:
        """``arguments``: the tool's input, in which paths are relative to ``directory``."""
        recorder = self._work.checkout(file.here).recorder
        state = recorder.store.file(recorder.id, file.path)
        others = self._others(agent, state.ownership.owners) if state else []
        if not state or not others:
            return
        shown = repo_paths.show(file.path)
        lines = recorder.owned(state).lines
        edit = edit_preview.steps(arguments, lambda path: _is_file(directory, path, file))
        if lines is None or edit is None:
            way = "Use an edit that quotes the text which it replaces, or wait" if lines else "Wait"
            raise Objection(
                f"{others[0]} has uncommitted changes in {shown}, and this call may replace them. "
                f"{way} until they are committed. {_ask(others[0])}"
            )
        self._deny(agent, file, edit_preview.touched(lines, Writer((agent,)), edit), quote=quote)

    def _check_commands(self, agent: str, file: SharedFile, commands: Sequence[Command]) -> None:
        """The same for shell commands whose result can be foreseen. `tell_rewordings` covers the others."""
        recorder = self._work.checkout(file.here).recorder
        state = recorder.store.file(recorder.id, file.path)
        lines = recorder.owned(state).lines if state and self._others(agent, state.ownership.owners) else None
        if lines is not None:
            content = sed_preview.result(commands, file.full, b"".join(line_owners.current(lines)))
            if content is not None:
                self._deny(agent, file, edit_preview.touched_by_content(lines, Writer((agent,)), content), quote=False)

    def tell_rewordings(self, agent: str, here: Checkout) -> None:
        """After a command, tell both sides if it has reworded another live agent's lines. A removal is a loss."""
        if not os.path.isdir(here.git_dir):
            return
        recorder = self._work.checkout(here).recorder
        with self._lock:
            since = self._reported_until.get(agent, math.inf)
            self._reported_until[agent] = time.time()
        recent = recorder.store.recent_entries(recorder.id, after=since, among_last=_MAX_RECENT_ENTRIES)
        earliest = _first_of_last_writes(agent, recent)
        mixed = [path for path, entry in earliest.items() if self._others(agent, entry.owners)]
        for file in self.among([here], [*map(recorder.tree.full, mixed)]):
            state, entry = recorder.store.file(recorder.id, file.path), earliest.get(file.path)
            lines = recorder.owned(state).lines if state else None
            before = (
                recorder.store.blobs.get(entry.before.blob) if entry and entry.before and entry.before.blob else None
            )
            if lines is not None and before is not None:
                self._tell_reworded(agent, file, edit_preview.reworded(lines, before))

    def _tell_changes(self, agent: str, file: SharedFile) -> None:
        """Tell ``agent``, which is about to write ``file``, who has changed it since it last did."""
        recorder = self._work.checkout(file.here).recorder
        since: list[Writer] = []
        for stored in recorder.store.latest_entries_of(recorder.id, file.path, _MAX_ENTRIES):
            if stored.entry.writer.may_be(agent):
                break
            since.append(stored.entry.writer)
        else:
            return
        if since:
            who = " and ".join(name or "the person you work for" for name in names(since))
            text = f"synapse-git: {repo_paths.show(file.path)} was changed by {who} since you last wrote there. "
            self._sessions.notices.add(agent, text + "Read it again before you rely on it.", about=file.full)

    def _deny(self, agent: str, file: SharedFile, touched: Iterable[Touched], *, quote: bool) -> None:
        """Raises: Objection, for another live agent's line. A command gets no quote: its sandbox may deny the file."""
        if foreign := [one for one in touched if self._others(agent, one.owners)]:
            owners = self._others(agent, (owner for one in foreign for owner in one.owners))
            raise Objection(
                f"this edit would change uncommitted lines of {' and '.join(owners)} in {repo_paths.show(file.path)}:\n"
                f"{_quoted(foreign) if quote else ''}Nothing was changed. Read the file again, and add your lines "
                f"without changing those. {_ask(owners[0])}"
            )

    def _tell_reworded(self, agent: str, file: SharedFile, touched: Sequence[Touched]) -> None:
        shown, notices = repo_paths.show(file.path), self._sessions.notices
        for owner in self._others(agent, (owner for one in touched for owner in one.owners)):
            quoted = _quoted([one for one in touched if owner in names(one.owners)])
            notices.add(
                self._sessions.listener(owner),
                f"synapse-git: a command of {agent} has changed your uncommitted lines in {shown}:\n{quoted}"
                f"Read the file again. Earlier versions: synapse-git recover --list {texts.shell_path(file.full)}",
            )
            notices.add(
                agent,
                f"synapse-git: this call changed uncommitted lines of {owner} in {shown}. "
                f"Unless the task needs that, put them back as they were. {_ask(owner)}",
            )

    def _reserve(self, agent: str, files: Collection[SharedFile]) -> tuple[SharedFile, str] | None:
        """Reserve all of ``files``, or return one that is busy and who writes it."""
        with self._lock:
            for file in files:
                if other := self._reserved.get(file.full) or self._writer_of(file, besides=agent):
                    return file, other
            self._reserved.update((file.full, agent) for file in files)
        return None

    def _writer_of(self, file: SharedFile, besides: str) -> str:
        calls, name = self._work.histories.of(file.here).calls, os.fsencode(file.full)
        for call in calls.open(lambda call: name in call.named and not agent_names.related(call.agent, besides)):
            if _still_holds(call) and self._sessions.is_live(call.agent):
                return call.agent
            if call.follow_up:  # what is written from now on is not its formatter's
                calls.put(replace(call, named=tuple(path for path in call.named if path != name)))
        return ""

    def _others(self, agent: str, owners: Iterable[Writer]) -> list[str]:
        foreign = (owner for owner in owners if owner.how != "git" and not owner.may_be(agent))
        return [name for name in names(foreign) if name and self._sessions.is_live(name)]


def _first_of_last_writes(agent: str, newest_first: Iterable[Stored]) -> dict[str, Entry]:
    """By path, the entry from which on only the commands of ``agent`` have written the file."""
    found, closed = {}, set()
    for one in newest_first:
        if not one.entry.writer.may_be(agent) or one.entry.reason == EDIT or one.entry.undone:
            closed.add(one.path)
        elif one.path not in closed:
            found[one.path] = one.entry
    return found


def _still_holds(call: Call) -> bool:
    return time.time() - call.began < (_FORMATTER_HOLDS_S if call.follow_up else _CALL_HOLDS_S)


def _is_file(directory: str, typed: str, file: SharedFile) -> bool:
    full = os.path.normpath(os.path.join(directory, os.path.expanduser(typed)))
    return file.here.fold(file.full) in map(file.here.fold, resolved([full]))


def _quoted(lines: Sequence[Touched]) -> str:
    rows = []
    for line in lines[:_MAX_QUOTED_LINES]:
        text = texts.said(line.text.decode(errors="replace").strip(), most=80)
        rows.append(f"  {'removed' if line.removed else 'added'}: {text}\n")
    return "".join(rows)


def _ask(owner: str) -> str:
    return f"To ask: synapse-git send --to {texts.shell(owner)} TEXT"
