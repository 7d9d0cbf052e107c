"""Tests that a step of a command line is assumed to have succeeded only by the steps that follow its ``&&``."""

import random

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def agent(box, repo):
    """An agent with an uncommitted line, in a repository where the user has a stash entry."""
    box.done("sh", "-c", "echo mine >>src/b.py; git stash -q")
    agent = SimulatedAgent.started(box)
    agent.append("src/a.py")
    return agent


def test_a_pop_is_allowed_only_if_the_stash_before_it_must_succeed(agent):
    for line in (
        "git stash && make test && git stash pop",
        "git stash && { make test; git stash pop; }",
        "(cd src && git stash -q) && sh -c 'make; git stash drop'",
    ):
        assert not agent.dry_run(line).refusal, line
    for line in (
        "git stash push -- src/a.py src/new.py; make test; git stash pop",
        "git stash\ngit stash drop",
        "git stash | tail -1 && git stash pop",
        "git stash || true && git stash pop",
        "make && git stash; git stash pop",
        "git stash && make || git stash pop",
    ):
        outcome = agent.dry_run(line)
        assert (outcome.decision, "may take" in outcome.refusal) == ("ask", True), line


def test_entries_are_counted_as_the_line_pushes_and_pops_them(agent):
    for line in ("git stash && git stash pop && git stash pop", "git stash && git stash drop stash@{1}"):
        assert agent.dry_run(line).decision == "ask", line
    agent.run("git stash -q")
    assert not agent.dry_run("git stash drop").refusal
    assert agent.dry_run("git stash drop; git stash drop").decision == "ask"


def test_an_unpredictable_command_line_asks_if_it_may_take_anothers_entry(box, agent):
    lines = (
        "git stash && git stash && git stash pop && git stash pop",
        "git stash && make >out.txt && git stash && git stash pop && git stash pop",
        "git commit -am done && git stash && git stash pop",
        "git restore src && git stash && git stash drop",
        'git stash push -- "$X" && git stash pop',
        'git stash && git -C "$X" stash pop && git stash pop',
        'git stash drop "$X"',
        "git stash; make; git stash apply",
        "git stash && while git stash drop; do :; done",
        "git stash && for i in $X; do git stash pop; done",
        "git stash; " * 30 + "git stash pop",
    )
    for line in lines:
        assert agent.dry_run(line).decision == "ask", line
    box.done("git", "stash", "clear")
    for line in lines:
        assert not agent.dry_run(line).refusal, line


def test_a_command_line_that_takes_only_its_own_entries_is_allowed(box, agent):
    agent.append("docs/guide.md")
    agent.run("git worktree add -q ../other")
    for line in (
        "git stash && make && git stash pop && git stash && make && git stash pop",
        "git stash push src && git stash push docs && git stash pop 1 && git stash pop",
        "git stash && echo x >>src/b.py && git stash && git stash drop && git stash pop",
        "rm -rf build /tmp/no-such-file && git stash && make >out.txt && git stash apply && git stash drop",
        "git stash && git pull --rebase --autostash && git stash pop refs/stash@{0}",
        "git stash && git -C ../other stash pop",
        "for i in $X; do git stash && make && git stash pop; done",
    ):
        assert not agent.dry_run(line).refusal, line
    assert agent.dry_run("git stash && git -C ../other stash pop && git stash pop").decision == "ask"


def test_no_allowed_random_command_line_takes_the_users_entry(box, agent):
    entry = box.done("git", "rev-parse", "stash")
    steps = ["git stash"] * 7 + ["git stash pop", "git stash apply", "git stash drop", "git stash drop 1"]
    steps += ["git stash push docs", "git restore .", "git commit -am x", "echo x >>src/a.py", "false"]
    chance = random.Random(1)
    allowed = 0
    for _ in range(60):
        line = "echo x >>src/a.py"
        for step in [*chance.choices(steps, k=chance.randint(1, 4)), "git stash pop"]:
            line += chance.choice([" && "] * 6 + ["; ", " || "]) + step
        if agent.run(line, check=False).decision != "allow":
            continue
        allowed += 1
        left = box.done("git", "stash", "list", "--format=%H").split()
        assert left[-1:] == entry.split(), line
        box.done("sh", "-c", "git stash drop; " * (len(left) - 1) + "git reset --hard")
    assert allowed >= 10


@pytest.mark.parametrize("keeps", ["git branch main side", "git merge side", "git push origin side"])
def test_deleting_a_branch_is_allowed_only_once_its_commits_are_safe(box, repo, keeps):
    box.done("sh", "-c", "git switch -qc side; echo side >side.txt; git add .; git commit -qm side; git switch -q -")
    agent = SimulatedAgent.started(box)
    assert not agent.dry_run(f"{keeps} && git branch -D side").refusal
    assert "join them with &&" in agent.dry_run(f"{keeps}; git branch -D side").refusal


def test_a_pop_is_checked_if_a_file_is_stashed_tracked_and_untracked(box, agent):
    box.done("sh", "-c", "git mv src/b.py src/moved.py; echo new >src/b.py; git stash -qu")
    assert "the user's stash" in agent.dry_run("git stash pop && echo more >>src/b.py").refusal
