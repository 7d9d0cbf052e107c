"""Find the chosen turns' part in one file. Line owners have no times, so the changes since the turns are replayed."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import dropwhile, groupby, takewhile
from typing import NamedTuple

from synapse_git.changes.dividing.cuts import Paths
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import MISSING, Change, FileVersions, Version, Write
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import LATER, PUT_ASIDE, UNDO, ChosenTurns
from synapse_git.changes.undo.follow import by_merge
from synapse_git.changes.undo.follow.lineages import Lineage
from synapse_git.changes.undo.follow.turn_writes import TurnWrites
from synapse_git.changes.undo.follow.uncommitted import Uncommitted
from synapse_git.changes.undo.model import added_layout, hunks
from synapse_git.changes.undo.model.parts import Earlier, FilePart, Outdated
from synapse_git.changes.undo.model.steps import ONE_PIECE, Span, present_version
from synapse_git.changes.undo.request import Left, LineRange
from synapse_git.changes.work import hidden_content
from synapse_git.changes.work.checkout_work import Blob, Work, names_of
from synapse_git.history.lines import line_matching, line_owners, line_refactorings
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import EntryKind

_HIDDEN = "it is marked skip-worktree or assume-unchanged. Remove the mark, or widen the sparse checkout"
_NO_VERSION = "it is a submodule, or the history lacks one of its versions. Use git revert"


class _Replay(NamedTuple):
    """``writes`` lead from the version ``first`` to the present one. ``lines``: None if the file is one piece.

    ``others``: whose changes still stand besides the turns'.
    """

    first: Blob
    writes: Sequence[Write]
    lines: list[Line] | None
    others: Writers


class TurnFile:
    """``is_committed``: HEAD may have some of the turns' changes, and those are chosen too."""

    def __init__(
        self,
        work: Work,
        versions: FileVersions,
        choice: Choice,
        turns: ChosenTurns,
        lineage: Lineage,
        *,
        is_committed: bool,
        is_filtered: bool,
    ) -> None:
        self._work = work
        self._versions = versions
        self._choice = choice
        self._turns = turns
        self._lineage = lineage
        self._is_committed = is_committed
        self._is_filtered = is_filtered
        self._path = lineage.paths[-1]
        self._own = [stored.entry for stored in lineage.entries if turns.includes(stored)]
        self._state = work.store.file(work.worktree, self._path)
        self._now = self._present_version()
        self._uncommitted = Uncommitted(work, versions, turns, lineage)
        # HEAD may have some of the turns' changes, and those stay.
        self._spares_commits = self._uncommitted.head_has_moved and not is_committed

    @property
    def versions(self) -> list[Version]:
        """All that `part` loads."""
        versions = [self._now, self._uncommitted.head, self._uncommitted.head_then]
        for change in self._lineage.changes:
            versions += [change.before, change.after]
        return versions

    def part(self) -> FilePart:
        """Raises: CheckoutError."""
        paths = Paths(self._lineage.path_in_head, self._earlier_path(), self._path if self._now.mode else "")
        part = FilePart(self._path, paths)
        if self._is_inherited():
            return replace(part, left=[Left(self._path, "inherited")])
        if (self._state and self._state.ignored) or self._was_just_undone():
            return part
        part = replace(
            part,
            left=self._committed_rest(),
            is_committed=self._is_committed,
            is_from_git=self._is_from_git(),
            is_guessed=any(entry.author.is_probable and entry.kind is not EntryKind.RECOVERY for entry in self._own),
        )
        if conflict := self._conflict_of_names():
            return replace(part, conflicts=[conflict])
        part = replace(part, if_unchanged=self._written_again())
        changes = self._uncommitted.changes() if self._spares_commits else self._lineage.changes
        if not changes:
            return part
        return self._replayed(part, self._versions.without_gaps([*changes, Change(self._now, self._now)])[:-1])

    def _replayed(self, part: FilePart, changes: Sequence[Change]) -> FilePart:
        request, head = self._choice.request, self._uncommitted.head
        first, now = self._versions.load(changes[0].before), self._versions.load(self._now)
        if first is None or now is None:
            if self._is_committed:
                return replace(part, conflicts=[Left(self._path, "failed", detail=_NO_VERSION)])
            return replace(part, conflicts=[Left(self._path, "no_copy")])
        writes = TurnWrites(self._versions, self._turns, head, self._is_committed)
        amended = writes.of(first, changes, with_corrections=request.with_corrections and not request.actor)
        has_writes = any(write.writer in self._turns.writers for write in amended.writes)
        if not has_writes and part.paths.result == self._path:
            return part  # the changes are undone or discarded
        replay = self._replay(first, amended.writes)
        part = replace(
            part,
            paths=part.paths if first.mode else part.paths._replace(base=""),
            now=now,
            in_head=None if self._is_committed else self._versions.load(head),
            taken_along=amended.by_hooks | amended.corrections | self._brought_back(),
            corrections=self._places_of(amended.corrections, replay.lines or ()),
        )
        if replay.others or (self._spares_commits and replay.lines is not None):
            return self._among_later_changes(part, replay)
        span = Span.before(changes[0].stored.entry) if changes[0].stored else None
        lines = None if self._lineage.is_replaced else replay.lines
        return replace(part, earlier=Earlier(first, span, owned=self._earlier_owners()), lines=lines)

    def _replay(self, first: Blob, writes: Sequence[Write]) -> _Replay:
        strip, undone = self._turns.strip, self._turns.undone_since
        others = strip(frozenset(write.writer for write in writes))
        lines = None if self._is_filtered else file_versions.replayed(first, writes)
        if lines is not None:
            # The undo of an earlier turn has left no entry here if a later turn had already deleted its lines.
            lines = file_versions.after_undo(lines, undone, line_owners.current(lines)) or lines
            if others <= {UNDO, PUT_ASIDE, *undone} and not strip(line_owners.owners(lines)):
                others = NOBODY
        return _Replay(first, writes, lines, others)

    def _among_later_changes(self, part: FilePart, replay: _Replay) -> FilePart:
        first, writes, lines, others = replay
        turns, merged = self._turns, None
        if self._is_committed:
            merged = by_merge.reverted(self._work.tree, first, writes, turns.writers, is_text=lines is not None)
            if merged == part.now and part.paths.result == self._path:
                return part  # a later commit has reverted the changes
            if merged and (merged.mode or part.now.mode):
                is_one_piece = lines is None or not merged.mode or not part.now.mode
                if is_one_piece:  # the later changes are only of its name or mode, or the turns' are
                    return replace(part, earlier=Earlier(merged))
        elif self._spares_commits and lines is not None:
            replayed, lines = lines, self._uncommitted.lines(lines)
            if lines is not None and self._uncommitted.is_all(replayed, lines):
                part = replace(part, left=self._committed_rest(is_all_uncommitted=True))
        if lines is None or not part.now.mode:
            return replace(part, conflicts=[self._conflict_in_one_piece(others)])
        part = self._with_lines(part, lines, writes)
        if merged and merged.content != self._rest_of(part):
            part = replace(part, lines=by_merge.lines_of(first, merged, part.now, turns.writers), left=())
        if not first.mode and self._needs_its_creation(part, others):
            return replace(part, lines=None, conflicts=[self._conflict_in_new_file(lines, others)])
        mode = part.now.mode
        if first.mode and not self._spares_commits and self._work.records_modes:
            mode = _others_mode(first, writes, others)
        goes_if_empty = not first.mode or self._is_creation_undone(others)
        return replace(part, mode=mode, goes_if_empty=goes_if_empty, outdated=self._outdated(replay))

    # ---- the lines ----

    def _with_lines(self, part: FilePart, replayed: Sequence[Line], writes: Sequence[Write]) -> FilePart:
        """The turns also get the layout that a formatter has added to their lines."""
        turns = self._turns
        standing, has_undone_lines = _without_undone(replayed, turns.writers)
        as_written = MISSING
        for write in takewhile(lambda write: write.writer in turns.writers, writes):
            as_written = write.result or MISSING
        lines = added_layout.given_to_turns(standing, turns.strip, as_written.content or b"")
        layout = {old.text for old, new in zip(standing, lines, strict=True) if old != new}
        part = replace(part, lines=lines, taken_along=part.taken_along | layout)
        if sharers := added_layout.sharers(lines, turns.strip):
            part = replace(part, left=[Left(self._path, "shared", turns.names_of(sharers)), *part.left])
        if has_undone_lines or any(line_refactorings.replaced(lines)):
            # An undo has taken the turns' lines, or others have replaced those that the turns only reformatted.
            part = replace(part, if_unchanged=None)
        return part

    def _brought_back(self) -> set[bytes]:
        """The lines that the undo of a later commit may have restored. They are on record as its actor's."""
        if not self._choice.request.committed:
            return set()
        since = self._work.store.entries_from(self._work.worktree, self._path, self._lineage.entries[0].id)
        for stored in reversed(since):
            if stored.entry.kind in (EntryKind.UNDO, EntryKind.RECOVERY):
                version = self._versions.load(self._versions.change(stored).after) or MISSING
                return set(line_matching.split(version.content or b""))
        return set()

    def _rest_of(self, part: FilePart) -> bytes:
        return hunks.remainder(part.lines or (), self._turns.strip).content

    def _outdated(self, replay: _Replay) -> Outdated | None:
        earlier = list(takewhile(lambda write: write.writer not in self._turns.writers, replay.writes))
        later = self._turns.strip(frozenset(write.writer for write in replay.writes[len(earlier) :]))
        undone = NOBODY.union(*(write.undoes for write in replay.writes))
        if self._spares_commits or not undone or later - undone - {UNDO}:
            return None
        lines = file_versions.replayed(replay.first, earlier)
        return Outdated(lines, undone) if lines else None

    def _places_of(self, texts: Collection[bytes], lines: Sequence[Line]) -> list[LineRange]:
        """Where the turns have lines with these texts."""
        places: list[LineRange] = []
        for number, line in enumerate((line for line in lines if not line.removed_by), 1):
            if line.text not in texts or not line.added_by & self._turns.writers:
                continue
            if places and places[-1].last == number - 1:
                places[-1] = places[-1]._replace(last=number)
            else:
                places.append(LineRange(self._path, number, number))
        return places

    def _earlier_owners(self) -> Owned | None:
        """A filtered file has no lines that would keep the shares of several writers."""
        owners = self._own[0].owners
        if self._is_filtered and not self._is_committed and len(names_of(owners)) > 1:
            return Owned(None, owners)
        return None

    # ---- the file as a whole ----

    def _present_version(self) -> Version:
        if self._lineage.is_replaced:
            return Version(self._path)
        if self._is_filtered and self._state is None:
            # Git's version lacks what the filter strips, so the last copy is better while the file matches it.
            last = self._lineage.changes[-1].after
            copy = self._versions.load(last)
            if copy and copy.content == hidden_content.read(self._work.tree, self._path):
                return last
        return present_version(self._work, self._path)

    def _earlier_path(self) -> str:
        """The file's name without the turns. A later rename by somebody else stays."""
        path = self._path
        for rename in reversed(self._lineage.lasting_renames):
            if not self._turns.includes(rename.stored):
                break
            path = rename.old
        return path

    def _is_from_git(self) -> bool:
        """Git's version stands in for each one that was clean, since the history has no copy of those."""
        return self._is_committed or any(
            change.before.in_git or change.after.in_git for change in self._lineage.changes
        )

    def _is_creation_undone(self, others: Writers) -> bool:
        """Is the file new, and have undos taken the lines with which it was created?"""
        if self._uncommitted.head.mode or UNDO not in others:
            return False
        for stored in self._work.store.entries_of(self._work.worktree, self._path):
            if stored.entry.is_from_head or (stored.entry.before and not stored.entry.before.mode):
                return stored.entry.after.size > 0
        return False

    def _needs_its_creation(self, part: FilePart, others: Writers) -> bool:
        """For a file that the turns created: would the later changes be only a fragment without them?"""
        if self._is_committed:
            return bool(self._rest_of(part))
        file = self._work.file(self._path)
        if file and file.origin:
            return True
        is_continued = not self._uncommitted.head.mode and self._turns.agent in self._turns.names_of(others)
        return is_continued and not self._choice.request.force

    # ---- why changes stay ----

    def _is_inherited(self) -> bool:
        if self._choice.takes_inherited or not self._turns.is_inherited or self._state is None:
            return False
        return any(owner.inherited for owner in self._state.ownership.owners)

    def _was_just_undone(self) -> bool:
        """Is the file as this very undo of a commit has left it? A second one could take somebody's equal lines."""
        last = self._lineage.changes[-1]
        if not (self._is_committed and last.stored and self._turns.undone_by(last.stored) >= self._turns.writers):
            return False
        took_uncommitted_lines = any(owner.may_be(self._turns.agent) for owner in last.stored.entry.owners)
        return not took_uncommitted_lines and self._versions.is_same(last.after, self._now)

    def _committed_rest(self, *, is_all_uncommitted: bool = False) -> list[Left]:
        return [] if self._is_committed else self._uncommitted.left(is_all=is_all_uncommitted)

    def _written_again(self) -> Left | None:
        """If the file has lines like the turns' and the replay finds none of theirs, they were written again."""
        if self._is_committed or self._state is None:
            return None
        if self._spares_commits and any(stored.entry.kind is EntryKind.UNDO for stored in self._lineage.entries):
            return None  # they are committed, and the undo of a later commit has brought them back
        if self._uncommitted.shows_in(self._now, since=self._lineage.changes[0].before):
            return Left(self._path, "written_again")
        return None

    def _conflict_of_names(self) -> Left | None:
        turns = self._turns
        if self._is_committed and any(map(self._work.is_hidden, self._lineage.paths)):
            return Left(self._path, "failed", detail=_HIDDEN)
        if self._is_committed and not self._lineage.changes[0].before.mode:
            return None  # the turns created the file, so it needs no earlier name
        renamers = NOBODY
        for rename in dropwhile(lambda rename: not turns.includes(rename.stored), self._lineage.lasting_renames):
            renamers |= {turns.writer_of(rename.stored) if rename.stored else LATER}
        if turns.strip(renamers):
            return turns.built_on(self._path, turns.strip(renamers), detail="the file was renamed again")
        return None

    def _conflict_in_one_piece(self, others: Writers) -> Left:
        if not self._now.mode:
            return self._turns.built_on(self._path, others, detail="the file was deleted since")
        if self._is_filtered and not self._is_committed:
            return Left(self._path, "filtered", self._turns.names_of(others), detail=ONE_PIECE)
        return self._turns.built_on(self._path, others, detail="the file was changed since")

    def _conflict_in_new_file(self, lines: Sequence[Line], others: Writers) -> Left:
        builders = self._turns.strip(line_owners.owners(lines)) or others
        return self._turns.built_on(self._path, builders, detail="the file was changed since")


def _without_undone(lines: Sequence[Line], turns: Writers) -> tuple[list[Line], bool]:
    """An undo of an earlier turn may have taken out what the turns wrote. What that replaced stays out too.

    Also returns whether there is such a place.
    """
    result = []
    has_undone_lines = False
    for _, group in groupby(lines, line_owners.is_changed):
        block = list(group)
        removers = {line.removed_by for line in block if line.added_by and line.added_by <= turns}
        is_undone = removers == {frozenset({UNDO})}
        has_undone_lines |= is_undone
        for line in block:
            if is_undone and line.removed_by and line.removed_by <= turns:
                result.append(line._replace(removed_by=frozenset({UNDO})))
            else:
                result.append(line)
    return result, has_undone_lines


def _others_mode(first: Blob, writes: Sequence[Write], others: Writers) -> int:
    """The mode that another writer set last, or else that of ``first``."""
    mode = previous = first.mode
    for write in writes:
        if write.result and write.result.mode:
            if write.result.mode != previous and write.writer in others:
                mode = write.result.mode
            previous = write.result.mode
    return mode
