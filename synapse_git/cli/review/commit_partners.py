"""An agent's commit of another agent's changes, to which the person has said yes."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.agents import joint_questions
from synapse_git.changes.work.checkout_work import Work, by
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context


def agreed(context: Context, work: Work, writers: Sequence[str], pathspecs: Sequence[str]) -> list[str]:
    """Those of ``writers`` for all of whose changes in these paths the running call has a yes."""
    agent = work_access.acting_agent(context)
    if not agent:
        return []
    partners = []
    for writer in writers:
        paths = {file.path for file in work.files(pathspecs) if any(map(by(writer), file.owners))}
        if paths and joint_questions.agreed_paths(context.hub, agent, writer, paths) == paths:
            partners.append(writer)
    return partners
