"""Tell an agent who else works in its checkout, and what they change."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names, agent_tasks, ended_holders
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.known_actors import WorkState
from synapse_git.base import repo_paths, texts
from synapse_git.history.lines.writers import PERSON, Writer, names
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import FileSet, Stored
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.authorship import Authorship
from synapse_hub.guard.line_authors.work_owners import WorkOwners, changed_lately
from synapse_hub.guard.losses import rejections
from synapse_hub.guard.notices import introduction, loss_wording, neighbour_requests
from synapse_hub.guard.notices.changed_files import ChangedFiles
from synapse_hub.guard.sessions.notice_files import Bookmark
from synapse_hub.guard.sessions.registry import Sessions

# Of a larger burst of changes, only the latest are read.
_MAX_ENTRIES = 200
# An agent hears of this many others by name.
_MAX_NAMED = 3
# Maximum number of files named for each of them.
_MAX_FILES = 4


class NeighbourNews(NamedTuple):
    """What an agent is told about the others in its checkout.

    ``introduced``: the agents of whose files it has heard, with these lines or earlier.
    ``has_company``: it has heard of another agent, and so that it may edit the same files.
    """

    lines: list[str]
    introduced: Collection[str]
    has_company: bool


class Neighbours:
    """Introduces agents to each other. The cost of `news` depends on the changes since the agent's bookmark."""

    def __init__(self, sessions: Sessions, work: WorkOwners, authorship: Authorship) -> None:
        self._authorship = authorship
        self._sessions = sessions
        self._work = work

    def news(self, agent: str, here: Checkout, *, after_commit: bool = False) -> NeighbourNews:
        """What ``agent`` has not heard yet of the others in ``here``. Raises: CheckoutError.

        ``after_commit``: its call has run our `commit`, which says itself whose changes stay.
        """
        recorder, notices = self._work.checkout(here).recorder, self._sessions.notices
        bookmark = notices.bookmark(agent, here.root)
        is_new = bookmark is None
        bookmark = bookmark or Bookmark()
        unread = _advance(bookmark, recorder)
        if is_new:
            # What ended sessions have left from before is not news.
            files = _files_of_others(agent, recorder, self._sessions)
            newcomers = {other: paths for other, paths in files.items() if self._sessions.is_live(other)}
            unread = []
        else:
            writers = (stored.entry.writer for stored in unread if not (stored.entry.ignored or stored.entry.clean))
            first_writers = set(_others(agent, writers)) - bookmark.with_files
            if after_commit:
                first_writers -= bookmark.introduced
            files = _files_of_others(agent, recorder, self._sessions) if first_writers else {}
            newcomers = {other: files[other] for other in first_writers & files.keys()}
        for other in self._prompted(agent, here, besides=bookmark.introduced):
            newcomers.setdefault(other, [])
        lines = self._introduce(agent, bookmark, here, newcomers)
        changed_files = ChangedFiles(agent, self._sessions, bookmark)
        changes = changed_files.relevant_entries(unread)
        lines += changed_files.news(recorder, changes)
        if rewound := rejections.rewound(here.root, agent, unread):
            lines.append(f"synapse-git: {loss_wording.rejection(_few(rewound))}")
        notices.move_bookmark(agent, here.root, bookmark, passes_news=bool(is_new or lines or newcomers or changes))
        return NeighbourNews(lines, bookmark.with_files, bool(bookmark.introduced))

    def _prompted(self, agent: str, here: Checkout, besides: Collection[str]) -> Iterator[str]:
        """The other sessions in ``here`` that are working on a prompt, and so may write at any moment."""
        for other in self._sessions.present_in(here.root):
            if other != session_of(other) or other == session_of(agent) or other in besides:
                continue
            task = agent_tasks.of(self._sessions.env, other)
            if task and task.working and (task.task or not guard_settings.read(here).policy.show_task):
                yield other

    def _introduce(self, agent: str, bookmark: Bookmark, here: Checkout, files: dict[str, list[str]]) -> list[str]:
        """``files``: those of each newcomer; none if it has not written yet."""
        is_first = not bookmark.introduced
        unknown = sorted(files.keys() - bookmark.introduced)
        named = [*sorted(files.keys() & bookmark.introduced), *unknown[: max(_MAX_NAMED - len(bookmark.introduced), 0)]]
        known = bookmark.introduced
        bookmark.introduced = known.union(files)
        bookmark.with_files |= {other for other, paths in files.items() if paths}
        rows = []
        for other in named[:_MAX_NAMED]:
            rows.append(self._describe(agent, other, here, files[other], is_known=other in known))
        if not (rows and is_first):
            return [f"synapse-git: {row}" for row in rows]
        if more := len(files) - len(named):
            rows.append(f"and {more} more: synapse-git status")
        if edited := _edited_by_the_person(self._work.checkout(here).recorder):
            rows.append(f"the user has edited {_few(edited)}")
        heading = f"{introduction.address(self._sessions.notices, agent)} Others work in this checkout too:"
        return [heading, *(f"  {row}" for row in rows), introduction.beside_others(neighbour_requests.upstream(here))]

    def _describe(self, agent: str, other: str, here: Checkout, paths: Sequence[str], *, is_known: bool) -> str:
        # Subagents of one session have the same task.
        has_other_task = session_of(other) != session_of(agent)
        known = agent_tasks.of(self._sessions.env, other) if has_other_task and not is_known else None
        request = neighbour_requests.quote(self._sessions, self._authorship, agent, other, here) if known else ""
        task = f' (its task: "{request}")' if request else ""
        state = f"has uncommitted changes in {_few(paths)}" if paths else "has no uncommitted changes yet"
        if paths and session_of(other) != session_of(agent) and not self._sessions.is_live(session_of(other)):
            state = f"has ended, and left uncommitted changes in {_few(paths)}"
        if known and not known.taken_by and self._sessions.actors.activity(other) is WorkState.IDLE:
            state += f". {ended_holders.takeover(other)}"
        return f"{texts.safe(other)}{task} {state}"


