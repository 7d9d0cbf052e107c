"""What becomes of a machine's name, messages and claims once it is removed or has stopped."""

import re

import pytest

from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, invite, join, pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle, until


@pytest.fixture
def newcomer(team, tmp_path):
    """A machine with a clone, which has not joined yet."""
    with Host(tmp_path, "c") as host:
        host.clone(team[0].done("git", "remote", "get-url", "origin").strip())
        yield host


def inbox_after_marker(owner, member, agent):
    """Return the agent's inbox on the machine called b, once all earlier messages have arrived there."""
    owner.done("synapse-git", "send", "--to", f"b/{agent}" if agent else "b", "marker")
    until(lambda: "marker" in member.synapse("inbox", agent=agent).out, PROMPTLY_S)
    return member.synapse("inbox", agent=agent).out


def hand_over(owner, task):
    owner.done("synapse-git", "claim", f"{task}.py", "-t", task, agent="ana")
    owner.done("synapse-git", "handoff", "-t", task, "--to", "b/kim", agent="ana")


def test_a_new_machine_gets_nothing_of_a_removed_namesake(team, newcomer):
    owner, member = team
    member.done("synapse-git", "claim", "docs", "-t", "words", agent="ben")
    member.stop_hub()
    for recipient in ("b", "b/kim"):
        owner.done("synapse-git", "send", "--to", recipient, "private")
    hand_over(owner, "before")
    assert "before" in owner.done("synapse-git", "team", "remove", NAMESPACE, "b")
    owner.done("synapse-git", "send", "--to", "b/kim", "private")
    hand_over(owner, "after")
    newcomer.name = "b"
    assert join(newcomer, *invite(owner)).code == 0
    for agent in ("", "kim", "ben"):
        assert not re.search("private|before|after|words", inbox_after_marker(owner, newcomer, agent))
    for agent, task in (("kim", "before"), ("kim", "after"), ("ben", "words")):
        assert newcomer.synapse("checkpoint", "-t", task, "--data", "1", agent=agent).code != 0
    owner.done("synapse-git", "claim", "before.py", "after.py", agent="ana")


def test_a_member_that_joins_again_keeps_its_messages_and_claims(team):
    owner, member = team
    member.stop_hub()
    owner.done("synapse-git", "send", "--to", "b/kim", "private")
    hand_over(owner, "login")
    assert join(member, *invite(owner)).code == 0
    assert "private" in inbox_after_marker(owner, member, "kim")
    member.done("synapse-git", "checkpoint", "-t", "login", "--data", "1", agent="kim")


def test_a_task_that_was_handed_over_outlasts_the_givers_leaving(team):
    owner, member = team
    member.done("synapse-git", "claim", "src", "-t", "login", agent="ben")
    member.done("synapse-git", "handoff", "-t", "login", "--to", "a/kim", agent="ben")
    member.done("synapse-git", "team", "leave")
    owner.done("synapse-git", "checkpoint", "-t", "login", "--data", "1", agent="kim")


def test_a_removed_machines_claim_keeps_its_holders_name(team, newcomer):
    owner, member = team
    assert join(newcomer, *invite(owner)).code == 0
    member.done("synapse-git", "claim", "src", agent="kim")
    owner.done("synapse-git", "team", "remove", NAMESPACE, "b")
    owner.done("synapse-git", "hub", "restart")
    settle(newcomer)
    for host in (owner, newcomer):
        for words in (("check", "src/a.py"), ("claim", "src/a.py"), ("status", "--all-hosts")):
            shown = host.synapse(*words).text
            assert "b/kim" in shown and "a/b/kim" not in shown


def test_the_user_is_told_how_to_free_a_stopped_machines_edit(box, tmp_path):
    with pair(box, tmp_path, "--edits", "lock") as (owner, member):
        member.done("synapse-git", "agents", "install", "claude", "--user")
        SimulatedAgent.started(member).write("src/new.py")
        member.stop_hub()
        refused = owner.synapse("claim", "src/new.py")
        owner.done("sh", "-c", re.search(r"synapse-git release .*--reason WHY", refused.err)[0])
        assert [claim["status"] for claim in owner.synapse("status", "--json").json()["claims"]] == ["revoked"]
