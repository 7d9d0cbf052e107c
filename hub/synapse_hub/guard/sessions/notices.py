"""Queue notices for agents, and remember what each agent has been told. Both survive a restart of the hub.

A notice is a text that the guard adds to the answer to an agent's hook. There are two ways to send one:

- `Notices.post` queues a notice, which waits until some hook delivers it.
- `Notices.say` adds a text to the current hook's answer only. It is for texts that every hook computes again.

A text can have "keys", which are strings that identify what it reports. Once the text is delivered, its keys are stored
as "told", so that the agent does not get the same report twice.

A hook may die before it reads its answer. So a notice only leaves the queue, and its keys only become told, once the
hook's `Receipt` confirms the delivery. In names, "person" means the user.
"""

import copy
import logging
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Literal, NamedTuple
from weakref import WeakKeyDictionary

from synapse_git.agents import agent_names
from synapse_git.base import deadlines
from synapse_git.base.bounded import put_newest, trim
from synapse_git.base.errors import SynapseError
from synapse_git.history.storage.store import Store
from synapse_hub.guard.sessions import tokens
from synapse_hub.guard.sessions.notice_files import MAX_AGENTS, Bookmark, NoticeFiles, Record
from synapse_hub.guard.sessions.notice_kinds import Notice, Remark
from synapse_hub.guard.transport import receipts
from synapse_hub.guard.transport.receipts import Receipt

MAX_WAITING = 50
_MAX_KEYS = 10_000
_MAX_COVERED = 2000
_MAX_CHECKOUTS = 100
_MAX_NOTICE_TOKENS = tokens.MAX_PER_ANSWER // 2
# How long a hook waits for the delivery of the agent's previous answer. After this, a notice may appear in both
# answers.
_PREVIOUS_ANSWER_S = 1.5 * deadlines.FACTOR

# What a notice reports about a file. `mark_reported` keeps a separate record for each topic.
Topic = Literal["change", "loss"]

log = logging.getLogger("synapse_hub")


class NoticeText(NamedTuple):
    """The text of a notice ('' if there is nothing to say), and the keys to store once it is delivered."""

    text: str
    keys: Collection[str] = ()


