"""The watcher covers what a team holds, also where the guard came before the team."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

from synapse_git.client import hub_client
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, origin, start_team
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box
from tests.support.waiting import until


def listed(host: Host, root: Path) -> dict[str, Any]:
    """What the hub's register has of a worktree."""
    known = hub_client.query(host.env, "/v2/worktrees").document["worktrees"]
    return next(dict(item) for item in known if item["root"] == str(root))


def test_who_joins_after_the_installation_is_watched(team: tuple[Host, Host]) -> None:
    """On both hosts, as soon as somebody holds something in what they share."""
    for host in team:
        assert listed(host, host.repo)["namespace"] == NAMESPACE
        assert host.synapse("claim", f"src/{host.name}.py", agent="ana").code == 0
    for host in team:
        until(lambda host=host: listed(host, host.repo)["watch"]["state"] == "live", PROMPTLY_S)  # type: ignore[misc]  # mypy infers no such lambda


def test_other_clones_are_listed_anew_by_the_next_that_looks(box: Box, tmp_path: Path) -> None:
    """A claim, a look at status, an edit that claims; each in a clone that knew nothing of the team."""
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


def test_a_holder_on_another_machine_gets_no_path_of_this_one(team):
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


def test_a_members_agent_is_told_once_that_it_has_changed_a_colleagues_file(team):
    owner, member = team
    owner.done("synapse-git", "claim", "src/b.py", "-t", "parser", agent="dora")
    until(lambda: "parser" in member.synapse("status", "--all-hosts").out)
    member.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(member)
    agent.run_script("echo changed >>src/b.py")
    until(lambda: "changed src/b.py" in owner.synapse("inbox", agent="dora").out)
    # Mail keeps its order, so a notice from the owner would arrive before this.
    owner.done("synapse-git", "send", "--to", f"{member.name}/{agent.name}", "the last word", agent="dora")
    heard = [agent.heard()]

    def has_heard_all():
        heard.append(agent.heard_by_next_call())
        return "the last word" in "".join(heard)

    until(has_heard_all)
    assert "".join(heard).count("you changed src/b.py") == 1
