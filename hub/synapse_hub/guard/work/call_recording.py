"""The sync points around an agent's tool call: what changed before it is not its own, what changed during it may be."""

from __future__ import annotations

import os
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.history.attribution import EDIT, Call
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.shell.file_commands import Writes
from synapse_hub.guard.work.authorship import Authorship
from synapse_hub.guard.work.git_operation import rebase_key
from synapse_hub.watch import other_processes
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.repository_history import RepositoryHistory

# A tool whose start was not announced is taken to have run for this long.
_UNANNOUNCED_S = 2.0
# File systems stamp files with a clock that is a tick behind. A write right after a call must not look older.
_FILE_CLOCK_S = 0.005
_MAX_REMEMBERED = 1000
_COPYING_S = 2.0


class Intent(NamedTuple):
    """What a call is about to do. ``named``: absolute paths; ``discards``: it may take work away."""

    reason: str
    named: Sequence[str] = ()
    writes: Writes = "nothing"
    discards: bool = False
    background: bool = False


class _Before(NamedTuple):
    """The repository as a command found it. ``rebases``: the `rebase_key` of each of its git dirs.

    ``processes``: None unless it may leave a job running.
    """

    home: Checkout
    git_dirs: frozenset[str]
    stash: frozenset[str]
    rebases: dict[str, str]
    processes: frozenset[int] | None


class Ended(NamedTuple):
    """``named``: the absolute paths that the call named; ``worktrees``: the roots of those that it made."""

    named: list[str]
    worktrees: list[str]


