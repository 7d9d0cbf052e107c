"""Find the lines that an undo or a redo would remove although they now belong to another agent.

Say Ana hands her uncommitted changes over to Ben. The lines have then "passed" to Ben, who is her "successor". Undo and
redo select lines by who wrote them, so an undo of Ana's changes would remove what is now Ben's. The right to undo Ana's
changes is therefore not enough, even for Ana herself.

Nothing here contacts another hub, so this code may run while the checkout is locked.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.changes.uncommitted.relations import Viewpoint
from synapse_git.changes.undo import held_lines
from synapse_git.changes.undo.held_lines import Targets
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.history.lines.writers import Writer
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checking.line_claims import LineClaims

BySuccessor = Mapping[str, Sequence[str]]
"""For each successor, the files in which it would lose lines."""

_IsHurt = Callable[[FileWork, set[Writer]], bool]


def taken_by_undo(
    claims: LineClaims, here: Checkout, request: UndoRequest, work: CheckoutChanges, targets: Targets
) -> BySuccessor:
    """Return, for each successor, the files in which the planned writes of an undo would remove its lines."""

    def is_hurt(file: FileWork, passed: set[Writer]) -> bool:
        # The writer may have added more lines since the handover. Then only a look at the planned content shows whether
        # the undo removes any of the lines that were handed over.
        has_passed_all = not any(map(request.selects, file.owners - passed))
        return has_passed_all or held_lines.loses_changes(file, targets[file.path], passed)

    return _taken(claims, here, request, map(work.file, targets), is_hurt)


def taken_by_redo(
    claims: LineClaims, here: Checkout, request: UndoRequest, work: CheckoutChanges, targets: Targets
) -> BySuccessor:
    """Return, for each successor, the files in which reversing the undo of ``request.writer`` removes its lines."""

    def is_hurt(file: FileWork, passed: set[Writer]) -> bool:
        return held_lines.loses_changes(file, targets[file.path], passed)

    return _taken(claims, here, request, map(work.file, targets), is_hurt)


def _taken(
    claims: LineClaims, here: Checkout, request: UndoRequest, files: Iterable[FileWork | None], is_hurt: _IsHurt
) -> BySuccessor:
    taken = defaultdict[str, list[str]](list)
    for file in filter(None, files):
        for successor, writers in _passed(claims, here, request, file).items():
            if is_hurt(file, writers):
                taken[successor].append(file.path)
    return taken


def _passed(claims: LineClaims, here: Checkout, request: UndoRequest, file: FileWork) -> dict[str, set[Writer]]:
    """Return the writers in ``file`` that the request selects and that have a successor, grouped by successor."""
    # A `synapse-git run`, or an agent without hooks, counts as a successor only while it has a claim on the file.
    sessions, held = claims.sessions, claims.claims_on(here, file.path)
    holders = [claim.holder for claim in held if not sessions.is_held_for(request.actor, claim)]
    view = Viewpoint(sessions.actors, request.actor, holders)
    passed = defaultdict[str, set[Writer]](set)
    for writer in filter(request.selects, file.owners):
        if successor := view.successor(writer):
            passed[successor].add(writer)
    return passed
