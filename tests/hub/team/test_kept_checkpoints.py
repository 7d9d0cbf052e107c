"""A failed task's checkpoint follows its repository into a team and out of it, so that no attempt starts over."""

import pytest

from tests.hub.team.hosts import NAMESPACE, Host, invite, join, origin, start_team
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.releases import RELEASES, Installation

RUN = ("run", "-t", "mailing", "NEWS", "--", "sh", "-c")


@pytest.fixture
def hosts(box, tmp_path):
    """Two machines in no team, each with a clone of one repository."""
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        a.clone(upstream)
        b.clone(upstream)
        yield a, b


def fail_at(host, progress):
    assert host.synapse(*RUN, f"synapse-git checkpoint --data {progress}; exit 1").code == 1


def resumed_at(host, **options):
    """Make another attempt, which fails too, and return the checkpoint that it has read."""
    attempt = host.synapse(*RUN, "synapse-git checkpoint --show; exit 1", **options)
    assert attempt.out, attempt.text
    return attempt.json()


def leave(host):
    host.done("synapse-git", "team", "leave", NAMESPACE)


@pytest.mark.parametrize("is_named", [False, True], ids=["by its remote", "by its setting"])
def test_a_members_checkpoint_moves_into_the_team_and_ends_there(hosts, is_named):
    """Once the task is finished in the team, no old copy comes back when the member leaves."""
    owner, member = hosts
    if is_named:
        member.done("git", "config", "synapse.namespace", NAMESPACE)
    fail_at(member, 500)
    assert join(member, *start_team(owner)).code == 0
    assert resumed_at(owner) == resumed_at(member) == 500
    assert "mailing" not in member.synapse("inbox").out
    owner.done("synapse-git", *RUN, "true")
    leave(member)
    assert resumed_at(member) is None


def test_the_owner_keeps_a_checkpoint_when_it_starts_and_ends_its_team(hosts):
    owner, _ = hosts
    fail_at(owner, 500)
    start_team(owner)
    assert resumed_at(owner) == 500
    fail_at(owner, 800)
    leave(owner)
    assert resumed_at(owner) == 800


def test_each_clone_of_a_member_that_leaves_gets_the_checkpoints(hosts):
    """That holds for a task that nobody holds, and for one whose claim ends by the leaving."""
    owner, member = hosts
    assert join(member, *start_team(owner)).code == 0
    second = member.repo.with_name("second")
    member.done("git", "clone", "-q", member.done("git", "remote", "get-url", "origin").strip(), second)
    member.done("synapse-git", "install", cwd=second)
    fail_at(member, 500)
    member.done("synapse-git", "claim", "-t", "login", "src", agent="ben")
    member.done("synapse-git", "checkpoint", "--data", "7", agent="ben")
    leave(member)
    assert resumed_at(member) == resumed_at(member, cwd=second) == resumed_at(owner) == 500
    assert member.synapse("checkpoint", "--show", "-t", "login").json() == 7


@pytest.mark.parametrize("last", ["owner", "member"])
def test_the_later_checkpoint_wins_when_a_member_joins_again(hosts, last):
    owner, member = hosts
    assert join(member, *start_team(owner)).code == 0
    fail_at(member, 500)
    leave(member)
    fail_at(owner if last == "owner" else member, 800)
    assert join(member, *invite(owner)).code == 0
    assert resumed_at(member) == 800


def test_a_colleagues_live_claim_keeps_its_checkpoint(hosts):
    owner, member = hosts
    fail_at(member, 500)
    invitation = start_team(owner)
    owner.done("synapse-git", "claim", "-t", "mailing", "NEWS", agent="ana")
    owner.done("synapse-git", "checkpoint", "--data", "800", agent="ana")
    assert join(member, *invitation).code == 0
    assert owner.synapse("checkpoint", "--show", agent="ana").json() == 800


def test_a_checkpoint_moves_later_if_the_owner_is_away(hosts):
    """The clone is first used in the team while the owner is away. Agents can edit and commit there meanwhile."""
    owner, member = hosts
    fail_at(member, 500)
    url, token = start_team(owner, "--edits", "warn")
    member.done("synapse-git", "team", "join", url, stdin=token.encode() + b"\n", cwd=member.home)
    owner.stop_hub()
    assert member.synapse(*RUN, "echo started").out == ""
    member.done("synapse-git", "agents", "install", "claude", "--user")
    SimulatedAgent.started(member).write("src/new.py")
    assert (member.repo / "src/new.py").exists()
    assert member.commit("docs/guide.md", "ben").code == 0
    owner.done("synapse-git", "hub", "start")
    assert resumed_at(member) == 500


def test_a_checkpoint_moves_to_an_owner_of_the_last_release(box, tmp_path):
    upstream = origin(box)
    with Host(tmp_path, "old") as owner, Host(tmp_path, "new") as member:
        Installation(tmp_path / "program", RELEASES[-1]).activate(owner)
        owner.clone(upstream)
        member.clone(upstream)
        fail_at(member, 500)
        assert join(member, *start_team(owner)).code == 0
        assert resumed_at(owner) == 500
        member.done("synapse-git", "claim", "-t", "mailing", "NEWS", agent="ben")
        leave(member)
        assert resumed_at(member) == 500


@pytest.mark.parametrize("words", [("hub", "stop"), ("team", "remove", NAMESPACE, "b")], ids=["away", "removed"])
def test_a_member_keeps_its_checkpoints_without_the_owner(team, words):
    """That holds for a failed task and for a held one, also after a restart. A finished task leaves none."""
    owner, member = team
    fail_at(member, 500)
    member.done("synapse-git", "run", "-t", "done", "docs", "--", "synapse-git", "checkpoint", "--data", "1")
    member.done("synapse-git", "claim", "-t", "login", "src", agent="ben")
    member.done("synapse-git", "checkpoint", "--data", "7", agent="ben")
    member.stop_hub()
    owner.done("synapse-git", *words)
    leave(member)
    assert resumed_at(member) == 500
    assert member.synapse("checkpoint", "--show", "-t", "login").json() == 7
    assert member.synapse("run", "-t", "done", "docs", "--", "synapse-git", "checkpoint", "--show").json() is None


def test_a_members_copy_never_revives_a_finished_task(team):
    owner, member = team
    fail_at(member, 500)
    owner.done("synapse-git", *RUN, "true")
    assert join(member, *invite(owner)).code == 0
    assert resumed_at(owner) is None