class CallRecording:
    """Methods may raise `CheckoutError`."""

    def __init__(self, histories: Histories, sessions: Sessions, authorship: Authorship) -> None:
        self._histories = histories
        self._sessions = sessions
        self._authorship = authorship
        self._before: dict[tuple[str, str], _Before] = {}
        # Sessions that report the end of each batch of tools, which comes after the user's own hooks.
        self._batching: dict[str, None] = {}

    def sync(self, places: Collection[Checkout], intent: Intent) -> float:
        """Record all that has changed before a call. Returns when that began."""
        began = time.time()
        for history, own in self._by_repository(places):
            named = {history.checkout(here).root: files_in(history, here, intent.named) for here in own}
            if intent.reason == EDIT:
                for here in own:
                    history.checkout(here).sync_files(named[history.checkout(here).root])
            else:
                history.sync(named, thorough=intent.discards)
        deadline = time.monotonic() + min(_COPYING_S, git.time_left() / 3)
        for here in places if intent.discards else ():
            while self._histories.of(here).checkout(here).copy_what_is_due() and time.monotonic() < deadline:
                pass
        return began

    @contextmanager
    def synced(self, places: Sequence[Checkout], intent: Intent) -> Iterator[float]:
        """Sync the history, and yield when that began. If it fails, the checks in the block still run first."""
        try:
            began = self.sync(places, intent)
        except CheckoutError:
            yield 0.0
            raise
        yield began

    def files(self, here: Checkout, paths: Sequence[str]) -> list[str]:
        """See `files_in`."""
        return files_in(self._histories.of(here), here, paths)

    def begin(self, agent: str, event: AgentEvent, places: Sequence[Checkout], intent: Intent, began: float) -> None:
        """The call is allowed. ``began``: what `sync` returned; the first of ``places`` is where it runs."""
        named = tuple(os.fsencode(path) for path in resolved(intent.named))
        call = Call(event.call, agent, time.time(), intent.reason, named, intent.writes, event.exact, synced=began)
        for history, _ in self._by_repository(places):
            for earlier in history.calls.open(lambda one: (one.agent, one.id) == (agent, event.call)):
                call = replace(call, began=earlier.began, named=(*earlier.named, *named))  # tools without ids overlap
            history.calls.put(call)
        if places and intent.reason != EDIT:
            home = places[0]
            self._before[agent, event.call] = _Before(
                home,
                frozenset(checkout.every(home.common_dir)),
                frozenset(refs.stash(home.common_dir)),
                {here.git_dir: rebase_key(here.git_dir) for here in places if here.common_dir == home.common_dir},
                other_processes.snapshot() if intent.background else None,
            )
            trim(self._before, _MAX_REMEMBERED)

    def running(self, agent: str, pid: int) -> None:
        """A Git hook of ``agent`` asks from ``pid``, so its command runs, and does not wait for permission."""
        for history, call in self._open(agent):
            if call.writes != "nothing" and call.running_since is None:
                since = other_processes.shell_started_at(pid, self._sessions.pid_of(agent)) or 0.0
                history.calls.put(replace(call, running_since=max(call.began, since)))

    def end(self, agent: str, event: AgentEvent, places: Sequence[Checkout], edited: Sequence[str]) -> Ended:
        """The tool has run. ``edited``: the files of an edit tool."""
        for here in places:
            if os.path.isdir(here.git_dir):
                self._histories.of(here)  # after a restart, this loads the calls that were open
        found = [(history, call) for history, call in self._open(agent) if not call.follow_up]
        found = [(history, call) for history, call in found if call.id == event.call]
        if not found and edited:
            named = tuple(map(os.fsencode, resolved(edited)))
            call = Call(event.call, agent, time.time() - _UNANNOUNCED_S, EDIT, named, exact=event.exact)
            found = [(history, call) for history, _ in self._by_repository(places)]
        before = self._before.pop((agent, event.call), None)
        for history, call in found:
            ran = replace(call, running_since=max(call.began, time.time() - event.ran_s))
            self._add_job(history, ran, before)
            self._finish(history, ran, places)
            if call.reason == EDIT:
                history.calls.edited(agent)
                if event.follow_ups:
                    history.calls.put(Call(f"{call.id}+", agent, time.time(), EDIT, call.named, follow_up=True))
        for history, own in self._by_repository(places) if not found else ():
            for one in (history.checkout(here) for here in own):
                if one.is_live:
                    one.sync()
        named_paths = [*dict.fromkeys(os.fsdecode(path) for _, call in found for path in call.named)]
        return Ended(named_paths, self._note_what_it_made(agent, before) if before else [])

    def end_batch(self, agent: str) -> None:
        """The user's own hooks have run after the tools, so what they did to the edited files is the agent's."""
        self._batching[_top(agent)] = None
        trim(self._batching, _MAX_REMEMBERED)
        self._end_follow_ups(agent)

    def abandon(self, agent: str, *, subagents: bool = False) -> None:
        """The open calls of ``agent`` will not end: they were declined or interrupted, and wrote nothing."""
        if _top(agent) in self._batching:
            self._end_follow_ups(agent)
        for history in self._histories.running():
            for call in history.calls.open(lambda one: agent in (one.agent, subagents and _top(one.agent))):
                self._before.pop((call.agent, call.id), None)
                if call.running_since is None:
                    history.calls.close(call)
                else:
                    self._finish(history, call, ())

    def _end_follow_ups(self, agent: str) -> None:
        for history, call in self._open(agent):
            if call.follow_up:
                self._finish(history, replace(call, running_since=call.began), ())

    def _finish(self, history: RepositoryHistory, call: Call, places: Sequence[Checkout]) -> None:
        history.calls.put(call)
        try:
            if call.reason == EDIT:
                for one in history.checkouts():
                    if paths := _relative(one.root, map(os.fsdecode, call.named)):
                        one.sync_files(paths)
            else:
                own = [here for found, some in self._by_repository(places) if found is history for here in some]
                roots = (history.checkout(here).root for here in own)
                history.sync({root: _relative(root, map(os.fsdecode, call.named)) for root in roots})
        finally:
            history.calls.close(call)
        if call.reason != EDIT:
            time.sleep(_FILE_CLOCK_S)

    def _add_job(self, history: RepositoryHistory, call: Call, before: _Before | None) -> None:
        if before and before.processes is not None:
            root, agent_pid = os.path.realpath(before.home.root), self._sessions.pid_of(call.agent)
            if found := other_processes.left_running(before.processes, root, agent_pid):
                history.calls.add_job(call, found)

    def _note_what_it_made(self, agent: str, before: _Before) -> list[str]:
        home = before.home
        if not os.path.isdir(home.common_dir):
            return []
        self._authorship.record(home, "stash", set(refs.stash(home.common_dir)) - before.stash, agent)
        for git_dir, key in before.rebases.items():
            self._authorship.record(home, "rebase", {rebase_key(git_dir)} - {key, ""}, agent)
        return [checkout.linked(one) for one in checkout.every(home.common_dir) if one not in before.git_dirs]

    def _open(self, agent: str) -> list[tuple[RepositoryHistory, Call]]:
        every = ((history, call) for history in self._histories.running() for call in history.calls.open())
        return [(history, call) for history, call in every if call.agent == agent]

    def _by_repository(self, places: Collection[Checkout]) -> Iterator[tuple[RepositoryHistory, list[Checkout]]]:
        groups: dict[RepositoryHistory, list[Checkout]] = {}
        for here in places:
            if os.path.isdir(here.git_dir):  # unless the call has removed it
                groups.setdefault(self._histories.of(here), []).append(here)
        return iter(groups.items())


def resolved(paths: Sequence[str]) -> list[str]:
    """Each path with the links above it resolved; and where it is a link itself, also the file that it leads to."""
    itself = (os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path)) for path in paths)
    return [*dict.fromkeys([*itself, *(os.path.realpath(path) for path in paths if os.path.islink(path))])]


def files_in(history: RepositoryHistory, here: Checkout, paths: Sequence[str]) -> list[str]:
    """Those of the absolute ``paths`` that lie in ``here``, as Git calls them there."""
    one = history.checkout(here)
    found = _relative(one.root, resolved(paths))
    return [one.recorder.tree.spelled(path) for path in found] if here.folds() else found


def _relative(root: str, paths: Collection[str] | Iterator[str]) -> list[str]:
    inside = (
        repo_paths.from_bytes(os.fsencode(path[len(root) + 1 :])) for path in paths if path.startswith(root + "/")
    )
    return [path for path in inside if path and ".git" not in path.split("/")]


def _top(agent: str) -> str:
    return agent.partition("/")[0]
