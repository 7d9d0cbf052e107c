"""Tell from the edit history whether a turn has anything to undo.

A turn is an agent's work on one prompt. A "bare" `undo`, without arguments, uses these states to decide which turns to
skip, and where to stop. Start at `TurnStates.of`.
"""

import os
from collections.abc import Callable, Sequence
from enum import Enum, auto

from synapse_git.changes.turns import whereabouts
from synapse_git.changes.turns.file_versions import FileVersions, VersionRef
from synapse_git.changes.turns.review import TurnReview, TurnSummary, entries_of
from synapse_git.changes.turns.undone import Extent, UndoneTurns
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.history.storage import unrecorded_calls
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.turns import Turn


class TurnState(Enum):
    """Whether a turn has something to undo, or else why not."""

    # The turn has written files, and is not fully undone. Its changes may still have disappeared in another way.
    CHANGES = auto()
    NO_CHANGES = auto()
    UNDONE = auto()
    # Only Git changed files, as in a pull or a switch.
    ONLY_GIT = auto()
    ONLY_IGNORED = auto()
    # The changes during the turn may be the user's.
    ONLY_DOUBTFUL = auto()
    # The changes during the turn may be another agent's.
    ONLY_SHARED = auto()
    # The changes that are left to undo are in checkouts that an undo from here does not reach.
    ELSEWHERE = auto()
    # The history may have dropped the turn's changes.
    FORGOTTEN = auto()
    # Some of the turn's changes could not be recorded.
    UNRECORDED = auto()


class TurnStates:
    """Classifies turns for a bare `undo`. Only the files of ``pathspecs`` count. Methods may raise `CheckoutError`."""

    def __init__(
        self,
        work: CheckoutChanges,
        pathspecs: Sequence[str] = (),
        plan: Callable[[UndoRequest], UndoResult] | None = None,
    ) -> None:
        """``plan`` makes a dry run of an undo. `is_left_behind` needs it to tell that a turn's changes are gone."""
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
        # The summary has one part for each checkout in which the turn changed files.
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
        """Return the other checkouts in which the turn is not fully undone, as ``{root: the turn's number there}``."""
        number_by_root = {}
        for root in self._undone.roots_with_rest(self._summary(turn)):
            if root != self._work.tree.root and os.path.lexists(f"{root}/.git"):
                number_by_root[root] = turn.number
        for place, extent in self._undone.in_other_repositories(turn).items():
            if extent is not Extent.WHOLE:
                number_by_root[place.root] = place.number
        return number_by_root

    def is_left_behind(self, turn: Turn, state: TurnState, older: Sequence[Turn]) -> bool:
        """Return true if a bare `undo` should skip this turn, because the user has already moved past it.

        That is so if `undo` would only stop at this turn, and one of the ``older`` turns was undone after it.
        """
        older_undone_at = max(map(self._undone.wholly_undone_at, older), default=0.0)
        if older_undone_at <= max(turn.start, self._undone.last_undone_at(turn)):
            return False
        for stored in self._work.store.entries_naming(turn.agent, older_undone_at, turn.end):
            # `is_by_key` marks the changes made by `undo` and `redo`, which belong to no turn.
            if not stored.entry.is_by_key and not stored.entry.ignored:
                # The turn has made further changes since the older turn was undone.
                return False
        # `turn.is_undo` means that the prompt was the word "undo", and was passed to the model.
        if state is not TurnState.CHANGES or turn.is_undo:
            return True
        if self._plan is None or self.rest_elsewhere(turn):
            return False
        # Skip the turn if a dry run finds nothing to undo. Its changes may be gone, for example into the stash. Or an
        # earlier undo of the turn has left only the changes that the user chose to keep.
        is_partly_undone = bool(self._undone.last_undone_at(turn))
        request = UndoRequest(turn.agent, pathspecs=self._pathspecs, turn=turn.number, only_sure=is_partly_undone)
        plan = self._plan(request)
        return not (plan.left or (plan.preview or plan).done)

    def _summary(self, turn: Turn) -> TurnSummary:
        (summary,) = self._review.summaries([turn], lambda _, path: matches(path, self._pathspecs), counted=False)
        return summary

    def _is_within_reach(self, summary: TurnSummary) -> bool:
        """Return true if `undo` in this checkout would act on changes of the turn that are not yet undone.

        `undo` goes to another worktree only for a turn that has written nothing in this checkout.
        """
        tree, rest = self._work.tree, self._undone.roots_with_rest(summary)
        if tree.root in self._undone.by_root(summary):
            return tree.root in rest
        for root in rest:
            # A removed checkout counts as within reach, so that `undo` reports its removal.
            is_removed = not os.path.lexists(f"{root}/.git")
            if is_removed or whereabouts.is_worktree_of(tree.common_dir, root):
                return True
        return False

    def _is_only_hooks_work(self, turn: Turn) -> bool:
        """Return true if all of the turn's changes were made by the hooks of a commit.

        What those hooks rewrite is undone together with the turns that wrote the lines, and not as a turn of its own.
        """
        entries = entries_of(self._work.store, turn.agent, turn.start, turn.end)
        kinds = set()
        for stored in entries:
            is_side_effect = stored.entry.ignored and stored.entry.writer.is_guess  # such as a formatter's cache
            if matches(stored.path, self._pathspecs) and not is_side_effect:
                kinds.add(stored.entry.kind)
        return kinds == {EntryKind.HOOK}

    def _with_files(self, summary: TurnSummary) -> TurnState:
        """Return the state of a turn during which files have changed."""
        # The extent says how much of the turn is already undone.
        extent = self._undone.extent(summary, in_all_repositories=not self._pathspecs)
        # The turn has changes that count as the agent's: patches (`sides`), or files whose versions were not kept.
        if any(part.sides or part.not_kept for part in summary.parts):
            if extent is Extent.WHOLE:
                return TurnState.UNDONE
            return TurnState.CHANGES if self._is_within_reach(summary) else TurnState.ELSEWHERE
        if extent is not Extent.NONE:
            return TurnState.ELSEWHERE if self.rest_elsewhere(summary.turn) else TurnState.UNDONE
        # `uncertain` has the files that somebody else may have changed, and `doubts` those of them where that may be
        # the user.
        if any(part.doubts for part in summary.parts):
            return TurnState.ONLY_DOUBTFUL
        if any(part.uncertain for part in summary.parts):
            return TurnState.ONLY_SHARED
        return TurnState.ONLY_IGNORED

    def _has_git_changed_files(self, turn: Turn) -> bool:
        """Return true if the turn's Git commands left a file changed. A stash and its pop cancel out."""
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
