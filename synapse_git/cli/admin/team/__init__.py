"""Share claims and conflict warnings between machines (the ``team`` commands)."""

from synapse_git.cli.admin.team import init, invite, join, members, standby, status
from synapse_git.cli.common.command import Group

team = Group(
    "team",
    """Hear of conflicts with your colleagues' work, and share claims.

    In a team, agents are warned as they write lines that will not merge with unpushed work on another machine, and a
    claim counts on all machines. No code is sent. One machine owns the team; choose one that stays on.

    \b
      synapse-git team init acme/api --edits warn  # on the owner; prints an address and a token
      synapse-git team join URL                    # in each colleague's clone; then paste the token
    """,
    commands=[
        init.init,
        invite.invite,
        join.join,
        status.status,
        members.leave,
        members.remove,
        standby.standby,
        members.transfer,
    ],
)
