"""What is known about one file of an undo. It has the same form for turns, committed or not, and for a writer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from typing import NamedTuple

from synapse_git.changes.separability.cuts import Paths
from synapse_git.changes.turns.file_versions import MISSING, Write
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep
from synapse_git.changes.undo.request import KeptChange, LineRange
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned


class EarlierVersion(NamedTuple):
    """The version before the chosen changes. ``span``: when the file had it. The other fields are as in `UndoStep`."""

    target: Blob | None
    span: TimeSpan | None = None
    raw: bool = True
    owned: Owned | None = None


class Outdated(NamedTuple):
    """The ``lines`` before the chosen changes, among which those of ``undone`` have been undone since."""

    lines: Sequence[Line]
    undone: Writers


class Timeline(NamedTuple):
    """``writes`` lead from ``first``, the version before the chosen turns, to the present one."""

    first: Blob
    writes: Sequence[Write]


@dataclass(frozen=True)
class FilePart:
    """The facts about the chosen changes in one file. `decide.decision` says what follows from them."""

    # The file's present name, also if it is deleted.
    path: str
    # Its name before all changes in `lines` (`base`), without the chosen changes (`result`), and now (`whole`).
    paths: Paths
    _: KW_ONLY
    # False if no chosen change is in the file any more, or its versions cannot be read.
    has_changes: bool = False
    # Whose changes stand besides the chosen ones, and are not in `earlier`.
    others: Writers = NOBODY
    # Who has renamed the file after the chosen changes did.
    later_renamers: Writers = NOBODY

    now: Blob = MISSING
    in_head: Blob | None = None
    # None if the file never had a version that lacks just the chosen changes and the later ones.
    earlier: EarlierVersion | None = None
    # Set if no later change stands, but older ones were undone since, which `earlier` still has.
    outdated: Outdated | None = None
    # None in the undo of a writer.
    timeline: Timeline | None = None

    # Who added and removed each line. None if the file cannot be divided.
    lines: Sequence[Line] | None = None
    # Set if `lines` are the recorded owners, in Git's form. Otherwise they are replayed, in the worktree's form.
    recorded: Owned | None = None
    # Who owns a line together with the chosen turns.
    shared: KeptChange | None = None
    # The file's mode without the chosen changes.
    mode: int = 0
    # It is a new file, and undos have taken the lines with which it was created.
    is_creation_undone: bool = False
    is_filtered: bool = False

    # What makes these facts incomplete or unreliable, such as a missing copy. It stops the undo.
    obstacles: Sequence[KeptChange] = ()
    # Set if the file has lines like the chosen ones. If none of them goes, they were written again.
    lookalikes: KeptChange | None = None
    # What stays in any case.
    left: Sequence[KeptChange] = ()
    # Steps that only take the writer's name off changes which stay.
    relabels: Sequence[UndoStep] = ()

    # Others' lines that go along with the chosen ones, and where the person's corrections are among them.
    taken_along: frozenset[bytes] = frozenset()
    corrections: Sequence[LineRange] = ()
    # HEAD may have some of the chosen changes.
    may_be_committed: bool = False
    # A version comes from Git, and so lacks what a clean filter strips.
    is_from_git: bool = False
    # Some of the changes are only probably the writer's.
    is_guessed: bool = False
    # Those changes have left content that the person may have saved. A reset or a deletion leaves none.
    may_hold_a_save: bool = False

    @property
    def is_created(self) -> bool:
        """Have the chosen turns created the file?"""
        return self.timeline is not None and not self.timeline.first.mode
