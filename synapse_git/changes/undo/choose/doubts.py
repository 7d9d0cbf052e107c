"""List the "doubtful" changes that an undo leaves: those that either the agent or the user may have made.

For example, a file changes while the agent runs `go build`. The user may have saved it at that moment. An undo takes
out such a change only with `--with-doubtful`. The change's writer then has `go build` as its ``doubt``.

``turns`` are the agent's turns to undo, each its work on one prompt. It is None if all of its changes are undone.
"""

from collections.abc import Iterator, Sequence

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches, names_of
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.request import KeptChange, UndoRequest
from synapse_git.history.lines.writers import YOU, explain_doubt


def remaining(work: CheckoutChanges, request: UndoRequest, turns: ChosenTurns | None) -> Iterator[KeptChange]:
    """Yield a report for each file that has a doubtful change which the undo leaves. Raises: CheckoutError."""
    # `synapse-git split` reports the doubtful changes itself.
    if request.is_move:
        return
    doubts_by_path = _doubts_in(work, turns) if turns else {}
    if turns and not doubts_by_path:
        return
    # The report is read by the agent that runs the undo (`actor`), or else by the user.
    person = "the user" if request.actor else YOU
    if turns and request.committed and not request.with_doubtful:
        # Committed lines have no recorded owners, so report every doubtful change that the turns' entries show.
        for path, doubt in doubts_by_path.items():
            if matches(path, request.pathspecs):
                yield KeptChange(path, "doubtful", [f"{turns.agent} or {YOU}"], detail=explain_doubt(doubt, person))
        return
    for file in work.files(request.pathspecs):
        # The `owners` are the writers of the file's uncommitted changes. Find those such as "ana or you" that the undo
        # of Ana does not take out.
        owners = [owner for owner in file.owners if request.may_mean(owner) and not request.selects(owner)]
        if owners and (not turns or file.path in doubts_by_path):
            doubt = doubts_by_path.get(file.path) or min(owners).doubt
            yield KeptChange(file.path, "doubtful", names_of(owners), detail=explain_doubt(doubt, person))


def blocking(obstacles: Sequence[KeptChange], staying: Sequence[KeptChange]) -> list[KeptChange]:
    """Return all doubtful changes in ``staying`` if one of them is an obstacle to the undo, or else nothing.

    The refusal lists them, to show everything that ``--with-doubtful`` would take out.

    >>> staying = [KeptChange("a.go", "doubtful", ["ana or you"]), KeptChange("b.go", "doubtful", ["ana or you"])]
    >>> [change.path for change in blocking([KeptChange("a.go", "built_on", ["ana or you"])], staying)]
    ['a.go', 'b.go']
    >>> blocking([KeptChange("a.go", "built_on", ["ben"])], staying)
    []
    """
    doubtful = [kept_change for kept_change in staying if kept_change.why == "doubtful"]
    obstacle_writers = {*obstacle.writers for obstacle in obstacles}
    if any(obstacle_writers.intersection(kept_change.writers) for kept_change in doubtful):
        return doubtful
    return []


def _doubts_in(work: CheckoutChanges, turns: ChosenTurns) -> dict[str, str]:
    """Return, for each path, the `Writer.doubt` of its last doubtful change in these turns."""
    doubts = {}
    for stored in turns.entries:
        writer = stored.entry.writer
        if stored.worktree == work.worktree and writer.doubt and writer.may_be(turns.agent):
            doubts[stored.path] = writer.doubt
    return doubts
