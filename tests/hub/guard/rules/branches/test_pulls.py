"""Tests that a pull is allowed beside a working agent unless it harms that agent, and that the advice works."""

import re

import pytest

from tests.simulated_agent.agent import SimulatedAgent

MERGING_PULL = "git pull --no-rebase --no-edit"


@pytest.fixture
def agents(box, repo):
    """A puller with one unpushed commit, and a working agent with an uncommitted line in `text`."""
    box.write("text", "".join(f"line {number}\n" for number in range(1, 41)))
    box.done("sh", "-ec", "git add .; git commit -qm text; git clone -q --bare . ../origin.git")
    box.done("sh", "-ec", "git remote add origin ../origin.git; git push -qu origin main")
    box.done("git", "clone", "-q", "../origin.git", "../colleague")
    puller, writer = SimulatedAgent.started(box), SimulatedAgent.started(box)
    puller.event("UserPromptSubmit", prompt="push the fix")
    puller.run("echo fix >>src/a.py && git commit -qam fix")
    writer.event("UserPromptSubmit", prompt="edit the text")
    writer.edit("text", "line 10\n", "ten\n")
    puller.heard_by_next_call()
    writer.heard()
    return puller, writer


def colleague_changes(box, path, *, fetched=True):
    box.done("sh", "-ec", f"cd ../colleague; git pull -q; echo more >>{path}; git commit -qam more; git push -q")
    if fetched:
        box.done("git", "fetch", "-q")


def advised_command(text, start):
    """Return the advised command in ``text`` that begins with the pattern ``start``."""
    return re.search(f"  ({start}.*)", text)[1]


def test_only_pulls_that_leave_the_working_agent_alone_are_allowed(box, agents):
    puller, writer = agents
    colleague_changes(box, "src/b.py")
    for options in ("", "origin", "origin main", "--ff-only", "--rebase --no-rebase", "--rebase=false"):
        assert puller.dry_run(f"git pull {options}").decision == "allow", options
    for command in (
        "git pull --no-rebase --rebase",
        "git pull --no-commit",
        "git -c branch.main.rebase=true pull",
        "git merge --autostash origin/main",
        "git rebase origin/main",
        "git stash && git pull && git stash pop",
    ):
        way = advised_command(puller.dry_run(command).refusal, "git (pull|merge)")
        assert puller.dry_run(way).decision == "allow", command

    writer.run("git add text")
    assert "text are in its way" in puller.dry_run(MERGING_PULL).refusal
    writer.run("git reset -q && synapse-git claim -t b src/b.py")
    assert "src/b.py" in puller.dry_run(MERGING_PULL).refusal
    refusal = puller.dry_run("git pull --rebase").refusal
    assert "check --wait" in refusal and "synapse-git land" not in refusal and "--no-rebase" not in refusal
    writer.run("synapse-git release -t b && synapse-git claim docs")
    assert "synapse-git land" in puller.dry_run("git pull --rebase").refusal
    written = (box.cwd / "text").stat().st_mtime_ns
    puller.run(advised_command(puller.dry_run("git pull --rebase origin main").refusal, "git pull") + " && git push -q")
    assert (box.cwd / "text").stat().st_mtime_ns == written


def test_no_merge_is_advised_for_a_linear_history_or_at_a_conflict(box, agents):
    puller, _ = agents
    colleague_changes(box, "src/b.py")
    for key, value, way in (("pull.rebase", "true", "land origin/main"), ("pull.ff", "only", "check --wait")):
        box.done("git", "config", key, value)
        refusal = puller.dry_run("git pull --rebase").refusal
        assert way in refusal and "--no-rebase" not in refusal
        box.done("git", "config", "--unset", key)
    colleague_changes(box, "src/a.py")
    for command in (MERGING_PULL, "git pull --rebase"):
        assert "git worktree add" in puller.dry_run(command).refusal


def test_a_pull_that_fails_over_a_working_agents_file_advises_land(box, agents):
    puller, writer = agents
    colleague_changes(box, "text", fetched=False)
    written = (box.cwd / "text").stat().st_mtime_ns
    way = advised_command(puller.run(MERGING_PULL, check=False).told, "synapse-git land")
    was_rewritten = (box.cwd / "text").stat().st_mtime_ns != written  # that depends on the version of Git
    assert ("rewritten text" in writer.heard_by_next_call()) == was_rewritten
    assert way == "synapse-git land origin/main"
    for command in (MERGING_PULL, "git merge origin/main", "git pull --rebase --autostash"):
        refusal = puller.dry_run(command).refusal
        assert way in refusal and "synapse-git send" not in refusal
    puller.run(f"{way} && git push -q")
    assert {"ten", "more"} <= set((box.cwd / "text").read_text().splitlines())


