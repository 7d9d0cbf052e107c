"""Tell an agent where somebody else has changed a file in which it has uncommitted lines.

The caller filters new entries of the edit history with `ChangedFiles.relevant_entries`, and gets the text from
`ChangedFiles.news`. To avoid flooding the agent, notices are limited per "period". A period ends when the agent
finishes its work on a prompt, or after `NOTICE_COALESCE_SECONDS`.
"""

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

# In one period, each file is reported once, and at most this many files are reported. The limit is higher for the
# user's changes, because they may be corrections of the agent's work.
_MAX_FILES = 4
_MAX_FILES_OF_PERSON = 20
# A deletion, or a change next to the agent's lines, is reported regardless of those limits. One run of a hook looks for
# such changes in at most this many files.
_MAX_COMPARED_FILES = 10
# A change counts as near within this many lines. An agent's edit quotes about that much context around what it changes.
_NEAR_LINES = 3


class ChangedFiles:
    """The source of these notices for one agent in one checkout.

    ``bookmark`` stores what the agent has been told in the current period.
    """

    def __init__(self, agent: str, sessions: Sessions, bookmark: Bookmark) -> None:
        self._agent = agent
        self._sessions = sessions
        self._bookmark = bookmark

    def relevant_entries(self, entries: Iterable[Stored]) -> dict[str, list[Stored]]:
        """Return the ``entries`` that concern the agent, grouped by path."""
        by_path: dict[str, list[Stored]] = {}
        for stored in entries:
            if self._concerns_agent(stored.entry):
                by_path.setdefault(stored.path, []).append(stored)
        return by_path

    def news(self, recorder: Recorder, by_path: dict[str, list[Stored]]) -> list[str]:
        """Return a list with one notice about these changes, or an empty list if there is nothing to report.

        The reported files are added to the bookmark.

        Raises: CheckoutError.
        """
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
            clause = file.describe_deletion(self._agent) if file.is_deletion else _describe(recorder, file)
            if clause:
                clauses.append(clause)
                has_persons_change |= is_by_person
                bookmark.changed_files |= {path}
                if is_urgent and not file.is_deletion:
                    to_read.append(repo_paths.show(path))
        reported = bookmark.changed_files.intersection(by_path)
        self._sessions.notices.mark_reported(self._agent, "change", recorder.store, recorder.tree.root, reported)
        advice = ""
        if to_read:
            advice = f" That is next to your lines in {texts.few(to_read)}: read it again if you edit there."
        if has_persons_change:
            advice += " Keep the user's changes."
        return [f"synapse-git: {'; '.join(clauses)}.{advice}"] if clauses else []

    def _is_needless(self, recorder: Recorder, file: OthersEdits) -> bool:
        """Return true if the agent need not hear of this change.

        That is so if the notice after a failed edit has already shown it, or if the agent has no uncommitted changes
        left in the file.
        """
        if self._sessions.notices.has_told(self._agent, file.key):
            return True
        state = recorder.store.file(recorder.id, file.path)
        return not file.is_deletion and not (state and self._includes_agent(state.ownership.owners))

    def _is_near(self, recorder: Recorder, file: OthersEdits) -> bool:
        """Return true if one of the changes is within `_NEAR_LINES` of a line that the agent changed."""
        state = recorder.store.file(recorder.id, file.path)
        if state is None:
            return False
        near: set[int] = set()
        index = 0
        for line in recorder.owned(state).lines or ():
            writers = line.added_by | line.removed_by
            if writers and self._includes_agent(writers):
                # The range is one line shorter on each side, because a block already includes one line of context.
                near.update(range(index - _NEAR_LINES + 1, index + _NEAR_LINES))
            # `index` is the position in the current file, so removed lines do not advance it.
            index += not line.removed_by
        return any(not near.isdisjoint(block.now) for block in file.blocks())

    def _concerns_agent(self, entry: Entry) -> bool:
        """Return true if the entry is somebody else's change to a file in which the agent has uncommitted lines.

        A loss of the agent's lines and an undo are left out, because they have separate notices.
        """
        writer = entry.writer
        # While `writer.seen` is set, the tool call is still open and the recorded writer may yet be corrected. So the
        # change is not reported until that call has ended.
        if writer.seen or writer.how == "git" or writer.may_be(self._agent) or entry.ignored or entry.undone:
            return False
        # `victims` have lost lines through this change, and the lines of `displaced` agents went into the stash.
        return self._includes_agent(entry.owners) and not self._includes_agent(entry.victims | entry.displaced)

    def _includes_agent(self, writers: Writers) -> bool:
        """Return true if the agent or one of its subagents is among ``writers``.

        For a subagent, its session does not count.
        """
        return any(name == self._agent or agent_names.acts_for(self._agent, name) for name in names(writers))

    def _begin_period_if_due(self) -> None:
        task, now = agent_tasks.of(self._sessions.env, self._agent), time.time()
        if self._bookmark.period_began < max(task.since if task else 0.0, now - NOTICE_COALESCE_SECONDS):
            self._bookmark.period_began = now
            self._bookmark.changed_files = frozenset()


def _describe(recorder: Recorder, file: OthersEdits) -> str:
    """Return a clause such as ``ana changed a.py (lines 3-5, 9)``.

    The result is '' if none of the file's lines belong to those who changed it, as after mere reformatting.
    """
    path, changes = file.path, [stored.entry for stored in file.changes]
    state = recorder.store.file(recorder.id, path)
    if state is None:
        return ""
    writers, owned, before = {change.writer for change in changes}, recorder.owned(state), changes[0].before
    earlier = recorder.store.blobs.get(before.blob) if before and before.blob else None
    ranges = list(_ranges(owned.lines or (), writers, earlier or b""))
    # HEAD's version of the file is no longer the one from the time of the first change.
    is_committed = state.base != changes[0].at_head
    # `owned.whole` has the writers of changes that are not recorded line by line, as in a binary file.
    if not ranges and owned.whole.isdisjoint(writers):
        return f"{file.who} changed {repo_paths.show(path)} (committed by now)" if is_committed else ""
    spans = [f"{first}-{last}" if last > first else str(first) for first, last in ranges]
    is_one_line = len(ranges) == 1 and ranges[0][0] == ranges[0][1]
    where = f" ({'line' if is_one_line else 'lines'} {texts.few(spans)})" if spans else ""
    without_lines = set(names(frozenset(writers))).difference(names(state.ownership.owners))
    # Some writers' changes are already committed, so the line numbers would be incomplete.
    if without_lines and is_committed:
        where = ""
    return f"{file.who} changed {repo_paths.show(path)}{where}"


def _ranges(lines: Sequence[Line], writers: set[Writer], earlier: bytes) -> Iterator[tuple[int, int]]:
    """Yield the first and last line number of each block of the writers' lines that has changed since ``earlier``.

    ``earlier`` is a previous content of the file. ``lines`` includes removed lines, and a removal gets the number of
    the line that follows it.
    """
    earlier_lines = set(earlier.splitlines())
    line_number = first = last = 0
    is_changed = False
    # The extra empty line closes the last block.
    for line in (*lines, Line(b"")):
        line_number += not line.removed_by
        if not writers.isdisjoint(line.removed_by or line.added_by):
            first = first or line_number + bool(line.removed_by)
            last = max(first, line_number)
            # The change is new if an added line was not in the earlier content, or a removed line still was.
            is_changed |= (line.text.rstrip(b"\r\n") in earlier_lines) == bool(line.removed_by)
        elif not line.removed_by:
            if is_changed:
                yield first, last
            first, is_changed = 0, False
