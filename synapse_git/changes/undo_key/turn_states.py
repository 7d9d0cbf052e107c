"""What the record says of a turn, as far as a bare `undo` has to know. No undo is planned here."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto

from synapse_git.changes.turns import other_repositories
from synapse_git.changes.turns.file_versions import FileVersions, Version
from synapse_git.changes.turns.review import TurnReview, TurnSummary, entries_of
from synapse_git.changes.turns.undone import Extent, UndoneTurns
from synapse_git.changes.work.checkout_work import Work, matches
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.turns import Turn


class State(Enum):
    # It has written files, and no undo has taken all of that. The changes may be gone in another way.
    CHANGES = auto()
    NO_CHANGES = auto()
    UNDONE = auto()
    ONLY_GIT = auto()
    ONLY_IGNORED = auto()
    ONLY_DOUBTFUL = auto()
    ONLY_SHARED = auto()
    ELSEWHERE = auto()
    FORGOTTEN = auto()


class TurnStates:
    """Only the files of ``pathspecs`` count. Methods may raise `CheckoutError`."""

    def __init__(self, work: Work, pathspecs: Sequence[str] = ()) -> None:
        self._work = work
        self._pathspecs = pathspecs
        self._review = TurnReview(work.store, work.tree)
        self._undone = UndoneTurns(work.store, work.tree, 0.0)

    def close(self) -> None:
        self._review.close()

    def of(self, turn: Turn) -> State:
        (summary,) = self._review.summaries([turn], lambda _, path: matches(path, self._pathspecs), counted=False)
        if summary.parts and not self._is_only_hooks_work(turn):
            return self._with_files(summary)
        if self._pathspecs:
            return State.NO_CHANGES
        if not summary.is_complete:
            return State.FORGOTTEN
        if other_repositories.find(self._work.store, turn.agent, turn, and_later=False):
            return State.ELSEWHERE
        if turn.checked_out or self._has_git_changed_files(turn):
            return State.ONLY_GIT
        return State.NO_CHANGES

    def _is_only_hooks_work(self, turn: Turn) -> bool:
        """What a commit's hooks rewrite goes with the turns that wrote those lines."""
        entries = entries_of(self._work.store, turn.agent, turn.start, turn.end)
        kinds = set()
        for stored in entries:
            is_side_effect = stored.entry.ignored and stored.entry.writer.is_guess  # such as a formatter's cache
            if matches(stored.path, self._pathspecs) and not is_side_effect:
                kinds.add(stored.entry.kind)
        return kinds == {EntryKind.HOOK}

    def _with_files(self, summary: TurnSummary) -> State:
        extent = self._undone.extent(summary)
        if any(part.sides or part.not_kept for part in summary.parts):
            return State.UNDONE if extent is Extent.WHOLE else State.CHANGES
        if extent is not Extent.NONE:
            return State.UNDONE
        if any(part.doubts for part in summary.parts):
            return State.ONLY_DOUBTFUL
        if any(part.uncertain for part in summary.parts):
            return State.ONLY_SHARED
        return State.ONLY_IGNORED

    def _has_git_changed_files(self, turn: Turn) -> bool:
        """A stash and its pop cancel out."""
        versions = FileVersions(self._work.store, self._work.tree)
        first: dict[tuple[int, str], Version] = {}
        last: dict[tuple[int, str], Version] = {}
        for stored in self._work.store.entries_naming(turn.agent, turn.start, turn.end):
            entry = stored.entry
            if entry.author.how == "git" and entry.writer.may_be(turn.agent) and not entry.is_by_key:
                change = versions.change(stored)
                first.setdefault((stored.worktree, stored.path), change.before)
                last[stored.worktree, stored.path] = change.after
        return not all(versions.is_same(first[file], last[file]) for file in first)
