"""Tie the changes inside of moved code to the move. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from synapse_git.base import repo_paths
from synapse_git.changes.separability import moved_blocks
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.changes.uncommitted import moves
from synapse_git.changes.uncommitted.moves import MovedBlock
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.writers import NOBODY
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES
from synapse_git.languages.symbols import Form

NEEDS_MOVE = "this change is in code that was moved, and needs that move"


def added_to(dependencies: Sequence[Dependency], cuts: Sequence[Cut]) -> list[Dependency]:
    """Add those of moves to ``dependencies``, in place of those that only follow from a missing move."""
    by_path = {cut.path: cut for cut in cuts}
    result = list(dependencies)
    for move in moves.shared_moves({cut.path: cut.lines for cut in cuts}):
        source, destination = by_path[move.source.path], by_path[move.destination.path]
        if source.stays(move.movers):
            if move.is_pure(destination.stays):
                result = [dependency for dependency in result if not _only_touches(dependency, destination, move)]
            result += _left_behind(source, move)
            result += _missing_names(source, destination)
        elif waiting := _waiting(destination, move):
            result = [dependency for dependency in result if not _follows_from(dependency, move)]
            result.append(waiting)
    return result


def _left_behind(source: Cut, move: MovedBlock) -> Iterator[Dependency]:
    """Tie the move to the removals that it has not carried along. Their lines would come back at the old place."""
    left_out = frozenset(writer for writer in move.removals() if not source.stays(frozenset({writer})))
    if left_out and not source.is_earlier:
        line = source.line_number(move.source.start)
        yield Dependency(source.path, line, "move", move.movers, left_out, moved_blocks.MOVED)


def _missing_names(source: Cut, destination: Cut) -> Iterator[Dependency]:
    """Tie the move to the removal of a line that needs a name from the old file. The mover saw no use to import it."""
    result = destination.result
    returning = {index for index in result.indexes if destination.lines[index].is_moved}
    if not returning or source is destination:
        return
    before, after = source.base.source.declarations(), result.source.declarations()
    if before is None or after is None:
        return
    has_packages = FAMILIES[parsers.family(source.path)].is_package_scoped
    names = set()
    for definition in before.definitions:
        if not definition.owner and (definition.is_import or not has_packages):
            names.add(definition.name)
    names.difference_update(definition.name for definition in after.definitions if not definition.owner)
    for use in result.source.uses(names):
        index = result.indexes[use.row]
        if use.form is Form.PLAIN and index in returning:
            line = destination.lines[index]
            detail = f"as it is committed, the moved code uses {use.name}, which this file lacks"
            yield Dependency(
                destination.path, destination.line_number(index), "name", line.added_by, line.removed_by, detail
            )


def _waiting(destination: Cut, move: MovedBlock) -> Dependency | None:
    """Tie the changes at the new place to the move, without which they have no place."""
    kept = {index: writers for index, writers in move.inner_changes().items() if destination.stays(writers)}
    if not kept or destination.is_earlier:
        return None
    if move.source.path == move.destination.path:
        detail = NEEDS_MOVE
    else:
        detail = f"this change is in code that was moved from {repo_paths.show(move.source.path)}, and needs that move"
    line = destination.line_number(min(kept))
    return Dependency(destination.path, line, "move", NOBODY.union(*kept.values()), move.movers, detail)


def _only_touches(dependency: Dependency, destination: Cut, move: MovedBlock) -> bool:
    """Is this only a doubt whether the moved code is whole? HEAD shows that it is, even without a parser."""
    is_at_destination = dependency.path == destination.path and dependency.line == destination.line_number(
        move.destination.start
    )
    return is_at_destination and dependency.reason in ("touch", "unparsed")


def _follows_from(dependency: Dependency, move: MovedBlock) -> bool:
    return overlap(dependency.left_out, move.movers) and dependency.path in (move.source.path, move.destination.path)
