"""List the changes that an undo leaves, because they are the agent's or the person's."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from synapse_git.changes.uncommitted.checkout_work import Work, matches, names_of
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.request import KeptChange, UndoRequest
from synapse_git.history.lines.writers import YOU, explain_doubt


def remaining(work: Work, request: UndoRequest, turns: ChosenTurns | None) -> Iterator[KeptChange]:
    """One for each file that still has such a change. Raises: CheckoutError."""
    if request.is_move:  # `split` names them itself
        return
    in_turns = _doubts_in(work, turns) if turns else {}
    if turns and not in_turns:
        return
    person = "the user" if request.actor else YOU
    if turns and request.committed and not request.with_doubtful:
        for path, doubt in in_turns.items():  # committed lines have no owners
            if matches(path, request.pathspecs):
                yield KeptChange(path, "doubtful", [f"{turns.agent} or {YOU}"], detail=explain_doubt(doubt, person))
        return
    for file in work.files(request.pathspecs):
        owners = [owner for owner in file.owners if request.may_mean(owner) and not request.selects(owner)]
        if owners and (not turns or file.path in in_turns):
            doubt = in_turns.get(file.path) or min(owners).doubt
            yield KeptChange(file.path, "doubtful", names_of(owners), detail=explain_doubt(doubt, person))


def blocking(obstacles: Sequence[KeptChange], staying: Sequence[KeptChange]) -> list[KeptChange]:
    """All that ``--with-doubtful`` would take, if one of those changes stops the undo. The refusal lists them."""
    doubtful = [place for place in staying if place.why == "doubtful"]
    builders: set[str] = set()
    for obstacle in obstacles:
        builders.update(obstacle.writers)
    if any(builders.intersection(place.writers) for place in doubtful):
        return doubtful
    return []


def _doubts_in(work: Work, turns: ChosenTurns) -> dict[str, str]:
    """By path, the `Writer.doubt` of its last doubtful change in these turns."""
    doubts = {}
    for stored in turns.entries:
        writer = stored.entry.writer
        if stored.worktree == work.worktree and writer.doubt and writer.may_be(turns.agent):
            doubts[stored.path] = writer.doubt
    return doubts
