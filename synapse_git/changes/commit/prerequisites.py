"""Find a minimal set of other writers' changes that would make a refused commit possible.

A commit is refused if it depends on uncommitted changes of another agent or of the user. Those dependencies are
`Plan.ties`. The advice in the refusal should include no more of the others' changes than necessary.
"""

from collections.abc import Callable, Sequence

from synapse_git.changes.commit import planning
from synapse_git.changes.commit.planning import CommitSpec, Plan, WriterInFile
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of, written_by


def find(work: CheckoutChanges, request: CommitSpec, tied: Plan) -> list[WriterInFile]:
    """Return the other writers' changes that the commit needs. ``tied`` is the plan of ``request``.

    Raises: CheckoutError.
    """

    def suffices(changes: Sequence[WriterInFile]) -> bool:
        return not planning.plan(work, request._replace(included=changes)).ties

    in_dependent_files = []
    for dependency in tied.ties:
        in_dependent_files += [WriterInFile(name, dependency.path) for name in names_of(dependency.left_out)]
    if suffices(in_dependent_files):
        return in_dependent_files
    # A dependency says where a name is used. It does not say which file defines the name, or what that file needs in
    # turn. So start with all changes of the other writers, and drop the unnecessary ones.
    needed = []
    for file in work.files():
        needed += [WriterInFile(name, file.path) for name in names_of(file.others(written_by(*request.writers)))]
    if not suffices(needed):
        return in_dependent_files
    while (fewer := _minimized(needed, suffices)) != needed:
        needed = fewer
    return needed


def _minimized(changes: list[WriterInFile], suffices: Callable[[Sequence[WriterInFile]], bool]) -> list[WriterInFile]:
    """Return ``changes`` without those that ``suffices`` shows to be unnecessary.

    Each trial plans a whole commit, so try to drop half of the list at once before trying single entries.
    """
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
