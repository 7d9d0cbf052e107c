"""Unstage the user's files after an agent has given up a refused commit.

Say an agent runs ``git add -A && git commit``, which also stages files that the user is editing. This file calls that a
"sweep". The commit is refused unless the user approves it, but the files stay staged. So `RefusedSweeps` remembers
their earlier index entries, and restores those when the agent moves on without the commit.
"""

import logging
import threading
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager

import msgspec

from synapse_git.agents import pending_calls
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import PERSON, ApprovalItem, Degree
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import path_lists, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import index_entries
from synapse_hub.checkouts.index_entries import UNMERGED, FileEntries
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.registry import Sessions

# The key under which the edit history stores a `_Sweep`. Use a new key whenever the record's format changes.
_KIND = "swept-entries-1"

log = logging.getLogger("synapse_hub")


class _SweptFile(msgspec.Struct):
    """A file that an agent has staged: its index entry ``before`` that, and its entries ``after``."""

    before: str
    after: FileEntries


class _Refusal(msgspec.Struct):
    """A commit by ``agent`` that was refused because of ``paths``. ``question`` is stored, but not used."""

    agent: str
    question: str
    paths: list[bytes]


class _Sweep(msgspec.Struct):
    """The record for one checkout: the user's files that agents have staged, and the latest refused commit."""

    files: dict[bytes, _SweptFile] = {}
    refusal: _Refusal | None = None


_DECODER = msgspec.msgpack.Decoder(_Sweep)


class RefusedSweeps:
    """The tracker of sweeps. It keeps one record for each checkout in the edit history.

    Thread-safe. Paths are relative to the checkout, as Git prints them.
    """

    def __init__(self, work: WorkOwners, sessions: Sessions) -> None:
        self._work = work
        self._sessions = sessions
        self._locks = defaultdict[str, threading.Lock](threading.Lock)
        # By agent and tool call id: the index entries that the call is about to replace.
        self._expected: dict[tuple[str, str], dict[Checkout, dict[str, FileEntries]]] = {}
        # By session: the checkout in which its last commit was refused. The session may normally work in another
        # checkout.
        self._refused_in: dict[str, Checkout] = {}

    def expect(self, agent: str, call_id: str, here: Checkout, paths: Collection[str]) -> None:
        """Save the index entries of the user's files that a tool call will stage if it runs. Raises: CheckoutError."""
        if paths:
            by_checkout = self._expected.setdefault((agent, call_id), {})
            by_checkout.setdefault(here, {}).update(index_entries.of_changed_files(here.root, paths))

    def end_call(self, agent: str, call_id: str, *, has_run: bool) -> None:
        """Record which of the expected entries the call has replaced."""
        expected = self._expected.pop((agent, call_id), {})
        if not has_run:
            return
        for here, before in expected.items():
            with _failure_logged(here), self._changing(here) as sweep:
                sweep.files = _swept_files(here, sweep.files, before)

    def note_refusal(self, agent: str, here: Checkout, paths: Collection[str]) -> None:
        """Record that a commit by ``agent`` was refused because of ``paths``. The user may still approve it."""
        self._refused_in[session_of(agent)] = here
        with _failure_logged(here), self._changing(here) as sweep:
            sweep.refusal = _Refusal(agent, "", [*map(repo_paths.to_bytes, paths)])

    def note_approval(self, call: RunningCall) -> None:
        """Forget the refusal if the user has approved the commit. The files stay staged even if it fails."""
        if here := self._refused_in.get(session_of(call.agent)):
            with _failure_logged(here), self._changing(here) as sweep:
                if sweep.refusal and _concerns_refusal(sweep.refusal, call.stakes):
                    sweep.refusal = None

    def before_staging(self, agent: str, here: Checkout, command: str, named: Collection[str]) -> None:
        """Restore the index before ``agent`` runs a ``command`` that chooses files for a commit again.

        Such a command shows that the agent has given up its refused commit. The ``named`` files stay staged.
        """
        with _failure_logged(here), self._changing(here) as sweep:
            refusal = sweep.refusal
            if not refusal or refusal.agent != agent:
                return
            # Keep the index if the user has approved the commit, or if the agent is repeating the refused command.
            if not any(call.allowed or call.command == command for call in self._pending(refusal)):
                self._restore(here, sweep, refusal, named)

    def restore_if_given_up(self, agent: str, home: Checkout | None) -> None:
        """Restore the index, unless the refused commit has been approved or is still waiting for the user's answer.

        Call this when a tool call of ``agent`` ends, or its work on a prompt.
        """
        for here in filter(None, {home, self._refused_in.get(session_of(agent))}):
            with _failure_logged(here), self._changing(here) as sweep:
                refusal = sweep.refusal
                if not refusal:
                    continue
                if session_of(refusal.agent) != session_of(agent) and self._sessions.is_live(refusal.agent):
                    continue
                # `moved_on` means that the agent has gone on with other work since the call was refused.
                if not any(call.allowed or not call.moved_on for call in self._pending(refusal)):
                    self._restore(here, sweep, refusal)

    def _pending(self, refusal: _Refusal) -> list[pending_calls.PendingCall]:
        """Return the refused tool calls that ask, or asked, for the user's approval to commit the refusal's files."""
        calls = pending_calls.stored(self._sessions.env)
        return [call for call in calls if call.agent == refusal.agent and _concerns_refusal(refusal, call.stakes)]

    def _restore(self, here: Checkout, sweep: _Sweep, refusal: _Refusal, kept: Collection[str] = ()) -> None:
        """Restore the index entries of the files that caused the refusal, except ``kept``, and tell the agent."""
        entries = {}
        swept = {*map(repo_paths.from_bytes, sweep.files.keys() & refusal.paths)}.difference(kept)
        for path, current_entries in index_entries.of_changed_files(here.root, swept).items():
            file = sweep.files[repo_paths.to_bytes(path)]
            # Leave the file alone if its entries have changed since the agent staged it.
            if current_entries == file.after:
                entries[path] = file.before
        index_entries.restore(here.root, entries)
        for path in swept:
            del sweep.files[repo_paths.to_bytes(path)]
        sweep.refusal = None
        self._refused_in.pop(session_of(refusal.agent), None)
        if entries:
            files = path_lists.few(sorted(entries))
            notice = f"synapse-git: The user's edits that you staged for the refused commit were unstaged: {files}"
            self._sessions.notices.add(self._sessions.listener(refusal.agent), notice)

    @contextmanager
    def _changing(self, here: Checkout) -> Iterator[_Sweep]:
        """Yield the checkout's record, and store it if the block has changed it. Raises: CheckoutError."""
        with self._locks[here.root]:
            recorder = self._work.checkout(here).recorder
            stored = recorder.store.fact(_KIND, str(recorder.id)) or msgspec.msgpack.encode(_Sweep())
            sweep = recorder.store.decode(_DECODER.decode, stored)
            yield sweep
            if (changed := msgspec.msgpack.encode(sweep)) != stored:
                recorder.store.put_fact(_KIND, str(recorder.id), changed)


