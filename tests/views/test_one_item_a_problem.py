"""Test that each problem gives exactly one "needs you" item, and that harmless events give none."""

import time

import pytest

from synapse_git.agents.agent_tasks import AgentTask
from tests.simulated_agent.agent import SimulatedAgent
from tests.support import shop
from tests.support.shop import as_person

MERGES = ["git merge -q --no-edit {}", "git merge -q --squash {} && git commit -qm squashed"]


def items(box):
    return box.synapse("status", "--json").json()["needs_you"]


def test_a_failed_turn_with_changes_is_one_item_until_its_branch_lands(box):
    shop.create(box)
    agent = shop.in_worktree(box, "search", "Add a search")
    agent.write("search.py")
    agent.run("git add . && git commit -qm search")
    agent.event("StopFailure", error="rate_limit")
    assert [(item["kind"], item["turns"], item["detail"]) for item in items(box)] == [("error", [1], "rate limit")]
    box.done("synapse-git", "land", "search")
    assert items(box) == []


@pytest.mark.parametrize("merge", MERGES)
def test_only_a_merge_after_the_failed_turn_clears_its_item(box, merge):
    shop.create(box)
    agent = shop.in_worktree(box, "search", "Add a search")
    agent.write("search.py")
    agent.run("git add . && git commit -qm search")
    as_person(box, "git merge -q search")
    agent.event("StopFailure", error="rate_limit")
    assert [item["kind"] for item in items(box)] == ["error"]
    agent.write("more.py")
    agent.run("git add . && git commit -qm more")
    agent.event("StopFailure", error="rate_limit")
    time.sleep(1)  # the reflog has whole seconds
    (item,) = items(box)
    as_person(box, merge.format("search"))
    assert items(box) == []
    box.done("git", "worktree", "remove", item["root"])
    box.done("git", "branch", "-D", "search")
    assert items(box) == []


@pytest.mark.parametrize("merge", MERGES)
def test_a_failed_landing_replaces_the_conflict_item_until_merged(box, merge):
    """The conflict is not textual: the branch calls a function that main has renamed."""
    shop.create(box)
    box.write("prices.py", "def clamp(price):\n    return price\n")
    as_person(box, "git add . && git commit -qm prices && git worktree add -q ../own")
    box.write("../own/sale.py", "from prices import clamp\n\nclamp(1)\n")
    box.write("prices.py", "def limit(price):\n    return price\n")
    as_person(box, "git commit -qam rename && cd ../own && git add . && git commit -qm sale")
    assert [item["kind"] for item in items(box)] == ["conflict"]
    as_person(box, "git config synapse.land.test false; synapse-git land own")
    assert [item["kind"] for item in items(box)] == ["failed_landing"]
    as_person(box, "git worktree remove ../own && " + merge.format("own"))
    assert items(box) == []


def test_the_users_edit_of_their_own_claimed_file_causes_no_warning(box):
    shop.create(box)
    agent = SimulatedAgent.started(box)
    box.done("synapse-git", "claim", "README.md")
    box.write("README.md", "# Mine\n")
    agent.run("true")
    status = box.synapse("status").text
    assert "README.md" in status and "somebody changed" not in status and "inbox" not in status


@pytest.mark.parametrize("prompt", ["fix the login", "ok, now add tests", "ログインを直して"])
def test_a_short_prompt_is_the_task_unless_it_is_a_mere_reply(prompt):
    assert AgentTask("first").with_prompt(prompt).with_prompt("Yes, go ahead!").shown == prompt
