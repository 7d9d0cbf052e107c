"""``team``: share claims and warnings of conflicts between machines."""

from synapse_git.cli.admin.team import init, invite, join, members, standby, status
from synapse_git.cli.common.command import Group

team = Group(
    "team",
    "Share claims with other machines.",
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
