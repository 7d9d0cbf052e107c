"""An agent's calls while the owner of the namespace cannot be reached."""

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks


def test_no_discarding_command_is_allowed_while_the_owner_is_unreachable(team):
    owner, member = team
    member.done("synapse-git", "agents", "install", "claude", "--user")
    member.write("src/a.py", "by hand\n")
    agent = SimulatedAgent(member, member.repo, route=InstalledHooks, env={ATTENDED: "1"})
    owner.stop_hub()
    for command in ("git reset --hard", "git checkout -- src/a.py", "rm src/a.py", "echo >>new; git stash"):
        call = agent.begin_command(command)
        assert call.decision in ("ask", "deny"), command
        assert "src/a.py" in call.reason or "could not be checked" in call.reason, call
    assert agent.begin_command("ls").ok
