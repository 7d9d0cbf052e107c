"""Tell an agent who else works in its checkout, and how to see, test and commit only its own."""

from __future__ import annotations

import threading
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base import repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.history.lines.writers import PERSON, Writer, names
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import FileSet, Stored
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.notices.changed_files import ChangedFiles
from synapse_hub.guard.claims import loss_notices, rejections
from synapse_hub.guard.rules.scene import Guard
from synapse_hub.guard.sessions.registry import top
from synapse_hub.guard.work.work_owners import changed_lately

# Of a larger burst of changes, only the latest are read.
_MAX_ENTRIES = 200
_MAX_READERS = 1000
# An agent hears of this many others by name.
_MAX_NAMED = 3
# Maximum number of files named for each of them.
_MAX_FILES = 4

_OWN_LINES = """\
You may edit the same files, and rename or reformat across their lines, but not remove those. Plain git and test runs \
mix everybody's changes. Never separate them by hand, stash, or copy the repository. Instead:
  synapse-git diff {agent}  # shows only your changes
  synapse-git alone -- COMMAND  # tests HEAD plus only your changes
  synapse-git commit -m MESSAGE  # commits only your lines, even in shared files"""


@dataclass
class _Reader:
    """How far one agent has read the history of one checkout, and whom it has heard of.

    ``unsettled``: entries up to ``last_entry`` whose writer could still change, because a call was open.
    ``introduced``: the agents that it has heard of; ``with_files``: those of whose files it has heard too.
    """

    changed_files: ChangedFiles
    last_entry: int = 0
    unsettled: set[int] = field(default_factory=set)
    introduced: set[str] = field(default_factory=set)
    with_files: set[str] = field(default_factory=set)
    is_new: bool = True
    lock: threading.Lock = field(default_factory=threading.Lock)

    def unread(self, recorder: Recorder) -> list[Stored]:
        """The new entries and those that were unsettled, oldest first."""
        newest = recorder.store.newest_entry_id()
        behind = newest + 1 - min(self.unsettled, default=self.last_entry + 1)
        latest = recorder.store.latest_entries(recorder.id, min(behind, _MAX_ENTRIES)) if behind > 0 else []
        unread = [stored for stored in latest[::-1] if stored.id > self.last_entry or stored.id in self.unsettled]
        self.unsettled = {stored.id for stored in unread if stored.entry.writer.seen}
        self.last_entry = max([newest, *(stored.id for stored in unread)])
        return unread


