"""A clone stays in its team when its remote's URL changes, and the user is told once how to take it out."""

import re

import pytest

from tests.hub.team.hosts import NAMESPACE
from tests.simulated_agent.agent import SimulatedAgent

NOTE = f"stays in the team {NAMESPACE}"


def rename_project(host):
    """Give the project's repository another URL, and point the clone's origin there."""
    renamed = host.home / "renamed.git"
    renamed.symlink_to(host.done("git", "remote", "get-url", "origin").strip())
    host.done("git", "remote", "set-url", "origin", renamed)


def commit(host, path):
    """Try a commit as the user."""
    outcome = host.commit(path, "")
    host.done("git", "reset", "-q", "--hard")
    return outcome


@pytest.mark.parametrize(("holder", "renamer"), [(0, 1), (1, 0)], ids=["member", "owner"])
def test_claims_count_until_the_user_takes_the_clone_out(team, holder, renamer):
    holder, renamer = team[holder], team[renamer]
    holder.done("synapse-git", "claim", "src", agent="ana")
    rename_project(renamer)
    first, second = commit(renamer, "src/a.py"), commit(renamer, "src/a.py")
    assert "SCOPE_CONFLICT" in first.err and first.err.count(NOTE) == 1
    assert "SCOPE_CONFLICT" in second.err and NOTE not in second.err + renamer.synapse("status").text
    renamer.done("sh", "-c", re.search("another project now: (.*)", first.err)[1])
    assert commit(renamer, "src/a.py").code == 0
    renamer.done("synapse-git", "claim", "src/a.py")
    assert "synapse.team" not in renamer.synapse("status").text


def test_other_worktrees_and_pushes_are_still_checked(team):
    owner, member = team
    assert NOTE not in commit(member, "src/a.py").err
    owner.done("synapse-git", "claim", "src", agent="ana")
    rename_project(member)
    member.stop_hub()
    assert "SCOPE_CONFLICT" in member.git("push", "origin", "main").err
    member.done("git", "worktree", "add", "-q", "../second")
    assert member.synapse("check", "src/a.py", cwd=member.repo.with_name("second")).code == 1
    passed = commit(member, "docs/guide.md")
    assert passed.code == 0 and passed.err.count(NOTE) == 1


def test_an_agent_does_not_use_up_the_users_note(team):
    _, member = team
    member.done("synapse-git", "agents", "install", "claude", "--user")
    rename_project(member)
    agent = SimulatedAgent.started(member)
    agent.write("src/new.py")
    assert NOTE not in agent.run("git add src/new.py && git commit -qm new && synapse-git status").text
    assert NOTE in member.synapse("status").text


def test_a_clone_with_another_teams_url_changes_teams(team):
    owner, _ = team
    web = "https://example.invalid/acme/web.git"
    owner.done("synapse-git", "team", "init", "acme/web", "--remote", web, cwd=owner.home)
    owner.done("git", "remote", "set-url", "origin", web)
    assert NOTE not in owner.synapse("status").text
    assert owner.synapse("claim", "src", "--json").json()["namespace"] == "acme/web"


def test_leaving_and_uninstalling_forget_the_team(team):
    _, member = team
    rename_project(member)
    member.done("synapse-git", "team", "leave")
    assert NOTE not in commit(member, "src/a.py").err
    member.done("synapse-git", "uninstall")
    assert not (member.repo / ".git/synapse/team-1").exists()
