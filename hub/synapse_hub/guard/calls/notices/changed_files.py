"""Tell an agent where somebody else has changed a file in which it has uncommitted lines."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Sequence

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import NOTICE_COALESCE_SECONDS
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer, Writers, names
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Stored
from synapse_hub.guard.sessions.notice_files import Bookmark
from synapse_hub.guard.sessions.registry import Sessions

# In one period an agent hears of each file once, and of this many files. The person's changes may be corrections.
_MAX_FILES = 4
_MAX_FILES_OF_PERSON = 20


class ChangedFiles:
    """For one agent in one checkout. A period ends with the agent's turn, or after `NOTICE_COALESCE_SECONDS`."""

    def __init__(self, agent: str, sessions: Sessions, bookmark: Bookmark) -> None:
        self._agent = agent
        self._sessions = sessions
        self._bookmark = bookmark

    def among(self, entries: Iterable[Stored]) -> dict[str, list[Entry]]:
        """By path, those of ``entries`` that concern the agent."""
        by_path: dict[str, list[Entry]] = {}
        for stored in entries:
            if self._concerns_agent(stored.entry):
                by_path.setdefault(stored.path, []).append(stored.entry)
        return by_path

    def news(self, recorder: Recorder, by_path: dict[str, list[Entry]]) -> list[str]:
        """The notice on these changes, if there is one. The bookmark gets its files. Raises: CheckoutError."""
        if not by_path:
            return []
        self._begin_period_if_due()
        bookmark = self._bookmark
        is_first, clauses = not bookmark.changed_files, []
        has_persons_change = False
        for path, changes in by_path.items():
            is_by_person = any(not change.writer.agents for change in changes)
            limit = _MAX_FILES_OF_PERSON if is_by_person else _MAX_FILES
            has_room = path not in bookmark.changed_files and len(bookmark.changed_files) < limit
            if has_room and (clause := _describe(recorder, path, changes)):
                clauses.append(clause)
                has_persons_change |= is_by_person
                bookmark.changed_files |= {path}
        known = bookmark.changed_files.intersection(by_path)
        self._sessions.notices.cover(self._agent, "change", recorder.store, recorder.tree.root, known)
        advice = " You work there too: read it again before your next edit." if is_first else ""
        if has_persons_change:
            advice += " Keep the user's changes."
        return [f"synapse-git: {'; '.join(clauses)}.{advice}"] if clauses else []

    def _concerns_agent(self, entry: Entry) -> bool:
        """A loss and an undo have notices of their own. A change waits until its writer is settled."""
        writer = entry.writer
        if writer.seen or writer.how == "git" or writer.may_be(self._agent) or entry.ignored or entry.undone:
            return False
        return self._is_among(entry.owners) and not self._is_among(entry.victims | entry.displaced)

    def _is_among(self, writers: Writers) -> bool:
        """A session answers for its subagents' files, but not the other way round."""
        return any(name == self._agent or agent_names.acts_for(self._agent, name) for name in names(writers))

    def _begin_period_if_due(self) -> None:
        task, now = agent_tasks.of(self._sessions.env, self._agent), time.time()
        if self._bookmark.period_began < max(task.since if task else 0.0, now - NOTICE_COALESCE_SECONDS):
            self._bookmark.period_began = now
            self._bookmark.changed_files = frozenset()


def _describe(recorder: Recorder, path: str, changes: Sequence[Entry]) -> str:
    """``ana changed a.py (lines 3-5, 9)``; '' if nothing in the file is theirs, as after a touch-up."""
    state = recorder.store.file(recorder.id, path)
    if state is None:
        return ""
    writers, owned, before = {change.writer for change in changes}, recorder.owned(state), changes[0].before
    earlier = recorder.store.blobs.get(before.blob) if before and before.blob else None
    ranges = list(_ranges(owned.lines or (), writers, earlier or b""))
    who = " and ".join(sorted({" or ".join(writer.agents) or "the user" for writer in writers}))
    is_committed = state.base != changes[0].at_head
    if not ranges and owned.whole.isdisjoint(writers):
        return f"{texts.said(who)} changed {repo_paths.show(path)} (committed by now)" if is_committed else ""
    spans = [f"{first}-{last}" if last > first else str(first) for first, last in ranges]
    is_one_line = len(ranges) == 1 and ranges[0][0] == ranges[0][1]
    where = f" ({'line' if is_one_line else 'lines'} {texts.few(spans)})" if spans else ""
    without_lines = set(names(frozenset(writers))).difference(names(state.ownership.owners))
    if without_lines and is_committed:  # the numbers would lack what those writers have changed
        where = " (partly committed by now)"
    return f"{texts.said(who)} changed {repo_paths.show(path)}{where}"


def _ranges(lines: Sequence[Line], writers: set[Writer], earlier: bytes) -> Iterator[tuple[int, int]]:
    """The first and last number of each block of the writers' lines that has changed since the content ``earlier``.

    A removal counts as the line that follows it.
    """
    known = set(earlier.splitlines())
    count = first = last = 0
    is_changed = False
    for line in (*lines, Line(b"")):
        count += not line.removed_by
        if not writers.isdisjoint(line.removed_by or line.added_by):
            first = first or count + bool(line.removed_by)
            last = max(first, count)
            is_changed |= (line.text.rstrip(b"\r\n") in known) == bool(line.removed_by)
        elif not line.removed_by:
            if is_changed:
                yield first, last
            first, is_changed = 0, False
