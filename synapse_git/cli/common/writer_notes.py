"""Describe how one writer's changes relate to other writers' changes, for `diff`, `commit` and `alone`.

A writer is an agent or the user.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.changes.uncommitted.checkout_work import FileWork, names_of, written_by
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import NOBODY
lazy from synapse_git.changes.separability.cuts import Dependency


class DependencyGroup(NamedTuple):
    """All dependencies on the changes of ``writers``.

    ``where`` gives the location and reason of the first dependency, followed by the locations of the others.
    """

    writers: tuple[str, ...]
    where: str


def dependencies(ties: Iterable[Dependency]) -> list[DependencyGroup]:
    """Group dependencies by whose changes are needed.

    One new function may cause a dependency in every file that calls it.
    """
    by_writers: dict[tuple[str, ...], list[Dependency]] = defaultdict(list)
    for dependency in ties:
        by_writers[tuple(names_of(dependency.left_out))].append(dependency)
    groups = []
    for writers, (first, *rest) in by_writers.items():
        where = f"{first.place}: {first.detail}"
        if places := dict.fromkeys(dependency.place for dependency in rest if dependency.place != first.place):
            where += f". See also {texts.few([*places])}"
        groups.append(DependencyGroup(writers, where))
    return groups


def touch_ups(context: Context, files: Iterable[FileWork], writers: Sequence[str]) -> str:
    """Return a note about renames and formatting ("touch-ups") by ``writers`` in others' uncommitted lines.

    The note says that they count as changes of whoever added the lines. Return '' if there are none.
    """
    owners, paths = NOBODY, []
    for file in files:
        if line_owners := file.writers_touched_up_by(written_by(*writers)):
            owners |= line_owners
            paths.append(file.path)
    if not paths:
        return ""
    editor = work_access.join_names(context, writers)
    owner = work_access.join_names(context, names_of(owners))
    return (
        f"renames and formatting by {editor} in {output.listed(paths)} count as changes by {owner}, who added those "
        "lines. They cannot be committed before the lines are"
    )
