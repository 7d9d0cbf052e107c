"""An agent's calls while the owner of the namespace cannot be reached."""

from tests.agents.commanding import Agent


def test_no_discarding_command_is_allowed_while_the_owner_is_away(team):
    owner, member = team
    member.done("synapse-git", "agents", "install", "claude", "--user")
    member.write("src/a.py", "by hand\n")
    agent = Agent(member, member.repo)
    owner.stop_hub()
    for command in ("git reset --hard", "git checkout -- src/a.py", "rm src/a.py", "echo >>new; git stash"):
        verdict, reason = agent.check(command)
        assert verdict in ("ask", "deny"), command
        assert "src/a.py" in reason or "could not be checked" in reason, reason
    assert agent.check("ls") == ("allow", "")