def test_both_agents_are_notified_of_an_unforeseen_conflict_while_it_lasts(box, agents):
    puller, writer = agents
    late = SimulatedAgent.started(box)
    colleague_changes(box, "src/a.py", fetched=False)
    told = puller.run(MERGING_PULL, check=False).told
    assert "conflict in src/a.py" in writer.heard_by_next_call()
    assert writer.heard_by_next_call() == ""
    puller.run(advised_command(told, "git merge --abort"))
    assert "has stopped at" not in late.heard_by_next_call()
    assert "ten\n" in (box.cwd / "text").read_text()


def test_both_agents_are_notified_when_a_pull_changes_a_claimed_file(box, agents):
    puller, writer = agents
    puller.run("git push -q")
    writer.run("synapse-git claim src/b.py")
    colleague_changes(box, "src/b.py", fetched=False)
    told = puller.run("git pull --ff-only").told
    assert f"src/b.py, claimed by {writer.name}" in told
    assert "src/b.py" in writer.heard_by_next_call()
    writer.run(re.search("git restore.*", told)[0])
    assert "more" not in (box.cwd / "src/b.py").read_text()


def test_a_partial_clone_that_lacks_the_new_versions_is_still_checked(box, agents):
    puller, _ = agents
    box.done("git", "-C", "../origin.git", "config", "uploadpack.allowFilter", "true")
    for path in ("src/a.py", "text"):
        colleague_changes(box, path, fetched=False)
    box.done("git", "fetch", "-q", "--filter=blob:none", "origin")
    for command in ("git pull --rebase --autostash", "git merge origin/main"):
        assert "text are in its way" in puller.dry_run(command).refusal


def fetch_without_trees(box):
    box.done("git", "-C", "../origin.git", "config", "uploadpack.allowFilter", "true")
    box.done("git", "remote", "set-url", "origin", f"file://{box.cwd.parent}/origin.git")
    box.done("git", "fetch", "-q", "--filter=tree:0", "origin")


def test_a_line_is_still_checked_if_the_fetched_trees_are_missing(box, agents):
    puller, _ = agents
    colleague_changes(box, "src/b.py", fetched=False)
    fetch_without_trees(box)
    land = "git fetch -q && synapse-git land origin/main"
    for command in (land, "synapse-git land --rebase origin/main", "git cherry-pick origin/main"):
        assert puller.dry_run(command).decision == "allow"
        assert "text" in puller.dry_run(f"{command}; echo >text").refusal
    assert puller.run(land).was_checked
    assert "more" in (box.cwd / "src/b.py").read_text()


def test_landing_beneath_the_users_edit_needs_approval_in_a_treeless_clone(box, agents):
    puller, _ = agents
    puller.event("Stop")
    box.done("sed", "-i.bak", "s/^line 20$/mine/", "text")
    puller.event("UserPromptSubmit", prompt="update the branch")
    colleague_changes(box, "text", fetched=False)
    fetch_without_trees(box)
    assert not puller.run("synapse-git land origin/main", check=False).ok
    assert "more" not in (box.cwd / "text").read_text()
    assert "the user's uncommitted edits" in puller.run("synapse-git land origin/main", yes=True).question
    assert {"mine", "more"} <= set((box.cwd / "text").read_text().splitlines())


def test_land_is_not_advised_if_it_conflicts_with_the_uncommitted_lines(box, agents):
    puller, writer = agents
    writer.edit("text", "line 40\n", "forty\n")
    colleague_changes(box, "text")
    refusal = puller.dry_run(MERGING_PULL).refusal
    assert "check --wait" in refusal and "synapse-git land" not in refusal


@pytest.mark.parametrize("branch", ["main", "feature"])
def test_amending_a_commit_that_another_agent_has_pushed_is_refused(box, agents, branch):
    maker, neighbour = agents
    amend = "git commit --amend -qm better"
    box.done("git", "checkout", "-qB", branch)
    maker.heard_by_next_call()  # of the switch, or its next commit would be refused for that
    assert maker.dry_run(amend).decision == "allow"
    neighbour.run(f"git push -qu origin {branch}")
    for command in (amend, "synapse-git commit --amend --no-edit"):
        assert "Make a new commit" in maker.dry_run(command).refusal
    if branch == "feature":
        for option in ("-f", "--force-with-lease"):
            assert maker.dry_run(f"{amend} && git push {option}").decision == "allow"
    maker.run(f"echo more >>src/a.py && git commit -qm more src/a.py && {amend} && git push -q")
    assert maker.dry_run(amend).decision == "allow"
    assert "already pushed" in maker.dry_run(f"{amend} && synapse-git land origin/{branch}").refusal