def _swept_files(
    here: Checkout, known: dict[bytes, _SweptFile], before: dict[str, FileEntries]
) -> dict[bytes, _SweptFile]:
    """Return an updated version of ``known``, the files that agents have staged.

    Files whose entries now differ from ``before`` are added, and outdated records are dropped.
    """
    files = {}
    paths = {*before, *map(repo_paths.from_bytes, known)}
    for path, after in index_entries.of_changed_files(here.root, paths).items():
        key, old = repo_paths.to_bytes(path), before.get(path, after)
        if old.head != after.head or old.staged == UNMERGED:
            continue
        if key in known and known[key].after == old:
            files[key] = _SweptFile(known[key].before, after)
        elif old != after:
            files[key] = _SweptFile(old.staged, after)
    return files


def _concerns_refusal(refusal: _Refusal, items: Iterable[ApprovalItem]) -> bool:
    """Return true if one of the approval ``items`` is about committing the user's files that caused the refusal."""
    paths = set(map(repo_paths.from_bytes, refusal.paths))
    for item in items:
        # `KEEP` is the degree of calls that keep the work, as a commit does.
        if item.holder == PERSON and item.degree is Degree.KEEP and not paths.isdisjoint(item.paths):
            return True
    return False


@contextmanager
def _failure_logged(here: Checkout) -> Iterator[None]:
    """Log and suppress a `CheckoutError`.

    A locked index or a broken history must not make the hook fail. The next tool call tries again.
    """
    try:
        yield
    except CheckoutError as error:
        log.warning("what an agent has staged in %s cannot be tracked or unstaged: %s", here.root, error)
