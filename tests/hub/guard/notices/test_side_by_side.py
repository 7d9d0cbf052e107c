"""Tests that notices and the log are accurate and not repeated while several agents share one checkout."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


@pytest.fixture
def agents(box, repo):
    box.write("text", "".join(f"line {number}\n" for number in range(1, 41)))
    box.done("sh", "-ec", "git add .; git commit -qm text; git init -q --bare ../origin.git")
    box.done("sh", "-ec", "git remote add origin ../origin.git; git push -qu origin main")
    pair = [SimulatedAgent.started(box, env={ATTENDED: "1"}) for _ in range(2)]
    for agent in pair:
        agent.event("UserPromptSubmit", prompt="edit the text")
    return pair


def test_a_push_warns_only_about_another_agents_commit_and_is_not_refused(box, agents):
    ana, ben = agents
    ana.edit("text", "line 10\n", "ten\n")
    ben.edit("text", "line 30\n", "thirty\n")
    assert "warning" not in ben.run("synapse-git commit -m thirty && git push -q").text
    ana.run("git commit -qam ten")
    ana.edit("text", "line 20\n", "twenty\n")
    assert "warning" in ben.run("git push -q").text
    said = box.done("synapse-git", "log") + ana.heard_by_next_call()
    assert "warned about a push" in said and "began a push" in said and "refused" not in said


def test_a_push_of_a_third_agents_commit_does_not_warn_of_uncommitted_lines(box, agents):
    ana, ben = agents
    cleo = SimulatedAgent.started(box)
    ana.edit("text", "line 10\n", "ten\n")
    cleo.edit("text", "line 30\n", "thirty\n")
    cleo.run("synapse-git commit -m thirty")
    assert "warning" not in ben.run("git push -q").text


def test_a_notice_omits_line_numbers_if_some_changes_are_already_committed(box, agents):
    ana, ben = agents
    ana.edit("text", "line 10\n", "ten\n")
    ben.edit("text", "line 20\n", "twenty\n")
    ben.run("synapse-git commit -m twenty")
    SimulatedAgent.started(box).edit("text", "line 30\n", "thirty\n")
    assert "changed text." in ana.heard_by_next_call()


def test_an_approved_deletion_names_its_commits_once_and_is_logged_after_the_approval(box, agents):
    ana, ben = agents
    ana.run("git switch -qc fee && echo fee >>text && git commit -qam 'Add a fee' && git push -q origin fee")
    ana.run("echo tax >>text && git commit -qam 'Add a tax' && git switch -q main")
    ana.event("Stop")
    ben.run("git merge -q --ff-only fee")
    assert ben.dry_run("git branch -qD fee && git reset --hard HEAD~2").refusal.count("Add a tax") == 1
    box.done("git", "reset", "-q", "--hard", "HEAD~2")
    command = "git branch -qD fee && git push -q origin --delete fee && git commit -q --allow-empty -m Tidied"
    assert ben.dry_run(command).refusal.count("Add a fee") == 1
    assert ben.run(command, yes=True).question.count("Add a fee") == 1
    log = box.done("synapse-git", "log")
    assert log.index("was allowed by") < log.index("Tidied") < log.index("as approved")
    assert "took away" not in log


def test_a_revert_keeps_its_writer_after_a_soft_reset(box, agents):
    ana, _ = agents
    ana.run("echo new >new && echo more >>text && git add . && git commit -qm more")
    ana.run("git revert --no-edit HEAD")
    ana.run("git reset -q --soft HEAD~")
    assert {"-more", "-new"} <= set(box.done("synapse-git", "diff", ana.name).splitlines())
    ana.run("git reset -q --hard")
    box.done("git", "-c", "core.hooksPath=/dev/null", "revert", "--no-edit", "--signoff", "HEAD")
    ana.run("git reset -q --soft HEAD~")
    assert "-more" in box.done("synapse-git", "diff", "you")


def test_after_a_split_only_the_remaining_agent_is_warned_of_the_conflict(agents):
    ana, ben = agents
    ana.edit("text", "line 10\n", "line 10\nby ana\n")
    ben.edit("text", "line 10\n", "line 10\nby ben\n")
    ana.run("synapse-git split topic")
    until(lambda: "conflict with branch topic" in ben.heard_by_next_call())
    assert "conflict with branch topic" not in ana.heard_by_next_call()


def test_an_agent_is_not_reminded_of_a_message_that_its_hook_shows(agents):
    ana, ben = agents
    ana.run(f"synapse-git send --to {ben.name} 'mind the gap'")
    read = ben.run("synapse-git status").text
    assert "mind the gap" in read and "inbox" not in read


def test_release_names_the_agent_that_was_waiting(box, repo):
    box.done("synapse-git", "claim", "src", "docs", agent="ana")
    with ThreadPoolExecutor() as pool:
        wait = pool.submit(box.synapse, "claim", "--wait", "60", "src/a.py", agent="ben")
        until(lambda: box.synapse("status", "--json").json()["waits"])
        assert "ben" not in box.done("synapse-git", "release", "docs", agent="ana")
        assert "ben was waiting for it" in box.done("synapse-git", "release", "src", agent="ana")
        assert wait.result().code == 0


def test_conflicts_reports_changelog_entries_that_only_land_can_merge(box, repo):
    box.write("CHANGELOG.md", "# Changes\n\n- old\n")
    box.done("sh", "-ec", "git add .; git commit -qm log")
    for name in ("one", "two"):
        box.done("sh", "-ec", f"git worktree add -q ../{name}; echo '- {name}' >>../{name}/CHANGELOG.md")
    said = box.done("synapse-git", "conflicts")
    assert "git merge would stop at new entries in CHANGELOG.md" in said and "cleanly" not in said
    assert json.loads(box.done("synapse-git", "conflicts", "--json"))["resolved_by_land"] == ["CHANGELOG.md"]


def test_turns_lists_no_commit_that_the_agent_has_only_rebased(box, agents):
    ana, ben = agents
    ana.run("git switch -qc side && git commit -q --allow-empty -m base && git switch -q main")
    ana.run("echo more >>text && git commit -qam more")
    ana.event("Stop")
    ben.run("git rebase -q side && git commit -q --allow-empty -m own")
    (turn,) = box.synapse("turns", ben.name, "--json").json()["turns"]
    assert turn["commits"] == box.done("git", "rev-parse", "HEAD").split()
