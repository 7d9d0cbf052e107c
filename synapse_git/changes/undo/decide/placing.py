"""Turn an undo's decisions about files into one step for each path. Start at `draft`.

A "step" writes or deletes one path. Files and paths differ when renames are undone. Say an agent ran `mv a.py b.py`.
There is one decision, that b.py goes back to a.py. It needs two steps: write a.py, and delete b.py. If the agent also
created a new a.py, that file's deletion needs no step, because the write replaces it.

The result is a `Draft`. Its ``obstacles`` are the reasons to refuse the whole undo, and ``left`` reports the changes
that stay without stopping it. A `TimeSpan` is the period in which a file had the version that it goes back to.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.decide.decision import Decision
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep, present_version
from synapse_git.changes.undo.request import KeptChange


class _Route(NamedTuple):
    """The move of one file from ``source`` to ``destination``, which may be equal.

    ``source`` is empty if the file does not exist now, and ``destination`` is empty if the undo deletes it.
    """

    source: str
    destination: str
    step: UndoStep
    span: TimeSpan | None


def draft(work: CheckoutChanges, versions: FileVersions, decisions: Sequence[Decision]) -> Draft:
    """Combine the decisions into a draft. A file whose earlier name is taken becomes an obstacle to the undo.

    Raises: CheckoutError.
    """
    obstacles: list[KeptChange] = []
    left: list[KeptChange] = []
    routes, cuts, steps = [], {}, {}
    for part, step, cut, span, conflicts, shared in decisions:
        obstacles += conflicts
        if shared:
            left.append(shared)
        left += part.left
        # A relabelling step keeps a file's content, and only removes the undone writer from its owners.
        for relabel in part.relabels:
            steps[relabel.path] = relabel
        # A cut says which lines the result keeps. It is only passed on, for a later check.
        if cut:
            cuts[part.path] = cut
        if step:
            # `paths.whole` is the file's name now, and `step.path` its name after the undo.
            routes.append(_Route(part.paths.whole, "" if step.deletes else step.path, step, span))

    present = {}
    for route in routes:
        for path in filter(None, (route.source, route.destination)):
            present[path] = present_version(work, path)
    # c.py should become b.py again, and b.py should become a.py. If a new a.py is in the way, b.py stays, and then
    # blocks c.py. So repeat until no file is blocked.
    while blocked := _blocked(routes, present):
        obstacles += map(_obstacle, blocked)
        routes = [route for route in routes if route not in blocked]

    # A path gets the file that arrives there. If none does, the file that leaves it makes the step a deletion.
    leaving = {route.source: route for route in routes if route.source}
    arriving = {route.destination: route for route in routes if route.destination}
    earlier = {}
    for path, route in sorted((leaving | arriving).items()):
        step = _step_at(work, path, route, leaving.get(path))
        # Skip a step that would change nothing. Only a `raw` target has the worktree's form, and can be compared with
        # the file.
        if not step.raw or step.target != versions.load(present[path]):
            steps[path] = step
        if route.span:
            earlier[path] = route.span
    return Draft([decision.part for decision in decisions], steps, cuts, earlier, obstacles, left)


def _step_at(work: CheckoutChanges, path: str, route: _Route, leaving: _Route | None) -> UndoStep:
    """Return the step that writes or deletes ``path``.

    Args:
        route: the route of the file that gets ``path``. If no file does, the route of the file that has it now.
        leaving: the route of the file that has ``path`` now, if any.
    """
    step = route.step
    if step.path != path:
        # The undo moves b.py back to a.py, and no other file gets the name b.py. So b.py is deleted.
        step = UndoStep(path, work.store.file(work.worktree, path), MISSING, raw=True, is_committed=step.is_committed)
    is_other_file = route.source not in ("", path) or (leaving is not None and leaving is not route)
    if step.raw and is_other_file:
        # The undo moves b.py back to a.py. The lines are those of b.py, and say nothing about what is staged at a.py.
        step = step._replace(lines=None)
    if leaving and leaving.destination not in ("", path):
        # The step for b.py notes that its content goes to a.py. If writing a.py fails, a deleted b.py is put back.
        step = step._replace(moves_to=leaving.destination)
    return step


def _blocked(routes: Sequence[_Route], present: Mapping[str, VersionRef]) -> list[_Route]:
    """Return the routes that would move a file to a path which another file keeps or gets.

    If the turn ran `mv a.py b.py`, and somebody has since created a new a.py, the route from b.py to a.py is blocked.
    Two files that swap their names do not block each other.
    """
    # Count the files that each path would have after all moves. A `mode` of 0 means that it has none now.
    occupants = Counter(path for path, version in present.items() if version.mode)
    occupants.subtract(route.source for route in routes if route.source)
    occupants.update(route.destination for route in routes if route.destination)
    return [route for route in routes if route.destination != route.source and occupants[route.destination] > 1]


def _obstacle(route: _Route) -> KeptChange:
    if route.source:
        detail = f"{repo_paths.show(route.source)} cannot get this name back, because another file has it now"
    else:
        detail = "the deleted file cannot come back, because another file has its name now"
    return KeptChange(route.destination, "name_taken", detail=detail)
