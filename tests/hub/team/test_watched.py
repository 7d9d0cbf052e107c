"""The watcher covers a team's claims, even if the guard was installed before the team was set up."""

import shutil
from pathlib import Path
from typing import Any

from synapse_git.client import hub_client
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, origin, start_team
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box
from tests.support.waiting import settle, until


def listed(host: Host, root: Path) -> dict[str, Any]:
    """Return the hub's record of the worktree at ``root``."""
    known = hub_client.query(host.env, "/v2/worktrees").document["worktrees"]
    return next(dict(item) for item in known if item["root"] == str(root))


def test_worktrees_installed_before_joining_a_team_are_watched(team: tuple[Host, Host]) -> None:
    """Watching starts on both hosts as soon as there are claims in the shared namespace."""
    for host in team:
        assert listed(host, host.repo)["namespace"] == NAMESPACE
        assert host.synapse("claim", f"src/{host.name}.py", agent="ana").code == 0
    for host in team:
        until(lambda host=host: listed(host, host.repo)["watch"]["state"] == "live", PROMPTLY_S)  # type: ignore[misc]  # mypy infers no such lambda


def test_other_clones_get_the_teams_namespace_at_their_next_use(box: Box, tmp_path: Path) -> None:
    """The clones are older than the team. A claim, ``status`` and an agent's edit each update one of them."""
    upstream = origin(box)
    with Host(tmp_path, "a") as host:
        clones = []
        for name in ("claimed", "seen", "edited", "first"):
            host.cwd = host.home.parent
            host.clone(upstream)
            shutil.move(host.repo, host.repo.parent / name)
            host.cwd = host.repo.parent / name
            host.done("synapse-git", "install")
            clones.append(host.cwd)
        start_team(host)
        claimed, seen, edited, _ = clones
        assert [listed(host, root)["namespace"] == NAMESPACE for root in clones] == [False, False, False, True]
        host.done("synapse-git", "claim", "src/a.py", agent="ana", cwd=claimed)
        host.done("synapse-git", "status", cwd=seen)
        host.done("synapse-git", "agents", "install", "claude", cwd=edited)
        assert (
            SimulatedAgent(host, edited, "s1", route=InstalledHooks).begin_edit(edited / "src/b.py", "write").text == ""
        )
        assert [listed(host, root)["namespace"] for root in clones] == [NAMESPACE] * 4


def test_notices_to_a_holder_on_another_machine_contain_no_local_path(team):
    owner, member = team
    member.done("synapse-git", "claim", "src/a.py", "-t", "far", agent="cleo")
    until(lambda: listed(owner, owner.repo)["watch"]["state"] == "live")
    assert owner.commit("src/a.py", "bob").code == 1
    heard = []

    def has_heard_both():
        heard.append(member.synapse("inbox", agent="cleo").text)
        return "Your copy is unchanged" in str(heard) and "was refused" in str(heard)

    until(has_heard_both)
    assert "on another machine" in str(heard)
    assert str(owner.repo) not in str(heard) and "recover" not in str(heard)


def test_a_members_agent_is_warned_once_about_changing_a_colleagues_file(team):
    owner, member = team
    owner.done("synapse-git", "claim", "src/b.py", "-t", "parser", agent="dora")
    until(lambda: "parser" in member.synapse("status", "--all-hosts").out)
    member.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(member)
    agent.run_script("echo changed >>src/b.py")
    until(lambda: "changed src/b.py" in owner.synapse("inbox", agent="dora").out)
    settle(owner, member)
    heard = agent.heard() + agent.heard_by_next_call()
    assert heard.count("you changed src/b.py") == 1
