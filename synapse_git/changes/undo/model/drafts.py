"""The decisions for all files of an undo, before they are checked."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.undo.model.parts import FilePart
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep
from synapse_git.changes.undo.request import KeptChange, Offer, Updated


@dataclass(frozen=True)
class Draft:
    """All mappings are by path. ``obstacles``: they stop the whole undo. ``left``: these do not.

    ``earlier``: the files that go back to a version which they have really had, and when that was.
    ``ignored``: see `UndoResult`. ``chosen``: the changes that were asked for singly.
    ``is_narrowed``: other changes of the writer may stay.
    """

    parts: Sequence[FilePart]
    steps: Mapping[str, UndoStep]
    cuts: Mapping[str, Cut]
    earlier: Mapping[str, TimeSpan]
    obstacles: Sequence[KeptChange]
    left: Sequence[KeptChange]
    ignored: Sequence[Updated] = ()
    chosen: Sequence[Offer] = ()
    is_narrowed: bool = False

    def without(self, paths: Iterable[str]) -> Draft:
        """A draft that leaves these files as they are, and every file that would exchange a name with one."""
        linked = defaultdict[str, list[str]](list)
        for step in self.steps.values():
            if step.moves_to:
                linked[step.path].append(step.moves_to)
                linked[step.moves_to].append(step.path)
        steps, cuts, earlier = dict(self.steps), dict(self.cuts), dict(self.earlier)
        waiting = list(paths)
        while waiting:
            path = waiting.pop()
            if steps.pop(path, None):
                cuts.pop(path, None)
                earlier.pop(path, None)
                waiting += linked[path]
        return replace(self, steps=steps, cuts=cuts, earlier=earlier)
