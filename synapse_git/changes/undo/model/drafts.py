"""Hold the decisions for all files of an undo, before they are checked.

The `decide` stage builds a `Draft`, and the `check` stage turns it into the plan that is written. To undo an agent's
`mv a.py b.py`, the draft has a step that deletes b.py and a step that writes a.py.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.undo.model.parts import FilePart
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep
from synapse_git.changes.undo.request import KeptChange, Offer, Updated


@dataclass(frozen=True)
class Draft:
    """An undo that is worked out but not yet checked. All mappings are keyed by path.

    Attributes:
        parts: the facts about each file.
        steps: what to write to each path.
        cuts: for each text file, which lines the result keeps. Used to check for dependencies.
        earlier: the files that go back to a version which they once had, and when they had it.
        obstacles: the reasons to refuse the whole undo.
        left: the changes that stay, without stopping the undo.
        ignored: the Git-ignored files that were changed, and that stay as they are.
        chosen: the changes that were asked for one by one.
        is_narrowed: only some changes were chosen, so others by the same writer may stay.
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
        """Return a draft that leaves these files unchanged, along with every file linked to them by renames.

        In the example above, leaving out a.py also leaves out b.py. Deleting b.py alone would lose the file.
        """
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
