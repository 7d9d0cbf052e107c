"""`land origin/main` is a pull beneath uncommitted work."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


@pytest.fixture
def behind(project):
    project.commit("seq 9 >n; echo '- old' >NEWS")
    project.sh("git clone -q . ../up; git remote add origin ../up; git fetch -q; git branch -qu origin/main")
    upstream(project, "seq 0 9 >n; echo '- theirs' >>NEWS")
    project.tests("false")
    return project


def upstream(project, script):
    project.sh(f"(cd ../up; {script}; git add -A; git commit -qm theirs); git fetch -q")


def working(project):
    agent = SimulatedAgent.started(project.box, project.root, route=OwnProcess)
    agent.event("UserPromptSubmit", prompt="work")
    return agent


def test_it_merges_without_tests_and_keeps_both_changelog_entries(behind):
    behind.commit("echo '- ours' >>NEWS")
    behind.sh("echo mine >>n")
    parents = behind.at("main origin/main")
    assert behind.outcome("origin/main", "--dry-run")["status"] == "planned"
    assert behind.outcome("origin/main")["status"] == "landed"
    assert behind.at("main^1 main^2") == parents
    assert behind.sh("sort NEWS; git diff --numstat") == "- old\n- ours\n- theirs\n1\t0\tn"
    assert behind.outcome("@{u}")["status"] == "already"


def test_pull_ff_is_respected_and_the_printed_rebase_works(behind):
    behind.sh("git config pull.ff false; synapse-git land origin/main")
    assert behind.at("main^2") == behind.at("origin/main")
    behind.commit("git config pull.ff only; echo ours >ours")
    upstream(behind, "echo more >more")
    behind.sh(behind.outcome("origin/main")["fix"].partition(": ")[2])
    assert behind.at("main^") == behind.at("origin/main")


def test_a_working_agents_commit_is_not_rebased_even_after_its_own_rebase(behind):
    behind.sh("git config pull.rebase true")
    agent = working(behind)
    agent.write("ours")
    agent.run("git add ours && git commit -qm ours && synapse-git land origin/main")
    assert behind.at("main^") == behind.at("origin/main")
    upstream(behind, "echo more >more")
    refused = behind.outcome("origin/main")
    assert agent.name in refused["detail"]
    behind.sh("git -C ../up config receive.denyCurrentBranch updateInstead")
    for line in refused["fix"].splitlines():
        behind.sh(line.partition(":  ")[2])
    agent.event("Stop")
    assert behind.outcome("origin/main")["status"] == "landed"
    assert behind.at("main") == behind.at("origin/main")
    agent.exit()


def test_the_persons_edit_and_the_setting_need_an_approval_also_from_a_script(behind):
    agent = working(behind)
    assert not agent.dry_run("synapse-git land origin/main").question
    behind.sh("git config synapse.land.agents ask")
    assert "set to ask" in agent.dry_run("synapse-git land origin/main").question
    behind.sh("git config synapse.land.agents allow; echo mine >>n; echo 'synapse-git land origin/main' >../pull")
    assert "the user's uncommitted edits" in agent.dry_run("synapse-git land origin/main").question
    assert "the user's uncommitted edits" in agent.run("sh ../pull", check=False).text
    assert behind.at("main") != behind.at("origin/main")
    agent.exit()
