"""Collect the facts that are needed to undo some turns in one file. Start at `TurnFile.part`.

A "turn" is an agent's work on one prompt. Say turn 3 has added `import os` to a.py, and Ben has edited the file since.
To undo turn 3, `decide.decision` needs the version before the turn, who else has changed the file, and which lines are
the turn's. This module gathers those facts in a `FilePart`. `part` fills in the file's names, `_with_versions` its
contents, and `_with_owners` its lines. Each returns early if there is nothing more to learn.

The edit history knows which agent wrote a line, but not in which turn. So the file is "replayed": its recorded changes
are applied again, with each turn as a separate writer. ``turns.strip`` takes the turns being undone out of a set of
writers, and leaves the others.

A change is a `FileStep`, with the file's versions ``before`` and ``after`` it. Its ``stored`` is its history entry, or
None if it has none. A `KeptChange` tells the user about a change that stays. As an "obstacle", it stops the whole undo.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import dropwhile

from synapse_git.changes.separability.cuts import Paths
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import MISSING, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted import hidden_content
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import LATER, PUT_ASIDE, UNDO, ChosenTurns
from synapse_git.changes.undo.follow import replayed_lines
from synapse_git.changes.undo.follow.turn_writes import TurnWrites
from synapse_git.changes.undo.follow.uncommitted import Uncommitted
from synapse_git.changes.undo.model.lineage import Lineage
from synapse_git.changes.undo.model.parts import CommittedTurns, EarlierVersion, FilePart, Timeline, UncommittedTurns
from synapse_git.changes.undo.model.steps import TimeSpan, present_version
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Entry, EntryKind

_HIDDEN = "it is marked skip-worktree or assume-unchanged. Remove the mark, or widen the sparse checkout"
_NO_VERSION = "it is a submodule, or the history lacks one of its versions. Use git revert"


class TurnFile:
    """One file that the turns being undone have changed.

    Say a turn adds `import os`, and then `os.remove(path)`. Commits make three cases:

    - Nothing was committed. Both lines are undone.
    - `import os` was committed, and the user runs a plain `undo`. Only the second line is undone (`_keeps_committed`).
    - `import os` was committed, and the user runs `undo --committed`. Both lines are undone (``may_be_committed``).

    Args:
        lineage: the file's changes and renames.
        may_be_committed: HEAD may have some of the turns' changes, and those are to be undone too.
        is_filtered: Git converts the file with a clean filter, so it cannot be undone line by line.
    """

    def __init__(
        self,
        work: CheckoutChanges,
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
        # `head_has_moved` is true if a commit or a pull has changed HEAD's version since the turns' first write.
        self._keeps_committed = self._uncommitted.head_has_moved and not may_be_committed

    @property
    def versions(self) -> list[VersionRef]:
        """The versions that `part` will load, so that the caller can load them in advance."""
        versions = [self._now, self._uncommitted.head, self._uncommitted.head_then]
        for change in self._lineage.changes:
            versions += [change.before, change.after]
        return versions

    def part(self) -> FilePart:
        """Return the facts about the turns in this file. Raises: CheckoutError.

        If there is nothing to undo, the part has no ``changes``.
        """
        # The file's name before the changes (`base`), after the undo (`result`), and now. '' means no file.
        paths = Paths(self._lineage.path_in_head, self._path_without_turns(), self._path if self._now.exists else "")
        part = FilePart(self._path, paths, is_filtered=self._is_filtered)
        if self._is_inherited():
            return replace(part, left=[KeptChange(self._path, "inherited")])
        # Files that Git ignores are left to `decide.ignored_files`.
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
        changes = self._uncommitted.changes() if self._keeps_committed else self._lineage.changes
        if not changes:
            return part
        # The history may have missed a change, such as a pull. Add a step for each gap between two entries. The empty
        # step at the end does the same for a gap between the last entry and the current version.
        gapless = self._versions.without_gaps([*changes, FileStep(self._now, self._now)])[:-1]
        return self._with_versions(part, gapless)

    def _with_versions(self, part: FilePart, changes: Sequence[FileStep]) -> FilePart:
        """Add to ``part`` the version before ``changes``, the writes since, and the replayed lines with owners."""
        request, head = self._choice.request, self._uncommitted.head
        # `load` returns None if the content was not kept, as for a very large file or a submodule.
        first, now = self._versions.load(changes[0].before), self._versions.load(self._now)
        if first is None or now is None:
            if self._may_be_committed:
                return replace(part, obstacles=[KeptChange(self._path, "failed", detail=_NO_VERSION)])
            return replace(part, obstacles=[KeptChange(self._path, "no_copy")])
        turn_writes = TurnWrites(self._versions, self._turns, head, self._may_be_committed)
        # Give each change its writer. If the user has corrected the turn's `limit = 30` to `limit = 25`, the user may
        # ask to count that correction as the turn's. An agent (`request.actor`) may not.
        amended = turn_writes.of(first, changes, with_corrections=request.with_corrections and not request.actor)
        has_writes = any(write.writer in self._turns.writers for write in amended.writes)
        if not has_writes and part.paths.result == self._path:
            # The turns' changes were already undone or discarded, and no rename is left to undo either.
            return part
        span = TimeSpan.before(changes[0].stored.entry) if changes[0].stored else None
        lines = None if self._is_filtered else file_versions.replayed(first, amended.writes)
        timeline = Timeline(first, amended.writes)
        part = replace(
            part,
            changes=CommittedTurns(timeline) if self._may_be_committed else UncommittedTurns(timeline),
            paths=part.paths if first.exists else part.paths._replace(base=""),
            now=now,
            in_head=self._versions.load(head),
            earlier=EarlierVersion(first, span, owned=self._earlier_owners()),
            lines=lines,
            # These lines count as the turns', although a commit hook, the user or an undo wrote them.
            taken_along=amended.by_hooks | amended.corrections | self._brought_back(),
            corrections=replayed_lines.ranges_of(self._path, amended.corrections, lines or (), self._turns.writers),
        )
        return self._with_owners(part, timeline)

    def _with_owners(self, part: FilePart, timeline: Timeline) -> FilePart:
        """Add to ``part`` who else still has changes in the file (``others``), and who added or removed each line."""
        strip, other_undone_turns = self._turns.strip, self._turns.undone_since
        others = strip(frozenset(write.writer for write in timeline.writes))
        # There are no lines if the file is filtered, or if one of its versions is not text or was not kept.
        if part.lines is None:
            return replace(part, others=others)
        # Turn 1 added `debug()`, turn 2 deleted it, and turn 1 was undone. That undo changed nothing in this file, and
        # left no entry here. Apply it to the replayed lines now, or the undo of turn 2 would bring `debug()` back.
        lines = file_versions.after_undo(part.lines, other_undone_turns, line_owners.current(part.lines)) or part.lines
        # Some writers may have left nothing: an undo (`UNDO`), an undo with its redo (`PUT_ASIDE`), or an undone turn.
        if others <= {UNDO, PUT_ASIDE, *other_undone_turns} and not strip(line_owners.owners(lines)):
            others = NOBODY
        # The part gets its lines back at the end. An early return leaves a file that cannot be undone line by line.
        part = replace(part, others=others, lines=None, mode=part.now.mode)
        if self._keeps_committed:
            # The turn added two functions, and one of them was committed. The earlier version lacks both, so it cannot
            # be restored. Only the uncommitted function may count as the turn's.
            part = replace(part, earlier=None)
            uncommitted = self._uncommitted.lines(lines)
            if uncommitted is None:
                return part
            is_all = self._uncommitted.is_all(lines, uncommitted)
            part, lines = replace(part, left=self._committed_rest(is_all_uncommitted=is_all)), uncommitted
        elif others and timeline.first.exists and self._work.records_modes:
            # The turn ran `chmod +x`, and Ben has edited the file since. The mode goes back to the earlier one, unless
            # somebody else has set it too. `records_modes` is false if core.fileMode is off.
            part = replace(part, mode=_others_mode(timeline, others))
        if self._lineage.is_replaced:
            # The file was deleted, and `mv b.py a.py` has put another file at its path. Those lines are not this
            # file's.
            return part
        outdated = None if self._keeps_committed else replayed_lines.outdated_version(timeline, self._turns)
        part = replace(part, is_creation_undone=self._is_creation_undone(others), outdated=outdated)
        return replayed_lines.fill_in(part, self._turns, lines, timeline.writes)

    # ---- single facts about the file ----

    def _brought_back(self) -> set[bytes]:
        """Return the lines that the file had after the last undo or recovery, if committed changes are undone.

        Say turn 1 writes `limit = 30`, turn 2 makes it `limit = 25`, and both are committed. The undo of turn 2 brings
        `limit = 30` back. The history credits that line to whoever ran the undo, but it must go with turn 1.
        """
        if not self._choice.request.committed:
            return set()
        since = self._work.store.entries_from(self._work.worktree, self._path, self._lineage.entries[0].id)
        for stored in reversed(since):
            if stored.entry.kind in (EntryKind.UNDO, EntryKind.RECOVERY):
                version = self._versions.load(self._versions.change(stored).after) or MISSING
                return set(line_matching.split(version.content or b""))
        return set()

    def _earlier_owners(self) -> Owned | None:
        """Return who had uncommitted changes in a filtered file before the turns, if several writers had.

        Say Ana and Ben had both edited a notebook. A filtered file has no owners by line, so after the undo the history
        could not work out again that the restored changes are theirs.
        """
        owners = self._chosen_entries[0].owners
        if self._is_filtered and not self._may_be_committed and len(names_of(owners)) > 1:
            return Owned(None, owners)
        return None

    def _present_version(self) -> VersionRef:
        if self._lineage.is_replaced:
            # The file was deleted, and what is at its path now is another file. So this one counts as missing.
            return VersionRef(self._path)
        if self._is_filtered and self._state is None:
            # Git sees no change, but its version lacks what the filter strips, such as a notebook's outputs. Prefer the
            # history's last copy, if the file on disk still matches it.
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
        """Return true if a version may be read from Git. The history keeps no copy of a version that equals HEAD's."""
        changes = self._lineage.changes
        return self._may_be_committed or any(change.before.in_git or change.after.in_git for change in changes)

    def _may_hold_a_save(self) -> bool:
        """Return true if the undo may take out content that the user saved while a command of these turns ran.

        Say a.py changes while the turn runs `make`. That counts as the turn's change, but may be the user's save.
        """
        is_as_in_head = self._state is None
        if not self._now.exists or (is_as_in_head and not self._may_be_committed):
            return False
        return any(_is_guessed(entry) and not _only_discards(entry) for entry in self._chosen_entries)

    def _is_creation_undone(self, others: Writers) -> bool:
        """Return true if the file is new, and earlier undos have taken out the lines with which it was created.

        Say Ana creates a.py, another agent's turn adds a function, and Ana is undone. The undo of that turn should then
        delete a.py rather than leave it empty. A file that was created empty, such as `__init__.py`, stays.
        """
        if self._uncommitted.head.exists or UNDO not in others:
            return False
        for stored in self._work.store.entries_of(self._work.worktree, self._path):
            # Entries come newest first. Stop at the one that created the file. Before it, the file either was as in
            # HEAD, which has no such file (`is_from_head`), or was recorded as missing.
            if stored.entry.is_from_head or (stored.entry.before and not stored.entry.before.exists):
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
        # If the agent had uncommitted changes before that undo (`entry.owners`), the undo may have taken only those.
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
        """Return who renamed the file again after the turns had renamed it.

        `LATER` stands for the unknown writer of a rename that has no history entry, as from a pull.
        """
        turns, renamers = self._turns, NOBODY
        for rename in dropwhile(lambda rename: not turns.includes(rename.stored), self._lineage.lasting_renames):
            renamers |= {turns.writer_of(rename.stored) if rename.stored else LATER}
        return turns.strip(renamers)


def _others_mode(timeline: Timeline, others: Writers) -> int:
    """Return the file mode that one of ``others`` set last, or else the mode before the turns."""
    mode = previous = timeline.first.mode
    for write in timeline.writes:
        if write.result and write.result.exists:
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
    return is_reset or not entry.after.exists
