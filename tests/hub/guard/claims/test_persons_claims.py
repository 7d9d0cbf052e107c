"""Tests claims in the user's own name: the user's agents need approval, and then work under the claim."""

import pytest

from tests.hub.team.hosts import pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.waiting import until


def claim(box, *options):
    box.done("synapse-git", "claim", "src", "-t", "rewrite", *options)


@pytest.mark.parametrize("is_member", [False, True])
def test_one_approval_covers_the_sessions_edits_and_commits_under_that_claim(box, claude):
    agent = claude("one")
    claim(box)
    assert "has claimed src (task rewrite)" in agent.append("src/a.py", check=False).question
    checked = agent.run("synapse-git check src/b.py", check=False).result
    assert checked.code == 1 and "the user is asked" in checked.text
    assert agent.append("src/a.py", yes=True).question
    agent.run("synapse-git check src/b.py")
    box.stop_hub()
    box.done("synapse-git", "renew", "-t", "rewrite")
    agent.run("echo more >>src/b.py")
    assert [held["task_id"] for held in box.synapse("status", "--json").json()["claims"]] == ["rewrite"]
    box.write("src/by_hand.py")
    agent.run("git commit -qam rewrite")
    assert "foreign" not in box.done("synapse-git", "log", "--json")
    box.done("synapse-git", "release", "-t", "rewrite")
    claim(box)
    assert agent.append("src/a.py", check=False).question


def test_each_session_needs_approval_and_cannot_change_the_others_lines(box, claude):
    first, second = claude("one"), claude("two")
    claim(box)
    first.edit("src/a.py", "a = 1\n", "a = 1\nfirst = 1\n", yes=True)
    assert second.edit("src/a.py", "a = 1\n", "second = 1\na = 1\n", yes=True).question
    assert "SCOPE_CONFLICT" in second.edit("src/a.py", "first = 1\n", "", check=False).refusal
    assert "SCOPE_CONFLICT" in second.run("git commit -qam both", check=False).text


def test_the_users_claim_does_not_make_an_agent_hear_of_refusals(box, claude):
    claim(box)
    agent = claude("one")
    agent.run("git switch -c rewrite")
    assert "refused" not in agent.heard()


def test_landing_changes_to_claimed_paths_needs_approval(box, claude):
    box.done("git", "config", "synapse.land.agents", "allow")
    box.done("sh", "-ec", "git switch -qc fix; echo fix >>src/a.py; git commit -qam fix; git switch -q main")
    claim(box)
    agent = claude("one")
    assert agent.run("synapse-git land fix", check=False).result.code == 1
    assert "has claimed src" in agent.run("synapse-git land fix", yes=True).question
    assert "fix" in box.done("git", "show", "main:src/a.py")


def test_a_claim_under_an_explicit_agent_name_still_refuses_edits(box, claude):
    claim(box, "--agent", "ana")
    assert "SCOPE_CONFLICT" in claude("one").append("src/a.py", check=False).refusal


def test_a_commit_needs_approval_and_the_question_names_the_users_edits(box, claude):
    agent = claude("one")
    claim(box)
    agent.run_script("echo unseen >>src/a.py")
    assert "has claimed" in agent.run("git commit -qam all", check=False).question
    box.write("docs/guide.md")
    script = box.write("commit.sh", "git commit -qam all", cwd=box.home)
    assert "has claimed" in agent.run(f"sh {script}", check=False).result.text
    question = agent.run(f"sh {script}", check=False).question
    assert "has claimed" in question and "edits in docs/guide.md" in question
    assert "has claimed" in agent.run("synapse-git commit -m own", check=False).text
    assert "docs/guide.md" not in agent.run("synapse-git commit -m own", yes=True).question
    assert box.done("git", "status", "--porcelain") == " M docs/guide.md\n"


def test_an_agent_that_cannot_ask_is_refused_until_the_user_runs_allow(box, repo):
    """`synapse-git allow` shows both the claim and the work that would be discarded."""
    box.done("synapse-git", "agents", "install", "codex")
    agent = SimulatedAgent(box, repo, program="codex", route=InstalledHooks)
    claim(box)
    box.write("src/a.py")
    assert "synapse-git allow" in agent.dry_run("git restore src/a.py").refusal
    shown = box.done("synapse-git", "allow")
    assert "has claimed" in shown
    assert "would discard" in shown
    assert not agent.dry_run("git restore src/a.py").refusal
    assert not agent.begin_edit(repo / "src/b.py").refusal


def test_a_team_members_claim_keeps_colleagues_agents_out(box, tmp_path):
    """The team uses locking. Plain `status` shows a colleague's explicit claim."""
    with pair(box, tmp_path / "team") as (owner, member):
        claim(member)
        agent = SimulatedAgent(member)
        assert agent.append("src/a.py", yes=True).question
        agent.run("git commit -qam rewrite")
        agent.end_session()
        assert "SCOPE_CONFLICT" in SimulatedAgent(owner).append("src/a.py", check=False).refusal

        owner.done("synapse-git", "claim", "docs", "-t", "manual")
        until(lambda: "manual" in member.done("synapse-git", "status", "--all-hosts"))
        assert "manual" in member.done("synapse-git", "status")
