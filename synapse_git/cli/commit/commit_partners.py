"""Find the other writers whose changes an agent may commit because the user has approved it."""

from collections.abc import Sequence

from synapse_git.agents import process_calls
from synapse_git.agents.consent import Degree
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
lazy from synapse_git.changes.uncommitted import approved_work


def agreed(context: Context, work: CheckoutChanges, writers: Sequence[str], pathspecs: Sequence[str]) -> list[str]:
    """Return the other ``writers`` whose changes in ``pathspecs`` the user has allowed the running tool call to commit.

    The approval must cover all of a writer's changes in those paths.
    """
    agent = work_access.acting_agent(context)
    if not agent:
        return []
    call = process_calls.own(context.hub, agent)
    partners, without_changes = [], []
    for writer in writers:
        if work_access.may_act_for(context, work, writer):
            continue
        paths = {file.path for file in work.files(pathspecs) if any(map(written_by(writer), file.owners))}
        # `Degree.KEEP` is the level of approval for commands that keep the work, such as a commit. Approval to edit or
        # discard the work covers that too.
        if paths and approved_work.is_approved(context.hub, call, writer, Degree.KEEP, work.tree.root, paths):
            partners.append(writer)
        elif not paths:
            without_changes.append(writer)
    # "Commit everything" may also name a writer who has changed nothing.
    return [*partners, *without_changes] if partners else []
