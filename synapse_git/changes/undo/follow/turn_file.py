"""Collect the facts that are needed to undo the chosen turns in one file. Start at `TurnFile.part`.

A "turn" is an agent's work on one prompt, and the "chosen" turns are those being undone. The history records who added
or removed each line (its "owners"), but not in which turn. So the file is "replayed": its recorded changes are applied
again, with each turn as a separate writer.

A replay also has three placeholder writers. `UNDO` stands for an earlier undo, and `PUT_ASIDE` for an undo and its
redo. `LATER` stands for a change that came with other commits, as in a pull, or that has no history entry. ``strip``
removes the chosen turns from a set of writers.

A version whose ``mode`` is 0 stands for a missing file. A change whose ``stored`` is None has no history entry.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import dropwhile, groupby, takewhile

from synapse_git.changes.separability.cuts import Paths
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import MISSING, FileStep, FileVersions, VersionRef, Write
from synapse_git.changes.uncommitted import hidden_content
from synapse_git.changes.uncommitted.checkout_work import Blob, Work, names_of
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import LATER, PUT_ASIDE, UNDO, ChosenTurns
from synapse_git.changes.undo.follow.lineages import Lineage
from synapse_git.changes.undo.follow.turn_writes import TurnWrites
from synapse_git.changes.undo.follow.uncommitted import Uncommitted
from synapse_git.changes.undo.model import added_layout
from synapse_git.changes.undo.model.parts import (
    CommittedTurns,
    EarlierVersion,
    FilePart,
    Outdated,
    Timeline,
    UncommittedTurns,
)
from synapse_git.changes.undo.model.steps import TimeSpan, present_version
from synapse_git.changes.undo.request import KeptChange, LineRange
from synapse_git.history.lines import line_matching, line_owners, line_refactorings
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Entry, EntryKind

_HIDDEN = "it is marked skip-worktree or assume-unchanged. Remove the mark, or widen the sparse checkout"
_NO_VERSION = "it is a submodule, or the history lacks one of its versions. Use git revert"


class TurnFile:
    """One file that the chosen turns have changed.

    Args:
        lineage: the file's changes and renames.
        may_be_committed: HEAD may have some of the turns' changes, and those are to be undone too.
        is_filtered: Git converts the file with a filter, so it cannot be undone line by line.
    """

    def __init__(
        self,
        work: Work,
        versions: FileVersions,
        choice: Choice,
        turns: ChosenTurns,
        lineage: Lineage,
        *,
        may_be_committed: bool,
        is_filtered: bool,
    ) -> None:
        self._work = work
        self._versions = versions
        self._choice = choice
        self._turns = turns
        self._lineage = lineage
        self._may_be_committed = may_be_committed
        self._is_filtered = is_filtered
        self._path = lineage.paths[-1]
        self._chosen_entries = [stored.entry for stored in lineage.entries if turns.includes(stored)]
        # The history's latest record of the file. It is None if the file equals HEAD's version.
        self._state = work.store.file(work.worktree, self._path)
        self._now = self._present_version()
        self._uncommitted = Uncommitted(work, versions, turns, lineage)
        # True if HEAD may have some of the turns' changes, and those must stay. `head_has_moved` means that HEAD's
        # version of this file has changed since the turns first wrote it, as by a commit or a pull.
        self._keeps_committed = self._uncommitted.head_has_moved and not may_be_committed

    @property
    def versions(self) -> list[VersionRef]:
        """The versions that `part` will load, so that the caller can load them in advance."""
        versions = [self._now, self._uncommitted.head, self._uncommitted.head_then]
        for change in self._lineage.changes:
            versions += [change.before, change.after]
        return versions

    def part(self) -> FilePart:
        """Return the facts about the chosen turns in this file. Raises: CheckoutError."""
        # The file's name before the changes, after the undo, and now. '' means that the file does not exist.
        paths = Paths(self._lineage.path_in_head, self._path_without_turns(), self._path if self._now.mode else "")
        part = FilePart(self._path, paths, is_filtered=self._is_filtered)
        if self._is_inherited():
            return replace(part, left=[KeptChange(self._path, "inherited")])
        # A part without `changes` has nothing to undo. Files that Git ignores are left to `decide.ignored_files`.
        if (self._state and self._state.ignored) or self._was_just_undone():
            return part
        part = replace(
            part,
            left=self._committed_rest(),
            is_from_git=self._is_from_git(),
            is_guessed=any(map(_is_guessed, self._chosen_entries)),
            may_hold_a_save=self._may_hold_a_save(),
        )
        if self._may_be_committed and any(map(self._work.is_hidden, self._lineage.paths)):
            return replace(part, obstacles=[KeptChange(self._path, "failed", detail=_HIDDEN)])
        part = replace(part, later_renamers=self._later_renamers(), lookalikes=self._lookalikes())
        # Say the turn adds `import os`, commits the file, and then adds `os.remove(path)`. The lineage has both
        # changes, and `Uncommitted.changes` has only the second.
        changes = self._uncommitted.changes() if self._keeps_committed else self._lineage.changes
        if not changes:
            return part
        # A closing step at the current version makes `without_gaps` add any unrecorded change since the last entry.
        gapless = self._versions.without_gaps([*changes, FileStep(self._now, self._now)])[:-1]
        return self._with_versions(part, gapless)

    def _may_hold_a_save(self) -> bool:
        """Return true if the undo may take out content that the user saved while a command of these turns ran."""
        is_as_in_head = self._state is None
        if not self._now.mode or (is_as_in_head and not self._may_be_committed):
            return False
        return any(_is_guessed(entry) and not _only_discards(entry) for entry in self._chosen_entries)

    def _with_versions(self, part: FilePart, changes: Sequence[FileStep]) -> FilePart:
        """Add to ``part`` the version before ``changes``, the writes since, and the replayed lines with owners."""
        request, head = self._choice.request, self._uncommitted.head
        # `load` returns None if the content was not kept, as for a very large file or a submodule.
        first, now = self._versions.load(changes[0].before), self._versions.load(self._now)
        if first is None or now is None:
            if self._may_be_committed:
                return replace(part, obstacles=[KeptChange(self._path, "failed", detail=_NO_VERSION)])
            return replace(part, obstacles=[KeptChange(self._path, "no_copy")])
        writes = TurnWrites(self._versions, self._turns, head, self._may_be_committed)
        # Only the user may have their own corrections undone too. `request.actor` is set if an agent asks.
        amended = writes.of(first, changes, with_corrections=request.with_corrections and not request.actor)
        has_writes = any(write.writer in self._turns.writers for write in amended.writes)
        # `paths.result` is the file's name after the undo. If it is another name, a rename is still to be undone.
        if not has_writes and part.paths.result == self._path:
            # The turns' changes were already undone or discarded.
            return part
        span = TimeSpan.before(changes[0].stored.entry) if changes[0].stored else None
        lines = None if self._is_filtered else file_versions.replayed(first, amended.writes)
        timeline = Timeline(first, amended.writes)
        part = replace(
            part,
            changes=CommittedTurns(timeline) if self._may_be_committed else UncommittedTurns(timeline),
            paths=part.paths if first.mode else part.paths._replace(base=""),
            now=now,
            in_head=self._versions.load(head),
            earlier=EarlierVersion(first, span, owned=self._earlier_owners()),
            lines=lines,
            taken_along=amended.by_hooks | amended.corrections | self._brought_back(),
            corrections=self._ranges_of(amended.corrections, lines or ()),
        )
        return self._with_owners(part, timeline)

    def _with_owners(self, part: FilePart, timeline: Timeline) -> FilePart:
        """Add to ``part`` who else still has changes in the file, and who owns each line."""
        # `undone_since` has the agent's other turns that were undone after the chosen turns began, and not restored.
        strip, undone = self._turns.strip, self._turns.undone_since
        others = strip(frozenset(write.writer for write in timeline.writes))
        # There are no lines if the file is filtered, or if one of its versions is not text or was not kept.
        if part.lines is None:
            return replace(part, others=others)
        # Say an earlier turn added lines, a later turn deleted them, and the earlier turn was then undone. That undo
        # did not change this file, and left no entry here. So apply it to the replayed lines now.
        lines = file_versions.after_undo(part.lines, undone, line_owners.current(part.lines)) or part.lines
        # If the other writers are only undos and undone turns, and own no line any more, nobody else has changes here.
        if others <= {UNDO, PUT_ASIDE, *undone} and not strip(line_owners.owners(lines)):
            others = NOBODY
        part = replace(part, others=others, lines=None, mode=part.now.mode)
        if self._keeps_committed:
            # The turn added two functions, and one of them was committed. The earlier version lacks both, so it cannot
            # be restored.
            part = replace(part, earlier=None)
            uncommitted = self._uncommitted.lines(lines)
            if uncommitted is None:
                return part
            is_all = self._uncommitted.is_all(lines, uncommitted)
            part, lines = replace(part, left=self._committed_rest(is_all_uncommitted=is_all)), uncommitted
        elif others and timeline.first.mode and self._work.records_modes:
            # The turn ran `chmod +x`, and Ben has edited the file since. The mode goes back to the earlier one, unless
            # somebody else has set it too. `records_modes` is false if core.fileMode is off.
            part = replace(part, mode=_others_mode(timeline.first, timeline.writes, others))
        if self._lineage.is_replaced:
            # The file was deleted, and `mv b.py a.py` has put another file at its path. Those lines are not this
            # file's.
            return part
        part = replace(part, is_creation_undone=self._is_creation_undone(others), outdated=self._outdated(timeline))
        return self._with_lines(part, lines, timeline.writes)

    # ---- the lines ----

    def _with_lines(self, part: FilePart, replayed: Sequence[Line], writes: Sequence[Write]) -> FilePart:
        """Add the lines and their owners to ``part``.

        Layout that a formatter added to the turns' lines counts as theirs.
        """
        turns = self._turns
        remaining, has_undone_lines = _without_undone(replayed, turns.writers)
        as_written = MISSING
        for write in takewhile(lambda write: write.writer in turns.writers, writes):
            as_written = write.result or MISSING
        lines = added_layout.given_to_turns(remaining, turns.strip, as_written.content or b"")
        layout = {old.text for old, new in zip(remaining, lines, strict=True) if old != new}
        part = replace(part, lines=lines, taken_along=part.taken_along | layout)
        if sharers := added_layout.sharers(lines, turns.strip):
            part = replace(part, shared=KeptChange(self._path, "shared", turns.names_of(sharers)))
        if has_undone_lines or any(line_refactorings.replaced(lines)):
            # It is known why the turns' lines are missing: an undo took them out, or others replaced lines that the
            # turns had only reformatted. So do not report that they were written again.
            part = replace(part, lookalikes=None)
        return part

    def _brought_back(self) -> set[bytes]:
        """Return the lines that the undo of a later commit may have restored.

        The history attributes such lines to whoever ran that undo, so they would wrongly count as somebody else's.
        """
        if not self._choice.request.committed:
            return set()
        since = self._work.store.entries_from(self._work.worktree, self._path, self._lineage.entries[0].id)
        for stored in reversed(since):
            if stored.entry.kind in (EntryKind.UNDO, EntryKind.RECOVERY):
                version = self._versions.load(self._versions.change(stored).after) or MISSING
                return set(line_matching.split(version.content or b""))
        return set()

    def _outdated(self, timeline: Timeline) -> Outdated | None:
        """Return the lines from before the chosen turns, if they include changes that were undone since.

        Return None if the file has a later change that was not undone, or if committed changes must stay.
        """
        earlier = list(takewhile(lambda write: write.writer not in self._turns.writers, timeline.writes))
        later = self._turns.strip(frozenset(write.writer for write in timeline.writes[len(earlier) :]))
        # `write.undoes` has the turns that a write took out, if it is an undo. Say turn 1 adds `import os`, turn 2
        # edits the file, and turn 1 is undone. The version before turn 2 still has `import os`, which must not come
        # back.
        undone = NOBODY.union(*(write.undoes for write in timeline.writes))
        if self._keeps_committed or not undone or later - undone - {UNDO}:
            return None
        lines = file_versions.replayed(timeline.first, earlier)
        return Outdated(lines, undone) if lines else None

    def _ranges_of(self, texts: Collection[bytes], lines: Sequence[Line]) -> list[LineRange]:
        """Return the ranges in which the turns have added lines with these ``texts``."""
        ranges: list[LineRange] = []
        for number, line in enumerate((line for line in lines if not line.removed_by), 1):
            if line.text not in texts or not line.added_by & self._turns.writers:
                continue
            if ranges and ranges[-1].last == number - 1:
                ranges[-1] = ranges[-1]._replace(last=number)
            else:
                ranges.append(LineRange(self._path, number, number))
        return ranges

    def _earlier_owners(self) -> Owned | None:
        """Return the owners from before the turns, if this is a filtered file in which several writers had changes.

        A filtered file has no line owners from which those writers could be worked out after the undo.
        """
        # An entry's `owners` are the writers who had uncommitted changes in the file before it.
        owners = self._chosen_entries[0].owners
        if self._is_filtered and not self._may_be_committed and len(names_of(owners)) > 1:
            return Owned(None, owners)
        return None

    # ---- the file as a whole ----

    def _present_version(self) -> VersionRef:
        if self._lineage.is_replaced:
            # The file was deleted, and what is at its path now is another file. So this one counts as missing.
            return VersionRef(self._path)
        if self._is_filtered and self._state is None:
            # Git's version lacks what the filter strips. Prefer the history's last copy, if the file still matches it.
            last = self._lineage.changes[-1].after
            copy = self._versions.load(last)
            if copy and copy.content == hidden_content.read(self._work.tree, self._path):
                return last
        return present_version(self._work, self._path)

    def _path_without_turns(self) -> str:
        """Return the name that the file gets when the turns are undone.

        If the turns renamed a.py to b.py, that is a.py. If Ben has since renamed b.py to c.py, it is c.py.
        """
        path = self._path
        # `lasting_renames` is oldest first. It omits a rename that was reversed, and those that stay committed.
        for rename in reversed(self._lineage.lasting_renames):
            if not self._turns.includes(rename.stored):
                break
            path = rename.old
        return path

    def _is_from_git(self) -> bool:
        """Return true if any version of the file may be read from Git, and not from the history.

        The history keeps no copy of a version that equals HEAD's.
        """
        if self._may_be_committed:
            return True
        return any(change.before.in_git or change.after.in_git for change in self._lineage.changes)

    def _is_creation_undone(self, others: Writers) -> bool:
        """Return true if the file is new, and earlier undos have taken out the lines with which it was created."""
        if self._uncommitted.head.mode or UNDO not in others:
            return False
        for stored in self._work.store.entries_of(self._work.worktree, self._path):
            # Entries come newest first. Stop at the one that created the file. Before it, the file either was as in
            # HEAD, which has no such file (`is_from_head`), or was recorded as missing.
            if stored.entry.is_from_head or (stored.entry.before and not stored.entry.before.mode):
                return stored.entry.after.size > 0
        return False

    # ---- why changes stay ----

    def _is_inherited(self) -> bool:
        """Return true if the file has changes that the agent took over from an ended session, and may not undo here."""
        # Say an earlier session named claude-1 made these turns (`turns.is_inherited`), and today's claude-1 has taken
        # its changes over (`owner.inherited`). `takes_inherited` is true if the user runs the undo, or if the agent
        # names the paths.
        if self._choice.takes_inherited or not self._turns.is_inherited or self._state is None:
            return False
        return any(owner.inherited for owner in self._state.ownership.owners)

    def _was_just_undone(self) -> bool:
        """Return true if the same committed turns were already undone, and the file has not changed since.

        Say the turn added `retry()` next to an older `retry()`. A second undo could take out the older line too.
        """
        last = self._lineage.changes[-1]
        if not (self._may_be_committed and last.stored and self._turns.undone_by(last.stored) >= self._turns.writers):
            return False
        # `entry.owners` are those who had uncommitted changes in the file before that undo.
        took_uncommitted_lines = any(owner.may_be(self._turns.agent) for owner in last.stored.entry.owners)
        return not took_uncommitted_lines and self._versions.is_same(last.after, self._now)

    def _committed_rest(self, *, is_all_uncommitted: bool = False) -> list[KeptChange]:
        """Report the turns' changes that stay because they are committed."""
        return [] if self._may_be_committed else self._uncommitted.left(is_all=is_all_uncommitted)

    def _lookalikes(self) -> KeptChange | None:
        """Return a "written_again" report if the file has lines that look like the turns' lines.

        Say the turn added `import os`, the user deleted that line, and Ben wrote it again. The report is used only in
        such a case, where the replay finds no line of the turns.
        """
        if self._may_be_committed or self._state is None:
            return None
        if self._keeps_committed and any(stored.entry.kind is EntryKind.UNDO for stored in self._lineage.entries):
            # The lines are committed, and the undo of a later commit has brought them back.
            return None
        # If the turns replaced `limit = 30` with `limit = 25`, `shows_in` is true if the file has gained the second
        # line, or has lost the first.
        if self._uncommitted.shows_in(self._now, since=self._lineage.changes[0].before):
            return KeptChange(self._path, "written_again")
        return None

    def _later_renamers(self) -> Writers:
        """Return who renamed the file again after the chosen turns had renamed it."""
        turns, renamers = self._turns, NOBODY
        for rename in dropwhile(lambda rename: not turns.includes(rename.stored), self._lineage.lasting_renames):
            renamers |= {turns.writer_of(rename.stored) if rename.stored else LATER}
        return turns.strip(renamers)


