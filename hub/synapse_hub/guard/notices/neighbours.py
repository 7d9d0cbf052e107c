"""Tell an agent which other agents work in its checkout, and which files they change.

Each agent has a `Bookmark` for each checkout. It records how far the agent has read the edit history, and which agents
it already knows about. Start at `Neighbours.news`.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence

from synapse_git.agents import agent_names, agent_tasks, ended_holders
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.known_actors import WorkState
from synapse_git.base import path_lists, texts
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

# If more changes than this were recorded since the agent's bookmark, only the latest are read.
_MAX_ENTRIES = 200
# Maximum number of other agents that are introduced by name.
_MAX_NAMED = 3
# Maximum number of files that are named for each agent.
_MAX_FILES = 4


class Neighbours:
    """Introduces agents to each other. The cost of `news` depends on the changes since the agent's bookmark."""

    def __init__(self, sessions: Sessions, work: WorkOwners, authorship: Authorship) -> None:
        self._authorship = authorship
        self._sessions = sessions
        self._work = work

    def news(self, agent: str, here: Checkout, *, after_commit: bool = False) -> list[str]:
        """Return what ``agent`` does not know yet about the other agents in ``here``. Raises: CheckoutError.

        ``after_commit`` means that the agent has just run ``synapse-git commit``, whose output already says whose
        changes remain uncommitted.
        """
        recorder, notices = self._work.checkout(here).recorder, self._sessions.notices
        bookmark = notices.bookmark(agent, here.root)
        is_new = bookmark is None
        bookmark = bookmark or Bookmark()
        unread = _advance(bookmark, recorder)
        if is_new:
            # On the agent's first visit, introduce only live agents. Skip changes that ended sessions left earlier.
            files = _files_of_others(agent, recorder, self._sessions)
            newcomers = {other: paths for other, paths in files.items() if self._sessions.is_live(other)}
            unread = []
        else:
            writers = (stored.entry.writer for stored in unread if not (stored.entry.ignored or stored.entry.clean))
            # `with_files` has the agents whose changed files this agent was already told about.
            first_writers = set(_others(agent, writers)) - bookmark.with_files
            if after_commit:
                first_writers -= bookmark.introduced
            files = _files_of_others(agent, recorder, self._sessions) if first_writers else {}
            newcomers = {other: files[other] for other in first_writers & files.keys()}
        for other in self._working_sessions(agent, here, besides=bookmark.introduced):
            newcomers.setdefault(other, [])
        lines = self._introduce(agent, bookmark, here, newcomers)
        changed_files = ChangedFiles(agent, self._sessions, bookmark)
        changes = changed_files.relevant_entries(unread)
        lines += changed_files.news(recorder, changes)
        # A rewind to HEAD or the index looks the same as a discard by the user, so tell the agent that its changes are
        # gone.
        if rewound := rejections.rewound(here.root, agent, unread):
            lines.append(f"synapse-git: {loss_wording.rejection(_few(rewound))}")
        # With `passes_news`, the bookmark is stored only once this answer has been delivered.
        notices.move_bookmark(agent, here.root, bookmark, passes_news=bool(is_new or lines or newcomers or changes))
        return lines

    def _working_sessions(self, agent: str, here: Checkout, besides: Collection[str]) -> Iterator[str]:
        """Yield the other sessions in ``here`` that are working on a prompt, and so may write at any moment."""
        for other in self._sessions.present_in(here.root):
            # Skip subagents, the agent's own session, and sessions that it already knows about.
            if other != session_of(other) or other == session_of(agent) or other in besides:
                continue
            task = agent_tasks.of(self._sessions.env, other)
            # If tasks are shown, wait until this session's task is known, so that the introduction can quote it.
            if task and task.working and (task.task or not guard_settings.read(here).policy.show_task):
                yield other

    def _introduce(self, agent: str, bookmark: Bookmark, here: Checkout, files: dict[str, list[str]]) -> list[str]:
        """Return the lines that introduce newcomers to ``agent``, and record the newcomers in ``bookmark``.

        ``files`` maps each newcomer to its changed files. The list is empty if the newcomer has not written yet.
        """
        is_first = not bookmark.introduced
        unknown = sorted(files.keys() - bookmark.introduced)
        free_slots = max(_MAX_NAMED - len(bookmark.introduced), 0)
        named = [*sorted(files.keys() & bookmark.introduced), *unknown[:free_slots]]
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
        other_task = agent_tasks.of(self._sessions.env, other) if has_other_task and not is_known else None
        request = neighbour_requests.quote(self._sessions, self._authorship, agent, other, here) if other_task else ""
        task = f' (its task: "{request}")' if request else ""
        state = f"has uncommitted changes in {_few(paths)}" if paths else "has no uncommitted changes yet"
        if paths and session_of(other) != session_of(agent) and not self._sessions.is_live(session_of(other)):
            state = f"has ended, and left uncommitted changes in {_few(paths)}"
        # If the other agent is idle and nobody has taken over its task, say how to do so.
        if other_task and not other_task.taken_by and self._sessions.actors.activity(other) is WorkState.IDLE:
            state += f". {ended_holders.takeover(other)}"
        return f"{texts.safe(other)}{task} {state}"


def _advance(bookmark: Bookmark, recorder: Recorder) -> list[Stored]:
    """Move ``bookmark`` to the end of the edit history, and return the unread entries, oldest first.

    An entry is "unsettled" if its writer may still be corrected, because a tool call was running. Such an entry is
    returned again the next time.
    """
    newest = recorder.store.newest_entry_id()
    behind = newest + 1 - min(bookmark.unsettled, default=bookmark.last_entry + 1)
    latest = recorder.store.latest_entries(recorder.id, min(behind, _MAX_ENTRIES)) if behind > 0 else []
    unread = [stored for stored in latest[::-1] if stored.id > bookmark.last_entry or stored.id in bookmark.unsettled]
    bookmark.unsettled = frozenset(stored.id for stored in unread if stored.entry.writer.seen)
    bookmark.last_entry = max([newest, *(stored.id for stored in unread)])
    return unread


def _few(paths: Sequence[str]) -> str:
    return path_lists.few(paths, _MAX_FILES)


def _edited_by_the_person(recorder: Recorder) -> list[str]:
    """Return the files with uncommitted edits by the user, except files that have not changed lately."""
    states = sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items())
    edited = (path for path, state in states if PERSON in state.ownership.owners)
    return [path for path in edited if changed_lately(recorder.tree.full(path))]


def _files_of_others(agent: str, recorder: Recorder, sessions: Sessions) -> dict[str, list[str]]:
    files, viewpoint = defaultdict[str, list[str]](list), sessions.viewpoint(agent)
    for path, state in sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items()):
        for other in _others(agent, viewpoint.writers(state.ownership.owners)):
            files[other].append(path)
    return files


def _others(agent: str, writers: Iterable[Writer]) -> list[str]:
    """Return the agents among ``writers`` that are unrelated to ``agent``. Lines that a merge wrote do not count."""
    writer_names = names(writer for writer in writers if writer.how != "git" and not writer.is_doubtful)
    return [name for name in writer_names if name and not agent_names.related(name, agent)]
