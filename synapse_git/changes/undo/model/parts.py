"""Hold what is known about one file of an undo, as a `FilePart`.

The `follow` stage fills in a `FilePart` for each file, and `decide.decision` reads it. Say Ana has added `import os` to
a.py, and is being undone. If nobody has written the file since, it goes back to the version in ``earlier``. If Ben has,
he is in ``others``, and ``lines`` tells her line from his.

The "chosen" changes are those to undo. A "writer" is an agent or the user, and a "turn" is an agent's work on one
prompt. The chosen changes are in one of three situations: `WritersChanges`, `UncommittedTurns` or `CommittedTurns`. A
`KeptChange` tells the user about a change that is not undone.
"""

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
        raw: ``target`` is in the form that the worktree has, such as with CRLF, not in the form that Git stores.
        owned: who owns the changes in this version, if that is known.
    """

    target: Blob | None
    span: TimeSpan | None = None
    raw: bool = True
    owned: Owned | None = None


class Outdated(NamedTuple):
    """The version of a file before the chosen changes, when it has changes that were undone since.

    Say Ana adds `import os`, Ben edits the file, and Ana is undone. The version before Ben's edit still has her line.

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

    @property
    def creates_file(self) -> bool:
        """True if the file did not exist before the turns."""
        return not self.first.exists


class WritersChanges(NamedTuple):
    """All uncommitted changes of one agent or of the user, as in ``undo claude-1``.

    The history has ``recorded`` who owns each line, so nothing is replayed. The lines are as Git stores them.
    """

    recorded: Owned


class UncommittedTurns(NamedTuple):
    """What some turns have changed and nobody has committed, as in ``undo --last``.

    The file's writes are replayed to learn which turn wrote which line. The lines are as they are in the worktree.
    """

    timeline: Timeline


class CommittedTurns(NamedTuple):
    """The changes of some turns, of which HEAD may have a part or all, as in ``undo 3 --committed``.

    The writes are replayed as for `UncommittedTurns`. But HEAD may be built on these changes, so it is no safe version
    to go back to.
    """

    timeline: Timeline


@dataclass(frozen=True)
class FilePart:
    """The facts about the chosen changes in one file. `decide.decision` decides from them what the file becomes."""

    # The file's current name, or its last name if it is deleted.
    path: str
    # The file's name before all changes in `lines` (`base`), after the undo (`result`), and now (`whole`).
    paths: Paths
    _: KW_ONLY
    # None if no chosen change is in the file any more, or its versions cannot be read.
    changes: WritersChanges | UncommittedTurns | CommittedTurns | None = None
    # The writers of other changes that the file still has, and that `earlier` lacks.
    others: Writers = NOBODY
    # The writers who renamed the file again after the chosen changes had renamed it.
    later_renamers: Writers = NOBODY

    # The file now, and in HEAD. `in_head` is filled in only for an undo of turns.
    now: Blob = MISSING
    in_head: Blob | None = None
    # The version before the chosen changes. None if no version lacks just those and the later ones, as when half of
    # the chosen changes are committed.
    earlier: EarlierVersion | None = None
    # Set if the file has no later change, but `earlier` has older changes that were undone since.
    outdated: Outdated | None = None

    # The lines, with who added and removed each. None if the file cannot be undone line by line.
    lines: Sequence[Line] | None = None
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

    # The texts of others' lines that are undone along with the chosen changes, such as a formatter's blank lines.
    taken_along: frozenset[bytes] = frozenset()
    # The positions of the user's corrections among those lines.
    corrections: Sequence[LineRange] = ()
    # True if a version is read from Git, and so lacks what a clean filter strips.
    is_from_git: bool = False
    # True if a change is only probably the writer's, as when the file changed while the agent ran `make`.
    is_guessed: bool = False
    # True if those uncertain changes have left content that the user may have saved. A reset or a deletion leaves none.
    may_hold_a_save: bool = False
