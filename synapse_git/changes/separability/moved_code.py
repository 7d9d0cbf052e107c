"""Find the dependencies between a move of code and other writers' changes inside that code.

Say Ben moves a function, and Ana edits it at its new location. A partial commit or an undo cannot keep her edit and
leave out his move. A `Cut` is a file with a choice of which changes stay. Start at `added_to`. This module does no I/O.
"""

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
    """Return ``dependencies`` plus the dependencies caused by moves, and minus those that a move explains."""
    by_path = {cut.path: cut for cut in cuts}
    result = list(dependencies)
    for move in moves.shared_moves({cut.path: cut.lines for cut in cuts}):
        source, destination = by_path[move.source.path], by_path[move.destination.path]
        if source.stays(move.movers):
            # A move is "pure" if the kept changes reproduce the moved code exactly as HEAD has it.
            if move.is_pure(destination.stays):
                result = [dependency for dependency in result if not _only_touches(dependency, destination, move)]
            result += _left_behind(source, move)
            result += _missing_names(source, destination)
        elif on_move := _dependency_on_move(destination, move):
            result = [dependency for dependency in result if not _follows_from(dependency, move)]
            result.append(on_move)
    return result


def _left_behind(source: Cut, move: MovedBlock) -> Iterator[Dependency]:
    """Yield a dependency if a kept move needs left-out removals at the old location.

    The move has not carried those removals along, so the removed lines would reappear at the old location.
    """
    left_out = frozenset(writer for writer in move.removals() if not source.stays(frozenset({writer})))
    # `is_earlier` means that the result is a version that the file has really had.
    if left_out and not source.is_earlier:
        line = source.line_number(move.source.start)
        yield Dependency(source.path, line, "move", move.movers, left_out, moved_blocks.MOVED)


def _missing_names(source: Cut, destination: Cut) -> Iterator[Dependency]:
    """Yield a dependency for each line that would return in moved code, and that uses a name from the old file.

    The line was removed, but its removal is left out. Whoever moved the code had no reason to import that name into the
    new file.
    """
    result = destination.result
    # `is_moved` marks a removed line that HEAD has at the old location.
    returning = {index for index in result.indexes if destination.lines[index].is_moved}
    if not returning or source is destination:
        return
    before, after = source.base.source.declarations(), result.source.declarations()
    if before is None or after is None:
        return
    # If the files of a package see each other's names, only the old file's imports can be missing in the new one.
    has_packages = FAMILIES[parsers.family(source.path)].is_package_scoped
    top_level = (definition for definition in before.definitions if not definition.owner)
    names = {definition.name for definition in top_level if definition.is_import or not has_packages}
    names.difference_update(definition.name for definition in after.definitions if not definition.owner)
    for use in result.source.uses(names):
        index = result.indexes[use.row]
        # A plain use is a bare name, such as `total` but not `cart.total`.
        if use.form is Form.PLAIN and index in returning:
            line = destination.lines[index]
            detail = f"as it is committed, the moved code uses {use.name}, which this file lacks"
            yield Dependency(
                destination.path, destination.line_number(index), "name", line.added_by, line.removed_by, detail
            )


def _dependency_on_move(destination: Cut, move: MovedBlock) -> Dependency | None:
    """Return a dependency on a left-out move, if changes inside the moved code stay. They would have nowhere to go."""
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
    """Return true if ``dependency`` only doubts that the moved code is complete at its new location.

    For a pure move, the comparison with HEAD proves that the code is complete, even without a parser.
    """
    is_at_destination = dependency.path == destination.path and dependency.line == destination.line_number(
        move.destination.start
    )
    return is_at_destination and dependency.reason in ("touch", "unparsed")


def _follows_from(dependency: Dependency, move: MovedBlock) -> bool:
    """Return true if ``dependency`` is on the mover's changes in the old or new file of this move."""
    return overlap(dependency.left_out, move.movers) and dependency.path in (move.source.path, move.destination.path)
