"""Find the changes of other writers that a refused commit needs, so that its advice takes no more than those."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from synapse_git.changes.commit import planning
from synapse_git.changes.commit.planning import CommitSpec, Plan, WriterInFile
from synapse_git.changes.uncommitted.checkout_work import Work, names_of, written_by


def find(work: Work, request: CommitSpec, tied: Plan) -> list[WriterInFile]:
    """``tied``: the plan of ``request``. Raises: CheckoutError."""

    def suffices(changes: Sequence[WriterInFile]) -> bool:
        return not planning.plan(work, request._replace(included=changes)).ties

    at_ties = []
    for dependency in tied.ties:
        at_ties += [WriterInFile(name, dependency.path) for name in names_of(dependency.left_out)]
    if suffices(at_ties):
        return at_ties
    # A dependency tells where a name is used, but not which file defines it, nor what that file needs in turn.
    needed = []
    for file in work.files():
        needed += [WriterInFile(name, file.path) for name in names_of(file.others(written_by(*request.writers)))]
    if not suffices(needed):
        return at_ties
    while (fewer := _minimized(needed, suffices)) != needed:
        needed = fewer
    return needed


def _minimized(changes: list[WriterInFile], suffices: Callable[[Sequence[WriterInFile]], bool]) -> list[WriterInFile]:
    """Drop what is not needed. Each trial plans a commit, so halves are tried before single files."""
    batches = [changes]
    while batches:
        batch = batches.pop()
        rest = sorted(set(changes).difference(batch))
        if rest and suffices(rest):
            changes = rest
        elif len(batch) > 1:
            middle = len(batch) // 2
            batches += [batch[:middle], batch[middle:]]
    return changes
