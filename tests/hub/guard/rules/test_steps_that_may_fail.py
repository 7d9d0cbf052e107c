"""A step counts as having succeeded only for the steps behind ``&&``."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def agent(box, repo):
    """The person has an entry in the stash, and the agent an uncommitted line."""
    box.done("sh", "-c", "echo mine >>src/b.py; git stash -q")
    agent = SimulatedAgent.started(box)
    agent.append("src/a.py")
    return agent


def test_only_a_push_that_has_succeeded_clears_the_pop(agent):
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
        assert (outcome.decision, "If git stash fails" in outcome.refusal) == ("deny", True), line


def test_entries_are_counted_as_the_line_pushes_and_pops_them(agent):
    for line in ("git stash && git stash pop && git stash pop", "git stash && git stash drop stash@{1}"):
        assert agent.dry_run(line).decision == "ask", line
    agent.run("git stash -q")
    assert not agent.dry_run("git stash drop").refusal
    assert agent.dry_run("git stash drop; git stash drop").decision == "ask"


@pytest.mark.parametrize("keeps", ["git branch main side", "git merge side", "git push origin side"])
def test_a_branch_is_deleted_unasked_only_once_its_commits_are_safe(box, repo, keeps):
    box.done("sh", "-c", "git switch -qc side; echo side >side.txt; git add .; git commit -qm side; git switch -q -")
    agent = SimulatedAgent.started(box)
    assert not agent.dry_run(f"{keeps} && git branch -D side").refusal
    assert "join them with &&" in agent.dry_run(f"{keeps}; git branch -D side").refusal