def _advance(bookmark: Bookmark, recorder: Recorder) -> list[Stored]:
    """Move ``bookmark`` to the end. Returns the new entries and those that were unsettled, oldest first."""
    newest = recorder.store.newest_entry_id()
    behind = newest + 1 - min(bookmark.unsettled, default=bookmark.last_entry + 1)
    latest = recorder.store.latest_entries(recorder.id, min(behind, _MAX_ENTRIES)) if behind > 0 else []
    unread = [stored for stored in latest[::-1] if stored.id > bookmark.last_entry or stored.id in bookmark.unsettled]
    bookmark.unsettled = frozenset(stored.id for stored in unread if stored.entry.writer.seen)
    bookmark.last_entry = max([newest, *(stored.id for stored in unread)])
    return unread


def _few(paths: Sequence[str]) -> str:
    return texts.few([*map(repo_paths.show, paths)], _MAX_FILES)


def _edited_by_the_person(recorder: Recorder) -> list[str]:
    """Without old edits, which only lie around."""
    states = sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items())
    edited = (path for path, state in states if PERSON in state.ownership.owners)
    return [path for path in edited if changed_lately(recorder.tree.full(path))]


def _files_of_others(agent: str, recorder: Recorder, sessions: Sessions) -> dict[str, list[str]]:
    files, handed = defaultdict[str, list[str]](list), sessions.viewpoint(agent)
    for path, state in sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items()):
        for other in _others(agent, handed.writers(state.ownership.owners)):
            files[other].append(path)
    return files


def _others(agent: str, writers: Iterable[Writer]) -> list[str]:
    """The other agents among ``writers``. The result of a merge is nobody's work."""
    typists = names(writer for writer in writers if writer.how != "git" and not writer.is_doubtful)
    return [name for name in typists if name and not agent_names.related(name, agent)]
