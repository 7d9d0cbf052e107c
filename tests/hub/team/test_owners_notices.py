"""How a notice from the owner's hub is shown to an agent on a member."""

from tests.hub.team.hosts import PROMPTLY_S, Host, join, origin, start_team
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


def test_the_owners_notice_names_a_third_machines_agent_and_invites_no_reply(box, tmp_path):
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b, Host(tmp_path, "c") as c:
        for host in (a, b, c):
            host.clone(upstream)
        for member in (b, c):
            assert join(member, *start_team(a)).code == 0
        holder = SimulatedAgent.started(b)
        holder.run("synapse-git claim src/a.py")
        assert c.synapse("claim", "src/a.py", agent="cy").code == 1
        told = until(holder.heard_by_next_call, PROMPTLY_S)
        assert told.startswith("synapse-git: Your team's hub a reports:\n> c/cy was refused a claim of src/a.py")
        assert "send --to" not in told