def _without_undone(lines: Sequence[Line], turns: Writers) -> tuple[list[Line], bool]:
    """Keep a replaced line from coming back, if an earlier undo has already removed its replacement.

    Turn 1 added `limit = 30`, and turn 2 made it `limit = 25`. The undo of turn 1 then took that line out. The undo of
    turn 2 must not bring `limit = 30` back, so that line is marked as removed by `UNDO`:

    >>> from synapse_git.history.lines.writers import Writer
    >>> turn, undo = frozenset({Writer(("turn 2",))}), frozenset({UNDO})
    >>> lines = [Line(b"limit = 30", removed_by=turn), Line(b"limit = 25", added_by=turn, removed_by=undo)]
    >>> lines, has_undone = _without_undone(lines, turn)
    >>> lines[0].removed_by == undo, has_undone
    (True, True)

    Return the lines, and whether there is any such block.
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
    """Return the file mode that one of ``others`` set last, or else the mode of ``first``."""
    mode = previous = first.mode
    for write in writes:
        if write.result and write.result.mode:
            if write.result.mode != previous and write.writer in others:
                mode = write.result.mode
            previous = write.result.mode
    return mode


def _is_guessed(entry: Entry) -> bool:
    """Return true if the change is attributed to the agent only because of its timing."""
    # `is_probable`: the file changed during a command that did not name it, or during a background job, and the change
    # still counts as the agent's.
    return entry.author.is_probable and entry.kind is not EntryKind.RECOVERY


def _only_discards(entry: Entry) -> bool:
    """Return true if the change only deleted the file or reset it to HEAD's version."""
    # As after `git restore a.py`, the file equals HEAD's version after the entry (`clean`), and did not before it
    # (`is_from_head`). If HEAD's version changed too (`rebased`), the file may equal HEAD because new content was
    # committed.
    is_reset = entry.clean and not entry.is_from_head and not entry.rebased
    return is_reset or not entry.after.mode
