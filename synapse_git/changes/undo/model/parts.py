"""Hold what is known about one file of an undo, as a `FilePart`.

The "chosen" changes are those to undo. They are all uncommitted changes of one writer (an agent or the user), or the
changes of some turns, committed or not. A turn is an agent's work on one prompt. `FilePart` has the same form in all of
these cases.
"""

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
    """The version of a file before the chosen changes.

    Attributes:
        target: the content and mode. None stands for HEAD's version.
        span: when the file had this version.
        raw: ``target`` is in the form that the worktree has, not in the form that Git stores.
        owned: who owns the changes in this version, if that is known.
    """

    target: Blob | None
    span: TimeSpan | None = None
    raw: bool = True
    owned: Owned | None = None


class Outdated(NamedTuple):
    """The version of a file before the chosen changes, when it has changes that were undone since.

    Attributes:
        lines: the lines of that version, with their owners.
        undone: the writers whose changes were undone since.
    """

    lines: Sequence[Line]
    undone: Writers


class Timeline(NamedTuple):
    """The version of a file before the chosen turns (``first``), and the ``writes`` from there to the current one."""

    first: Blob
    writes: Sequence[Write]


@dataclass(frozen=True)
class FilePart:
    """The facts about the chosen changes in one file. `decide.decision` decides from them what the file becomes."""

    # The file's current name, or its last name if it is deleted.
    path: str
    # The file's name before all changes in `lines` (`base`), after the undo (`result`), and now (`whole`).
    paths: Paths
    _: KW_ONLY
    # False if no chosen change is in the file any more, or its versions cannot be read.
    has_changes: bool = False
    # The writers of other changes that the file still has, and that `earlier` lacks.
    others: Writers = NOBODY
    # The writers who renamed the file again after the chosen changes had renamed it.
    later_renamers: Writers = NOBODY

    now: Blob = MISSING
    in_head: Blob | None = None
    # None if the file never had a version that lacks just the chosen changes and the later ones.
    earlier: EarlierVersion | None = None
    # Set if the file has no later change, but `earlier` has older changes that were undone since.
    outdated: Outdated | None = None
    # The file's writes since the chosen turns began. None if all changes of a writer are undone.
    timeline: Timeline | None = None

    # The lines, with who added and removed each. None if the file cannot be undone line by line.
    lines: Sequence[Line] | None = None
    # Set if `lines` come from the owners that the history has recorded, and have the text as Git stores it. Otherwise
    # they come from replaying the file's changes, and have the text as it is in the worktree.
    recorded: Owned | None = None
    # Reports the other writers who own a line together with the chosen turns.
    shared: KeptChange | None = None
    # The file's mode without the chosen changes.
    mode: int = 0
    # True if the file is new, and earlier undos have taken out the lines with which it was created.
    is_creation_undone: bool = False
    # True if Git converts the file with a filter, so that it cannot be undone line by line.
    is_filtered: bool = False

    # Problems that make these facts incomplete or unreliable, such as a missing copy. They stop the undo.
    obstacles: Sequence[KeptChange] = ()
    # Set if the file has lines that look like the chosen ones. If the undo finds no line to take out, this reports that
    # somebody has written the lines again.
    lookalikes: KeptChange | None = None
    # Reports the changes that stay in any case.
    left: Sequence[KeptChange] = ()
    # Steps that keep a file's content, and only remove the writer from the owners of changes that stay.
    relabels: Sequence[UndoStep] = ()

    # The texts of others' lines that are undone along with the chosen changes.
    taken_along: frozenset[bytes] = frozenset()
    # The positions of the user's corrections among those lines.
    corrections: Sequence[LineRange] = ()
    # HEAD may have some of the chosen changes.
    may_be_committed: bool = False
    # True if a version is read from Git, and so lacks what a clean filter strips.
    is_from_git: bool = False
    # Some of the changes are only probably the writer's.
    is_guessed: bool = False
    # True if those uncertain changes have left content that the user may have saved. A reset or a deletion leaves none.
    may_hold_a_save: bool = False

    @property
    def is_created(self) -> bool:
        """True if the chosen turns created the file."""
        return self.timeline is not None and not self.timeline.first.mode