class Neighbours:
    """Safe for several threads. The cost of a look depends on the changes since the last one."""

    def __init__(self, guard: Guard) -> None:
        self._sessions = guard.sessions
        self._work = guard.work
        self._lock = threading.Lock()
        self._readers: dict[tuple[str, str], _Reader] = {}

    def news(self, agent: str, here: Checkout) -> list[str]:
        """What ``agent`` has not heard yet of the others in ``here``. Raises: CheckoutError."""
        recorder, reader = self._work.checkout(here).recorder, self._reader(agent, here)
        with reader.lock:
            unread = reader.unread(recorder)
            if reader.is_new:
                # What ended sessions have left from before is not news.
                files = _files_of_others(agent, recorder)
                newcomers = {other: paths for other, paths in files.items() if self._sessions.is_live(other)}
                unread, reader.is_new = [], False
            else:
                writers = (stored.entry.writer for stored in unread if not (stored.entry.ignored or stored.entry.clean))
                first_writers = set(_others(agent, writers)) - reader.with_files
                files = _files_of_others(agent, recorder) if first_writers else {}
                newcomers = {other: files[other] for other in first_writers & files.keys()}
            for other in self._prompted(agent, here, besides=reader.introduced):
                newcomers.setdefault(other, [])
            introduction = self._introduce(agent, reader, recorder, newcomers)
            lines = [*introduction, *reader.changed_files.news(recorder, unread)]
            if rewound := rejections.rewound(here.root, agent, unread):
                lines.append(f"synapse-git: {loss_notices.rejection(_few(rewound))}")
            return lines

    def _prompted(self, agent: str, here: Checkout, besides: Collection[str]) -> Iterator[str]:
        """The other sessions in ``here`` that are working on a prompt, and so may write at any moment."""
        for other in self._sessions.present_in(here.root):
            if other != top(other) or other == top(agent) or other in besides:
                continue
            task = agent_tasks.of(self._sessions.env, other)
            if task and task.working and (task.task or not guard_settings.read(here).policy.show_task):
                yield other

    def introduced(self, agent: str, here: Checkout) -> Collection[str]:
        return frozenset(self._reader(agent, here).with_files)

    def forget(self, agent: str) -> None:
        """``agent`` starts with a new context, in which it has heard nothing."""
        with self._lock:
            self._readers = {key: reader for key, reader in self._readers.items() if key[0] != agent}

    def _reader(self, agent: str, here: Checkout) -> _Reader:
        with self._lock:
            if (agent, here.root) not in self._readers:
                trim(self._readers, _MAX_READERS)
                self._readers[agent, here.root] = _Reader(ChangedFiles(agent, self._sessions))
            return self._readers[agent, here.root]

    def _introduce(self, agent: str, reader: _Reader, recorder: Recorder, files: dict[str, list[str]]) -> list[str]:
        """``files``: those of each newcomer; none if it has not written yet."""
        is_first = not reader.introduced
        unknown = sorted(files.keys() - reader.introduced)
        named = [*sorted(files.keys() & reader.introduced), *unknown[: max(_MAX_NAMED - len(reader.introduced), 0)]]
        known = set(reader.introduced)
        reader.introduced.update(files)
        reader.with_files.update(other for other, paths in files.items() if paths)
        rows = [self._describe(agent, other, files[other], is_known=other in known) for other in named[:_MAX_NAMED]]
        if not (rows and is_first):
            return [f"synapse-git: {row}" for row in rows]
        if more := len(files) - len(named):
            rows.append(f"and {more} more: synapse-git status")
        if edited := _edited_by_the_person(recorder):
            rows.append(f"the user has edited {_few(edited)}")
        heading = f"synapse-git: You are {agent}. Others work in this checkout too:"
        return [heading, *(f"  {row}" for row in rows), _OWN_LINES.format(agent=texts.shell_operand(agent))]

    def _describe(self, agent: str, other: str, paths: Sequence[str], *, is_known: bool) -> str:
        # Subagents of one session have the same task.
        known = agent_tasks.of(self._sessions.env, other) if top(other) != top(agent) and not is_known else None
        task = f' (its task: "{known.shown}")' if known and known.task else ""
        state = f"has uncommitted changes in {_few(paths)}" if paths else "has no uncommitted changes yet"
        if paths and top(other) != top(agent) and not self._sessions.is_live(top(other)):
            state = f"has ended, and left uncommitted changes in {_few(paths)}"
        return f"{texts.said(other)}{task} {state}"


def _few(paths: Sequence[str]) -> str:
    return texts.few([*map(repo_paths.show, paths)], _MAX_FILES)


def _edited_by_the_person(recorder: Recorder) -> list[str]:
    """Without old edits, which only lie around."""
    states = sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items())
    edited = (path for path, state in states if PERSON in state.ownership.owners)
    return [path for path in edited if changed_lately(recorder.tree.full(path))]


def _files_of_others(agent: str, recorder: Recorder) -> dict[str, list[str]]:
    files = defaultdict[str, list[str]](list)
    for path, state in sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items()):
        for other in _others(agent, state.ownership.owners):
            files[other].append(path)
    return files


def _others(agent: str, writers: Iterable[Writer]) -> list[str]:
    """The other agents among ``writers``. The result of a merge is nobody's work."""
    typists = names(writer for writer in writers if writer.how != "git")
    return [name for name in typists if name and not agent_names.related(name, agent)]
