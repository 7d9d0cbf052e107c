"""Add to an agent's commit the doubtful changes that it cannot do without, such as an inline snapshot."""

from __future__ import annotations

from synapse_git.changes.commit import planning, prerequisites
from synapse_git.changes.commit.planning import Plan, Request
from synapse_git.changes.work.checkout_work import TakenDoubt, Work, matches
from synapse_git.history.lines.writers import YOU


def plan(work: Work, request: Request) -> Plan:
    """As `planning.plan`. It leaves what it has added in `Work.taken_doubts`. Raises: CheckoutError."""
    work.taken_doubts.clear()
    planned = planning.plan(work, request)
    if request.without_corrections:  # a doubtful change may be one
        return planned
    agents = {f"{name} or {YOU}": name for name in request.writers}
    # The same file may have an unrelated save of the person, so the adjacent lines are tried first.
    for only_adjacent in (True, False):
        if not any(writer.is_doubtful for writer in planned.others):
            break
        for writer, path in prerequisites.find(work, request, planned):
            if writer in agents and matches(path, request.pathspecs):
                work.taken_doubts[path] = TakenDoubt(agents[writer], only_adjacent)
        planned = planning.plan(work, request)
    return planned
