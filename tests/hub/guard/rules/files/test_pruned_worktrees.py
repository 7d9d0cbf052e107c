"""An agent does not prune a worktree that only looks gone, because a container has it at another path."""

from tests.hub.guard.commanding import box, reads_advice, repo, sh, unknown_reader, verdicts, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo", "unknown_reader"]


@reads_advice
def test_pruning_asks_until_the_containers_worktree_is_locked(box, repo):
    sh(box, repo, "git worktree add -q build/one; git worktree add -q build/gone; rm -r build/gone")
    agent = SimulatedAgent(box, repo)
    assert verdicts(agent, "git worktree prune") == ["allow"]

    mounted = box.home / "in a container"
    (repo / ".git/worktrees/one/gitdir").write_text(f"{mounted}/build/one/.git\n")
    (repo / "build/one/.git").write_text(f"gitdir: {mounted}/.git/worktrees/one\n")
    pruning = ["git -C src worktree prune -v --expire now", "git worktree remove one", "git worktree remove -f one"]
    assert verdicts(agent, *pruning) == ["ask"] * len(pruning)
    assert verdicts(agent, "rm -r .git/worktrees/one", "rm -r .git/worktrees") == ["deny"] * 2
    harmless = ["git worktree prune --dry", "git worktree remove gone", "rm -r .git/worktrees/gone"]
    assert verdicts(agent, *harmless) == ["allow"] * len(harmless)

    assert agent.run(way(agent.dry_run("git worktree prune").question, "To keep it")).ok
    assert agent.run("git worktree prune").ok
    assert [record.name for record in (repo / ".git/worktrees").iterdir()] == ["one"]
