"""Tests that a tag is protected like a branch if it is the last ref with somebody's commits."""

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def tagged_commit(tag):
    commit = f"git switch -qc draft && echo {tag} >>src/a.py && git commit -qam {tag}"
    return f"{commit} && git tag -am saved {tag} && git switch -q main && git branch -qD draft"


def test_only_the_last_ref_with_anothers_commit_needs_approval(box, repo):
    sh(box, repo, f"{tagged_commit('idea')}; git tag v1")
    agent = SimulatedAgent(box, repo)
    agent.run(tagged_commit("own"))

    assert "1 commit from the tag idea" in agent.dry_run("git tag -d idea").question
    harmful = ("git tag -f idea", "git update-ref -d refs/tags/idea", "git tag twin idea && git tag -d idea twin")
    assert verdicts(agent, *harmful) == ["ask"] * len(harmful)
    harmless = ("git tag -d v1 own missing", "git tag new idea && git tag -d idea", "git tag -f v1 idea")
    assert verdicts(agent, *harmless) == ["allow"] * len(harmless)


def test_an_unforeseen_deletion_is_reported_with_a_recovery_command(box, repo):
    sh(box, repo, f"{tagged_commit('idea')}; git tag v1; git tag key HEAD:src/a.py")
    agent = SimulatedAgent(box, repo)

    report = agent.run("git tag | xargs git tag -d").text

    assert "The tag idea was deleted" in report and "The tag v1" not in report
    sh(box, repo, report.partition("To bring it back:  ")[2].splitlines()[0])
    assert "idea" in sh(box, repo, "git show refs/tags/idea:src/a.py")
