"""Hold the history of one file across its renames, as a `Lineage`.

Say an agent edits a.py, and somebody then runs `mv a.py b.py` and edits b.py. The file's lineage has three changes: the
first edit, the rename and the second edit. Its `paths` are a.py and b.py. `follow.lineages` builds these values.

A `FileStep` is one change, with the file's versions ``before`` and ``after`` it. Its ``stored`` is the entry that the
edit history has for the change, or None if the history did not record the change.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.turns.file_versions import FileStep
from synapse_git.history.storage.records import REDO_CALL, UNDO_CALL
from synapse_git.history.storage.store import Stored


class Rename(NamedTuple):
    """One rename of a file.

    Attributes:
        stored: the history entry for the new name, or None if the rename was not recorded.
        stays_in_head: the rename is committed, and the undo leaves committed changes alone.
    """

    old: str
    new: str
    stored: Stored | None
    stays_in_head: bool = False

    @property
    def call_id(self) -> str:
        """The id of the tool call that made the rename, or ''. An undo has "undo-ID", and its redo has "redo-ID"."""
        return self.stored.entry.call if self.stored else ""


class Lineage(NamedTuple):
    """The history of one file, across its renames.

    Attributes:
        changes: oldest first. A rename is one change, from the version at the old path to the version at the new path.
        is_replaced: the file was deleted, and another file has had its last path since, as after `rm a.py` and
            `mv b.py a.py`.
    """

    changes: Sequence[FileStep]
    renames: Sequence[Rename] = ()
    is_replaced: bool = False

    @property
    def entries(self) -> list[Stored]:
        return [change.stored for change in self.changes if change.stored]

    @property
    def paths(self) -> list[str]:
        """The names that the file has had, oldest first."""
        return [self.changes[0].before.path, *(rename.new for rename in self.renames)]

    @property
    def path_in_head(self) -> str:
        """The file's name after the last committed rename that the undo leaves alone, or else its first name."""
        committed = [rename.new for rename in self.renames if rename.stays_in_head]
        return committed[-1] if committed else self.paths[0]

    @property
    def lasting_renames(self) -> list[Rename]:
        """The renames that lead from `path_in_head` to the last name. A rename and its reversal cancel out.

        >>> renames = [Rename("a.py", "b.py", None), Rename("b.py", "c.py", None), Rename("c.py", "b.py", None)]
        >>> [(rename.old, rename.new) for rename in Lineage([], renames).lasting_renames]
        [('a.py', 'b.py')]
        """
        lasting: list[Rename] = []
        # The renames that were cancelled, by the id of the call that reversed each.
        cancelled: dict[str, Rename] = {}
        for rename in self.renames:
            reverses_previous = bool(lasting) and rename.new == lasting[-1].old
            if rename.stays_in_head:
                # This rename leads to the name in HEAD, so the list starts after it.
                lasting.clear()
            elif reverses_previous:
                cancelled[rename.call_id] = lasting.pop()
            else:
                lasting.append(_original_if_redone(rename, cancelled))
        return lasting


def _original_if_redone(rename: Rename, cancelled: Mapping[str, Rename]) -> Rename:
    """Return the rename that ``rename`` repeats, if it was made by a redo. Otherwise return ``rename`` itself.

    Say an agent ran `mv a.py b.py`, and the user undid and then redid that. The rename must still count as the agent's.
    """
    if not rename.call_id.startswith(REDO_CALL):
        return rename
    undo_call_id = UNDO_CALL + rename.call_id.removeprefix(REDO_CALL)
    return cancelled.get(undo_call_id, rename)
