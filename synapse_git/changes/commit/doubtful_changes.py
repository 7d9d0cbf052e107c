"""Decide which "doubtful" changes belong in an agent's commit.

A change is doubtful if either the agent or the user may have made it, because the file changed while one of the agent's
commands or hooks ran. Normally it is left out. `plan` includes it if the agent's hook ran at the time, or if the
agent's changes need it. An example is an inline snapshot that a test run has written.
"""

from synapse_git.changes.commit import index_parts, planning, prerequisites
from synapse_git.changes.commit.planning import CommitSpec, Plan
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, TakenDoubt, matches, written_by
from synapse_git.history.lines.writers import BY_AGENTS_HOOK, YOU


def plan(work: CheckoutChanges, request: CommitSpec) -> Plan:
    """Plan a commit like `planning.plan`, and add doubtful changes and changes that exist only in the index.

    The doubtful changes that were added are recorded in `CheckoutChanges.taken_doubts`. Raises: CheckoutError.
    """
    planned = _with_doubts(work, request)
    # A `TurnWork` commits only the changes for certain prompts ("turns"). Index-only changes belong to no turn.
    if isinstance(work, TurnWork):
        return planned
    return planned._replace(
        parts=index_parts.added_to(planned.parts, work, written_by(*request.writers), request.pathspecs)
    )


def _with_doubts(work: CheckoutChanges, request: CommitSpec) -> Plan:
    work.taken_doubts.clear()
    if not request.without_corrections:
        _take_changes_of_hooks(work, request)
    planned = planning.plan(work, request)
    # `ties` lists the plan's dependencies on changes that are left out. The hook's changes may have caused them. That
    # must not block the agent's own commit, so try again without the hook's changes.
    if planned.ties and work.taken_doubts:
        work.taken_doubts.clear()
        planned = planning.plan(work, request)
    # The request excludes the user's corrections, and a doubtful change may be such a correction.
    if request.without_corrections:
        return planned
    # The writer of a doubtful change has a combined name, such as "claude-1 or you".
    agent_by_doubtful_name = {f"{name} or {YOU}": name for name in request.writers}
    # The user may also have saved an unrelated edit in the same file. So first try only the doubtful lines that are
    # adjacent to the agent's own changes.
    for only_adjacent in (True, False):
        # `others` has the writers of the left-out changes that the commit still needs.
        if not any(writer.is_doubtful for writer in planned.others):
            break
        for writer, path in prerequisites.find(work, request, planned):
            if writer in agent_by_doubtful_name and matches(path, request.pathspecs):
                work.taken_doubts[path] = TakenDoubt(agent_by_doubtful_name[writer], only_adjacent)
        planned = planning.plan(work, request)
    return planned


def _take_changes_of_hooks(work: CheckoutChanges, request: CommitSpec) -> None:
    """Give an agent the doubtful changes of each requested file, if all of them were made while its hooks ran."""
    for file in work.files():
        doubtful = [writer for writer in file.owners if writer.is_doubtful]
        for name in request.writers if doubtful and matches(file.path, request.pathspecs) else ():
            if all(writer.doubt == BY_AGENTS_HOOK and writer.agents == (name,) for writer in doubtful):
                work.taken_doubts[file.path] = TakenDoubt(name, only_adjacent=False)
