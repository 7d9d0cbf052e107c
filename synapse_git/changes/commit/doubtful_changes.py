"""Add to an agent's commit the doubtful changes of its hooks, and those it needs, such as an inline snapshot."""

from __future__ import annotations

from synapse_git.changes.commit import index_parts, planning, prerequisites
from synapse_git.changes.commit.planning import CommitSpec, Plan
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.uncommitted.checkout_work import TakenDoubt, Work, matches, written_by
from synapse_git.history.lines.writers import BY_AGENTS_HOOK, YOU


def plan(work: Work, request: CommitSpec) -> Plan:
    """As `planning.plan`. It leaves what it has added in `Work.taken_doubts`. Raises: CheckoutError."""
    planned = _with_doubts(work, request)
    if isinstance(work, TurnWork):  # what only the index has is in no turn
        return planned
    return planned._replace(
        parts=index_parts.added_to(planned.parts, work, written_by(*request.writers), request.pathspecs)
    )


def _with_doubts(work: Work, request: CommitSpec) -> Plan:
    work.taken_doubts.clear()
    if not request.without_corrections:
        _take_changes_of_hooks(work, request)
    planned = planning.plan(work, request)
    if planned.ties and work.taken_doubts:  # what a hook wrote must not hold the agent's own work back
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


def _take_changes_of_hooks(work: Work, request: CommitSpec) -> None:
    for file in work.files():
        doubtful = [writer for writer in file.owners if writer.is_doubtful]
        for name in request.writers if doubtful and matches(file.path, request.pathspecs) else ():
            if all(writer.doubt == BY_AGENTS_HOOK and writer.agents == (name,) for writer in doubtful):
                work.taken_doubts[file.path] = TakenDoubt(name, only_adjacent=False)
