"""A squash by ``git reset`` onto a branch that has moved on must not revert what that branch has gained."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

LINES = "".join(f"line {number}\n" for number in range(20))


@pytest.fixture
def agent(box, claude):
    """An agent with two commits on the branch `task`.

    Since that branch began, main has gained a file, and has changed a line in one of the agent's files.
    """
    box.write("long.txt", LINES)
    box.done("sh", "-c", "git add . && git commit -qm long && git branch task")
    box.write("long.txt", LINES.replace("line 3\n", "colleague\n"))
    box.write("new [1].md")
    box.done("sh", "-c", "git add . && git commit -qm colleague && git switch -q task")
    agent = claude("one")
    for path in ("src/a.py", "long.txt"):
        agent.append(path)
        agent.run("git commit -qam step")
    return agent


@pytest.mark.parametrize(
    "calls",
    [
        ["git reset --soft main && git commit -qm all"],
        ["git reset --soft main", "git commit -qm all"],
        ["git reset -q main", "git commit -qm part src/a.py", "git add -A && git commit -qm all"],
    ],
    ids=["one call", "later call", "mixed"],
)
def test_an_agent_is_refused_and_the_advice_squashes_only_its_work(box, agent, calls):
    merge_base = box.done("git", "merge-base", "HEAD", "main").strip()
    for command in calls[:-1]:
        agent.run(command)
    refused = agent.run(calls[-1], check=False)
    said = refused.refusal or refused.result.text
    assert "long.txt" in said
    assert "new [1].md" in said
    advice = said.partition("commit again:  ")[2].splitlines()[0]
    assert advice.endswith(merge_base)
    agent.run(f"{advice} && git commit -qam all")
    assert box.done("git", "diff", "--name-only", "main...task").split() == ["long.txt", "src/a.py"]


def test_a_commit_of_the_agents_own_lines_reverts_nothing(box, agent):
    agent.run("git reset --soft main")
    agent.run("synapse-git commit -m all")
    assert "colleague" in box.done("git", "show", "HEAD:long.txt")
    box.done("git", "show", "HEAD:new [1].md")


def test_an_agent_whose_git_runs_no_hooks_is_refused_before_the_call(box, repo, agent):
    agent.end_session()
    gemini = SimulatedAgent.started(box, repo, program="gemini")
    assert "would take out" in gemini.begin_command("git reset --soft main && git commit -m all").refusal


def test_the_user_is_only_warned(box, agent):
    box.done("git", "reset", "--soft", "main")
    done = box.git("commit", "-qm", "all")
    assert done.code == 0
    assert done.text.count("warning: this commit takes out") == 1


def test_ordinary_squashes_and_deliberate_removals_are_allowed(agent):
    agent.run("git reset --soft HEAD~2 && git commit -qm all")
    agent.edit("src/a.py", "by an agent", "amended")
    agent.run("git commit -qa --amend --no-edit")
    agent.run("git reset --soft 'HEAD@{1}' && git commit -qm 'no amend'")
    agent.run("git reset --hard main")
    agent.edit("long.txt", "colleague", "line 3")
    agent.run("git commit -qam 'on purpose'")


def test_a_squash_is_allowed_once_the_files_have_mains_changes(agent):
    agent.run("git reset --soft main")
    agent.edit("long.txt", "line 3\n", "colleague\n")
    agent.run("git commit -qm all long.txt src/a.py")


def test_an_override_is_logged(box, agent):
    agent.run("git reset --soft main")
    agent.run_script("SYNAPSE_OVERRIDE='meant to go' git commit -qm all")
    assert box.done("synapse-git", "log").count("meant to go") == 1
