"""What `doctor` finds about this machine's teams."""

from __future__ import annotations

from collections.abc import Iterator

from synapse_git.base import texts
from synapse_git.cli.admin.finding import Finding
from synapse_git.cli.common import other_hosts
from synapse_git.cli.common.context import Context


def find(context: Context) -> Iterator[Finding]:
    """One finding for each team that does not work, and one for a member's listener that is closed."""
    status = other_hosts.team_status(context)
    for team in status.namespaces:
        if team.problem is None:
            continue
        what, fix = texts.said(team.problem.detail, most=None), texts.said(team.problem.fix, most=None)
        if team.problem.kind == "unreachable":  # nothing on this machine needs a repair
            yield Finding(None, what, "synapse-git team status", gap=f"the team {team.namespace} is out of reach")
        else:
            yield Finding(False, what, fix)
    is_member = bool(status.namespaces) and all(team.owner != status.id for team in status.namespaces)
    if is_member and status.shut:
        what = f"this machine cannot listen at {status.listen}, so its owner cannot pass messages on: {status.shut}"
        yield Finding(False, what, "free that address, or join again: synapse-git team join URL --listen HOST:PORT")
