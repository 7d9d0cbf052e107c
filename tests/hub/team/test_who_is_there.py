"""What an agent's prompt, `check` and a conflict's notice say about the branches of other machines."""

import json

import pytest

from synapse_git.client import hub_client
from tests.hub.team.hosts import pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle, until


@pytest.fixture
def team(box, tmp_path):
    """Host a has an uncommitted change of src/a.py on the branch fix-214, and host b has heard of it."""
    with pair(box, tmp_path, "--edits", "warn") as (a, b):
        a.done("sh", "-ec", "git switch -qc fix-214; echo retry >>src/a.py")
        until(lambda: changes(b))
        yield a, b


def changes(host):
    listed = host.synapse("check", ".", "--json").json()["unmerged"] or []
    return [(change["side"]["branch"], change["paths"], change["push_state"]) for change in listed]


def prompt(agent, text):
    return agent.event("UserPromptSubmit", prompt=text).told


def test_a_branch_of_the_same_name_on_another_machine_is_news(team):
    a, b = team
    b.done("git", "switch", "-qc", "fix-214")
    agent = SimulatedAgent.started(b)
    agent.write("notes.txt")
    told = prompt(agent, "Fix #214 and SECRET-77")
    assert "#214: branch fix-214 on another machine (a, changed " in told and "not pushed): src/a.py" in told
    settle(b, a)
    assert "SECRET" not in json.dumps(hub_client.query(a.env, "/v2/outlines").document)


def test_only_typed_claims_are_listed_in_a_greeting(team):
    a, b = team
    a.done("sh", "-ec", "echo '*.png lockable' >.gitattributes; echo boat >boat.png; git add .; git commit -qm boat")
    a.done("synapse-git", "claim", "src/b.py")
    until(lambda: b.synapse("check", "boat.png").code == 1)
    told = SimulatedAgent(b).start_session().told
    assert "src/b.py" in told and "boat.png" not in told and "--wait" not in told


def test_a_change_is_listed_once_until_this_checkout_has_it(team):
    a, b = team
    a.done("sh", "-ec", "git commit -qam retry; git push -qu origin HEAD")
    until(lambda: changes(b) == [("fix-214", ["src/a.py"], "pushed")])
    b.done("git", "fetch", "-q")
    a.write("src/b.py", "more\n")
    until(lambda: changes(b) == [("fix-214", ["src/a.py", "src/b.py"], "partly pushed")])
    b.done("git", "switch", "-q", "fix-214")
    assert changes(b) == [("fix-214", ["src/b.py"], "partly pushed")]


def test_a_conflicts_notice_says_that_the_other_change_is_pushed(team):
    a, b = team
    a.done("sh", "-ec", "git commit -qam retry; git push -qu origin HEAD")
    until(lambda: changes(b) == [("fix-214", ["src/a.py"], "pushed")])
    told = SimulatedAgent.started(b).append("src/a.py", "mine").told
    assert "Its change is pushed, but not fetched here." in told and "same task" in told


def test_a_squashed_branch_is_no_news_although_its_author_has_not_fetched(team):
    a, b = team
    a.done("sh", "-ec", r"printf '\0' >logo.png; git add .; git rm -q src/b.py; git commit -qm retry")
    until(lambda: changes(b) == [("fix-214", ["logo.png", "src/a.py", "src/b.py"], "not pushed")])
    same_changes = r"echo retry >>src/a.py; printf '\0' >logo.png; rm src/b.py"
    b.done("sh", "-ec", f"{same_changes}; git add .; git commit -qm squashed; git push -q")
    assert changes(b) == []
    assert "fix-214" not in prompt(SimulatedAgent.started(b), "#214 is back")