class Notices:
    """The notices of all agents. Thread-safe.

    ``env`` locates the hub's state directory. Each agent's file is read only once, and is then cached.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._files = NoticeFiles(env)
        self._lock = threading.RLock()
        self._records: dict[str, Record] = {}
        self._last_answers: dict[str, Receipt] = {}
        # For each answer in progress, the texts that were passed to `say`, by agent.
        self._said: WeakKeyDictionary[Receipt, dict[str, list[NoticeText]]] = WeakKeyDictionary()

    # ---- notices that wait ----

    def post(self, agent: str, notice: Notice) -> None:
        """Queue ``notice``, unless an equal notice is already queued."""
        with self._changing(agent) as record:
            if notice not in record.waiting:
                record.waiting.append(notice)
                del record.waiting[:-MAX_WAITING]

    def add(self, agent: str, text: str) -> None:
        """Queue a fixed text that cannot go out of date."""
        self.post(agent, Remark(text))

    def waiting(self, agent: str) -> list[Notice]:
        with self._lock:
            return list(self._record(agent).waiting)

    def withdraw(self, agent: str, notices: Collection[Notice]) -> None:
        if notices:
            with self._changing(agent) as record:
                record.waiting = [notice for notice in record.waiting if notice not in notices]

    def add_for_person(self, session: str, text: str) -> None:
        with self._changing(session) as record:
            record.for_person.append(text)
            del record.for_person[:-MAX_WAITING]

    # ---- the answer to the current hook ----

    def for_person(self, session: str) -> list[str]:
        """Return the texts that this hook should show to the user. They stay queued until its answer is delivered."""
        with self._lock:
            shown = list(self._record(session).for_person)

        def remove_shown() -> None:
            with self._changing(session) as record:
                record.for_person = [text for text in record.for_person if text not in shown]

        if shown:
            receipts.current().on_delivery(remove_shown)
        return shown

    def await_previous_answer(self, agent: str) -> None:
        """Wait until it is known whether the agent's previous answer was delivered, or until the timeout."""
        if previous := self._last_answers.get(agent):
            previous.wait(_PREVIOUS_ANSWER_S)

    def begin_answer(self, agent: str) -> None:
        """Register the current answer, and wait for the previous one, so that parallel hooks do not repeat a notice."""
        with self._lock:
            previous = self._last_answers.get(agent)
            put_newest(self._last_answers, agent, receipts.current(), MAX_AGENTS)
        if previous:
            previous.wait(_PREVIOUS_ANSWER_S)

    def say(self, agent: str, text: str, keys: Collection[str]) -> None:
        """Add ``text`` to the current hook's answer. Its ``keys`` are stored as told once the answer is delivered.

        The text is not queued. If it does not fit or is not delivered, the caller has to say it again in a later hook.
        """
        with self._lock:
            self._said_now(agent).append(NoticeText(text, tuple(keys)))

    def fitting(self, agent: str, room: int, word: Callable[[Notice], NoticeText]) -> list[str]:
        """Return the texts for this hook's answer, oldest first, as many as fit into ``room`` tokens.

        ``word`` produces the text of a queued notice.
        """
        shown: list[str] = []
        notices: list[Notice] = []
        keys: list[str] = []
        for notice, worded in self._due(agent, word):
            text = tokens.cut(worded.text, _MAX_NOTICE_TOKENS)
            if text and text not in shown:
                if tokens.count(*shown, text) > room:
                    break
                shown.append(text)
            keys += worded.keys
            if notice:
                notices.append(notice)
        if notices or keys:
            receipts.current().on_delivery(partial(self._delivered, agent, notices, keys))
        return shown

    def _due(self, agent: str, word: Callable[[Notice], NoticeText]) -> Iterator[tuple[Notice | None, NoticeText]]:
        """Yield the queued notices that are still true, and then the texts from `say`. Withdraw outdated notices."""
        for notice in self.waiting(agent):
            try:
                worded = word(notice)
            except (SynapseError, OSError) as error:
                log.warning("a notice for %s cannot be checked, and waits: %s", agent, error)
                continue
            # The notice is stored, so keeping it would make every later hook fail too.
            except Exception:
                log.exception("a notice for %s is damaged, and is dropped", agent)
                worded = NoticeText("")
            if worded.text:
                yield notice, worded
            else:
                self.withdraw(agent, [notice])
        with self._lock:
            said, told = self._said_now(agent), self._record(agent).told
        for worded in said:
            # A parallel hook may have delivered it meanwhile.
            if not worded.keys or any(key not in told for key in worded.keys):
                yield None, worded

    def _delivered(self, agent: str, notices: Collection[Notice], keys: Collection[str]) -> None:
        with self._lock:
            self.remember(agent, keys)
            self.withdraw(agent, notices)

    def _said_now(self, agent: str) -> list[NoticeText]:
        return self._said.setdefault(receipts.current(), {}).setdefault(agent, [])

    # ---- what an agent has been told ----

    def has_told(self, agent: str, key: str) -> bool:
        """Return true if ``key`` is stored as told for ``agent``, or if the current hook has passed it to `say`."""
        with self._lock:
            return key in self._record(agent).told or any(key in said.keys for said in self._said_now(agent))

    def told_keys(self, agent: str, prefix: str) -> list[str]:
        """Return the keys that start with ``prefix``, and for which `has_told` is true."""
        with self._lock:
            keys = list(self._record(agent).told)
            for said in self._said_now(agent):
                keys += said.keys
        return list(dict.fromkeys(key for key in keys if key.startswith(prefix)))

    def remember(self, agent: str, keys: Collection[str]) -> None:
        """Store ``keys`` as told. Call this when their text has been delivered or queued."""
        if keys:
            with self._changing(agent) as record:
                record.told.update(dict.fromkeys(keys))
                trim(record.told, _MAX_KEYS)

    def remember_if_new(self, agent: str, key: str) -> bool:
        """Store the key of a notice that is about to be queued. Return false if the key was already told."""
        with self._lock:
            if self.has_told(agent, key):
                return False
            self.remember(agent, [key])
            return True

    def forget_key(self, agent: str, *keys: str) -> None:
        """Forget that ``keys`` were told, so that their notices can be sent again."""
        with self._lock:
            if known := self._record(agent).told.keys() & keys:
                with self._changing(agent) as record:
                    for key in known:
                        del record.told[key]

    def mark_reported(self, agent: str, topic: Topic, store: Store, root: str, paths: Collection[str]) -> None:
        """Record that a notice informs ``agent`` about ``paths``, up to the newest entry in the edit history ``store``.

        Raises: CheckoutError.
        """
        if paths:
            entry = store.newest_entry_id()
            with self._changing(agent) as record:
                for path in paths:
                    record.covered[f"{topic} {root}/{path}"] = entry
                trim(record.covered, _MAX_COVERED)

    def last_reported(self, agent: str, topic: Topic, root: str, path: str) -> int:
        """Return the id of the history entry that `mark_reported` last recorded for this file, or 0."""
        with self._lock:
            return self._record(agent).covered.get(f"{topic} {root}/{path}", 0)

    def branch(self, agent: str, root: str) -> str | None:
        """Return the branch that ``agent`` expects this checkout to be on, or None if it has not been there."""
        with self._lock:
            return self._record(agent).branches.get(root)

    def set_branch(self, agent: str, root: str, branch: str) -> None:
        if self.branch(agent, root) != branch:
            with self._changing(agent) as record:
                record.branches[root] = branch
                trim(record.branches, _MAX_CHECKOUTS)

    def forget_branch(self, agent: str, root: str) -> None:
        if self.branch(agent, root) is not None:
            with self._changing(agent) as record:
                record.branches.pop(root, None)

    def bookmark(self, agent: str, root: str) -> Bookmark | None:
        """Return a copy of the agent's bookmark, which says how far it has been informed about this checkout."""
        with self._lock:
            return copy.copy(self._record(agent).bookmarks.get(root))

    def move_bookmark(self, agent: str, root: str, bookmark: Bookmark, *, passes_news: bool) -> None:
        """Replace the agent's bookmark for the checkout at ``root``.

        ``passes_news`` is true if the bookmark moves past something that this answer reports. It is then only stored
        once the answer is delivered. Otherwise it moves at once, but only in memory.
        """

        def store() -> None:
            with self._changing(agent) as record:
                record.bookmarks[root] = bookmark
                trim(record.bookmarks, _MAX_CHECKOUTS)

        if passes_news:
            receipts.current().on_delivery(store)
        else:
            with self._lock:
                self._record(agent).bookmarks[root] = bookmark

    def forget_bookmarks(self, agent: str) -> None:
        """Reset what ``agent`` knows about other agents and about branches, because it starts with an empty context."""
        with self._lock:
            if self._record(agent).bookmarks:
                with self._changing(agent) as record:
                    record.bookmarks.clear()
                    record.branches.clear()

    def forget(self, session: str) -> None:
        """Delete all records of ``session`` and its subagents, before another session reuses their names."""
        with self._lock:
            for agent in list(self._records):
                if agent == session or agent_names.acts_for(session, agent):
                    del self._records[agent]
                    if unsent := self._last_answers.pop(agent, None):
                        unsent.cancel()
            self._files.remove(session)

    def _record(self, agent: str) -> Record:
        if agent not in self._records:
            self._records[agent] = self._files.read(agent)
            trim(self._records, MAX_AGENTS)
        return self._records[agent]

    @contextmanager
    def _changing(self, agent: str) -> Iterator[Record]:
        """Yield the agent's record under the lock, and write it to disk afterwards."""
        with self._lock:
            record = self._record(agent)
            yield record
            self._files.write(agent, record)
