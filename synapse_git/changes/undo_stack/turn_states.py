"""What the record says of a turn, as far as a bare `undo` has to know."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from enum import Enum, auto

from synapse_git.changes.turns import whereabouts
from synapse_git.changes.turns.file_versions import FileVersions, VersionRef
from synapse_git.changes.turns.review import TurnReview, TurnSummary, entries_of
from synapse_git.changes.turns.undone import Extent, UndoneTurns
from synapse_git.changes.uncommitted.checkout_work import Work, matches
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.history.storage import unrecorded_calls
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.turns import Turn


class TurnState(Enum):
    """Whether a turn has something to undo, or else why not."""

    # It has written files, and no undo has taken all of that. The changes may be gone in another way.
    CHANGES = auto()
    NO_CHANGES = auto()
    UNDONE = auto()
    ONLY_GIT = auto()
    ONLY_IGNORED = auto()
    ONLY_DOUBTFUL = auto()
    ONLY_SHARED = auto()
    # What is not undone is in checkouts that an undo from here does not reach.
    ELSEWHERE = auto()
    FORGOTTEN = auto()
    UNRECORDED = auto()


class TurnStates:
    """Classifies turns for a bare `undo`. Only the files of ``pathspecs`` count. Methods may raise `CheckoutError`."""

    def __init__(
        self, work: Work, pathspecs: Sequence[str] = (), plan: Callable[[UndoRequest], UndoResult] | None = None
    ) -> None:
        """``plan``: makes a dry run. Without it, no turn with changes `is_left_behind`."""
        self._plan = plan
        self._work = work
        self._pathspecs = pathspecs
        self._review = TurnReview(work.store, work.tree)
        self._undone = UndoneTurns(work.store, work.tree, 0.0)

    def close(self) -> None:
        """Release the readers of Git's objects."""
        self._review.close()

    def of(self, turn: Turn) -> TurnState:
        """Tell whether the turn has something to undo, or else why not."""
        state = self._as_recorded(turn)
        if state is not TurnState.UNDONE and unrecorded_calls.has_failed(self._work.store, turn):
            return TurnState.UNRECORDED
        return state

    def _as_recorded(self, turn: Turn) -> TurnState:
        summary = self._summary(turn)
        if summary.parts and not self._is_only_hooks_work(turn):
            return self._with_files(summary)
        if self._pathspecs:
            return TurnState.NO_CHANGES
        if not summary.is_complete:
            return TurnState.FORGOTTEN
        if others := self._undone.in_other_repositories(turn):
            return TurnState.UNDONE if set(others.values()) == {Extent.WHOLE} else TurnState.ELSEWHERE
        if turn.checked_out or self._has_git_changed_files(turn):
            return TurnState.ONLY_GIT
        return TurnState.NO_CHANGES

    def rest_elsewhere(self, turn: Turn) -> dict[str, int]:
        """Find the other checkouts in which the turn is not undone. Returns its number in each, by root."""
        places = {}
        for root in self._undone.roots_with_rest(self._summary(turn)):
            if root != self._work.tree.root and os.path.lexists(f"{root}/.git"):
                places[root] = turn.number
        for place, extent in self._undone.in_other_repositories(turn).items():
            if extent is not Extent.WHOLE:
                places[place.root] = place.number
        return places

    def is_left_behind(self, turn: Turn, state: TurnState, older: Sequence[Turn]) -> bool:
        """Would `undo` stop at this turn, although one of the ``older`` ones was undone after it?"""
        passed_at = max(map(self._undone.wholly_undone_at, older), default=0.0)
        if passed_at <= max(turn.start, self._undone.last_undone_at(turn)):
            return False
        for stored in self._work.store.entries_naming(turn.agent, passed_at, turn.end):
            if not stored.entry.is_by_key and not stored.entry.ignored:
                return False  # the turn went on
        if state is not TurnState.CHANGES or turn.is_undo:
            return True
        if self._plan is None or self.rest_elsewhere(turn):
            return False
        # Its changes may be gone, as into the stash. Or all that its undo has left is what the person chose to keep.
        is_partly_undone = bool(self._undone.last_undone_at(turn))
        request = UndoRequest(turn.agent, pathspecs=self._pathspecs, turn=turn.number, only_sure=is_partly_undone)
        plan = self._plan(request)
        return not (plan.left or (plan.preview or plan).done)

    def _summary(self, turn: Turn) -> TurnSummary:
        (summary,) = self._review.summaries([turn], lambda _, path: matches(path, self._pathspecs), counted=False)
        return summary

    def _is_within_reach(self, summary: TurnSummary) -> bool:
        """`undo` acts here. It goes to another worktree only for a turn that has written nothing here."""
        tree, rest = self._work.tree, self._undone.roots_with_rest(summary)
        if tree.root in self._undone.by_root(summary):
            return tree.root in rest
        for root in rest:
            is_removed = not os.path.lexists(f"{root}/.git")  # `undo` then says so
            if is_removed or whereabouts.is_worktree_of(tree.common_dir, root):
                return True
        return False

    def _is_only_hooks_work(self, turn: Turn) -> bool:
        """What a commit's hooks rewrite goes with the turns that wrote those lines."""
        entries = entries_of(self._work.store, turn.agent, turn.start, turn.end)
        kinds = set()
        for stored in entries:
            is_side_effect = stored.entry.ignored and stored.entry.writer.is_guess  # such as a formatter's cache
            if matches(stored.path, self._pathspecs) and not is_side_effect:
                kinds.add(stored.entry.kind)
        return kinds == {EntryKind.HOOK}

    def _with_files(self, summary: TurnSummary) -> TurnState:
        extent = self._undone.extent(summary, in_all_repositories=not self._pathspecs)
        if any(part.sides or part.not_kept for part in summary.parts):
            if extent is Extent.WHOLE:
                return TurnState.UNDONE
            return TurnState.CHANGES if self._is_within_reach(summary) else TurnState.ELSEWHERE
        if extent is not Extent.NONE:
            return TurnState.ELSEWHERE if self.rest_elsewhere(summary.turn) else TurnState.UNDONE
        if any(part.doubts for part in summary.parts):
            return TurnState.ONLY_DOUBTFUL
        if any(part.uncertain for part in summary.parts):
            return TurnState.ONLY_SHARED
        return TurnState.ONLY_IGNORED

    def _has_git_changed_files(self, turn: Turn) -> bool:
        """A stash and its pop cancel out."""
        versions = FileVersions(self._work.store, self._work.tree)
        first: dict[tuple[int, str], VersionRef] = {}
        last: dict[tuple[int, str], VersionRef] = {}
        for stored in self._work.store.entries_naming(turn.agent, turn.start, turn.end):
            entry = stored.entry
            if entry.author.how == "git" and entry.writer.may_be(turn.agent) and not entry.is_by_key:
                change = versions.change(stored)
                first.setdefault((stored.worktree, stored.path), change.before)
                last[stored.worktree, stored.path] = change.after
        return not all(versions.is_same(first[file], last[file]) for file in first)
