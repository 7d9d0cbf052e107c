"""What is known about one file of an undo. It has the same form for turns, committed or not, and for a writer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from synapse_git.changes.dividing.cuts import Paths
from synapse_git.changes.turns.file_versions import MISSING
from synapse_git.changes.undo.model.steps import Span, Step
from synapse_git.changes.undo.request import Left, LineRange
from synapse_git.changes.work.checkout_work import Blob
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers
from synapse_git.history.storage.file_owners import Owned


class Earlier(NamedTuple):
    """The version before the chosen changes. ``span``: when the file had it. The other fields are as in `Step`."""

    target: Blob | None
    span: Span | None = None
    raw: bool = True
    owned: Owned | None = None


class Outdated(NamedTuple):
    """The ``lines`` before the chosen changes, among which those of ``undone`` have been undone since."""

    lines: Sequence[Line]
    undone: Writers


@dataclass(frozen=True)
class FilePart:
    """The part that the chosen changes have in a file. Without ``earlier``, ``lines`` or ``conflicts``, it is empty."""

    # The file's present name, also if it is deleted.
    path: str
    # Its name before all changes in `lines`, without the chosen changes, and now.
    paths: Paths
    now: Blob = MISSING
    # HEAD's version, unless that may be built on the chosen changes. A result that equals it can stand alone.
    in_head: Blob | None = None

    # Set only if no later change of the file still stands.
    earlier: Earlier | None = None
    # The same, but older changes were undone since, so no recorded version is the way back.
    outdated: Outdated | None = None
    # Who added and removed each line. None if the file cannot be divided.
    lines: Sequence[Line] | None = None
    # Set if `lines` are the recorded owners, in Git's form. Otherwise they are replayed, in the worktree's form.
    recorded: Owned | None = None
    # The file's mode without the chosen changes.
    mode: int = 0
    goes_if_empty: bool = False

    # Why the changes cannot be taken out from among the later ones.
    conflicts: Sequence[Left] = ()
    # Refuses the undo if the file would stay as it is.
    if_unchanged: Left | None = None
    # What stays in any case.
    left: Sequence[Left] = ()
    # Steps that only take the writer's name off changes which stay.
    relabels: Sequence[Step] = ()

    # Others' lines that go along with the chosen ones, and where the person's corrections are among them.
    taken_along: frozenset[bytes] = frozenset()
    corrections: Sequence[LineRange] = ()
    # HEAD may have some of the chosen changes.
    is_committed: bool = False
    # A version comes from Git, and so lacks what a clean filter strips.
    is_from_git: bool = False
    # Some of the changes are only probably the writer's.
    is_guessed: bool = False
