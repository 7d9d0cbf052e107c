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
from synapse_hub.guard.notices.others_edits import OthersEdits
from synapse_hub.guard.sessions.notice_files import Bookmark
from synapse_hub.guard.sessions.registry import Sessions

# In one period an agent hears of each file once, and of this many files. The person's changes may be corrections.
_MAX_FILES = 4
_MAX_FILES_OF_PERSON = 20
# A deletion, or a change next to the agent's lines, is told each time. One hook looks for them in this many files.
_MAX_COMPARED_FILES = 10
# An edit quotes about this many lines around those that it changes.
_NEAR_LINES = 3


class ChangedFiles:
    """For one agent in one checkout. A period ends with the agent's turn, or after `NOTICE_COALESCE_SECONDS`."""

    def __init__(self, agent: str, sessions: Sessions, bookmark: Bookmark) -> None:
        self._agent = agent
        self._sessions = sessions
        self._bookmark = bookmark

    def relevant_entries(self, entries: Iterable[Stored]) -> dict[str, list[Stored]]:
        """By path, those of ``entries`` that concern the agent."""
        by_path: dict[str, list[Stored]] = {}
        for stored in entries:
            if self._concerns_agent(stored.entry):
                by_path.setdefault(stored.path, []).append(stored)
        return by_path

    def news(self, recorder: Recorder, by_path: dict[str, list[Stored]]) -> list[str]:
        """The notice on these changes, if there is one. The bookmark gets its files. Raises: CheckoutError."""
        if not by_path:
            return []
        self._begin_period_if_due()
        bookmark = self._bookmark
        clauses, to_read = [], []
        has_persons_change = False
        for number, (path, changes) in enumerate(by_path.items()):
            file = OthersEdits(recorder, changes)
            is_by_person = any(not stored.entry.writer.agents for stored in changes)
            if not is_by_person and self._is_needless(recorder, file):
                self._sessions.notices.mark_reported(self._agent, "change", recorder.store, recorder.tree.root, [path])
                continue
            limit = _MAX_FILES_OF_PERSON if is_by_person else _MAX_FILES
            has_room = path not in bookmark.changed_files and len(bookmark.changed_files) < limit
            is_urgent = number < _MAX_COMPARED_FILES and (file.is_deletion or self._is_near(recorder, file))
            if not (has_room or is_urgent):
                continue
            if clause := file.describe_deletion(self._agent) if file.is_deletion else _describe(recorder, file):
                clauses.append(clause)
                has_persons_change |= is_by_person
                bookmark.changed_files |= {path}
                if is_urgent and not file.is_deletion:
                    to_read.append(repo_paths.show(path))
        known = bookmark.changed_files.intersection(by_path)
        self._sessions.notices.mark_reported(self._agent, "change", recorder.store, recorder.tree.root, known)
        advice = ""
        if to_read:
            advice = f" That is next to your lines in {texts.few(to_read)}: read it again if you edit there."
        if has_persons_change:
            advice += " Keep the user's changes."
        return [f"synapse-git: {'; '.join(clauses)}.{advice}"] if clauses else []

    def _is_needless(self, recorder: Recorder, file: OthersEdits) -> bool:
        """Has a failed edit shown the change, or has the agent no uncommitted work left in the file?"""
        if self._sessions.notices.has_told(self._agent, file.key):
            return True
        state = recorder.store.file(recorder.id, file.path)
        return not file.is_deletion and not (state and self._is_among(state.ownership.owners))

    def _is_near(self, recorder: Recorder, file: OthersEdits) -> bool:
        """Is one of the changes within `_NEAR_LINES` of the agent's own?"""
        state = recorder.store.file(recorder.id, file.path)
        if state is None:
            return False
        near: set[int] = set()
        index = 0
        for line in recorder.owned(state).lines or ():
            writers = line.added_by | line.removed_by
            if writers and self._is_among(writers):
                near.update(range(index - _NEAR_LINES + 1, index + _NEAR_LINES))  # a block has one line of context
            index += not line.removed_by
        return any(not near.isdisjoint(block.now) for block in file.blocks())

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


def _describe(recorder: Recorder, file: OthersEdits) -> str:
    """``ana changed a.py (lines 3-5, 9)``; '' if nothing in the file is theirs, as after a touch-up."""
    path, changes = file.path, [stored.entry for stored in file.changes]
    state = recorder.store.file(recorder.id, path)
    if state is None:
        return ""
    writers, owned, before = {change.writer for change in changes}, recorder.owned(state), changes[0].before
    earlier = recorder.store.blobs.get(before.blob) if before and before.blob else None
    ranges = list(_ranges(owned.lines or (), writers, earlier or b""))
    is_committed = state.base != changes[0].at_head
    if not ranges and owned.whole.isdisjoint(writers):
        return f"{file.who} changed {repo_paths.show(path)} (committed by now)" if is_committed else ""
    spans = [f"{first}-{last}" if last > first else str(first) for first, last in ranges]
    is_one_line = len(ranges) == 1 and ranges[0][0] == ranges[0][1]
    where = f" ({'line' if is_one_line else 'lines'} {texts.few(spans)})" if spans else ""
    without_lines = set(names(frozenset(writers))).difference(names(state.ownership.owners))
    if without_lines and is_committed:  # the numbers would lack what those writers have changed
        where = ""
    return f"{file.who} changed {repo_paths.show(path)}{where}"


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
