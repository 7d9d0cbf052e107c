"""An agent does not prune a worktree that only looks gone, because a container has it at another path."""

import re

from synapse_git.repo import checkout_ids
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


def test_pruning_asks_about_a_host_worktree_that_the_container_never_saw(box, repo):
    checkout_ids.bind({"XDG_STATE_HOME": str(box.home / "of the host")}, f"{repo}/.git", "host")
    box.done("synapse-git", "install", cwd=repo)
    agent = SimulatedAgent(box, repo)
    agent.run(f"git worktree add -q {repo}-own")
    agent.run(f"echo new >{repo}-own/new.txt")
    sh(box, repo, f"rm -r {repo}-own")
    assert verdicts(agent, "git worktree prune") == ["allow"]

    box.write(".git/worktrees/login/gitdir", f"{box.home}/of the host/login/.git\n", cwd=repo)
    box.write(".git/worktrees/login/HEAD", "ref: refs/heads/side\n", cwd=repo)
    box.write(".git/worktrees/login/commondir", "../..\n", cwd=repo)
    assert verdicts(agent, "git worktree prune", "rm -r .git/worktrees/login") == ["ask"] * 2


def test_status_shows_a_command_that_repairs_a_pruned_worktree(box, repo):
    root = repo.with_name(f"{repo.name} login")
    sh(box, repo, f"git worktree add -q '{root}' -b login")
    agent = SimulatedAgent(box, root)
    agent.run("echo one >one.txt && git add one.txt && git commit -qm one")
    agent.write("two.txt")
    sh(box, repo, "rm -r .git/worktrees")

    repair = re.search(r"To repair it:\s+(.*)", box.synapse("status", cwd=repo).text)
    sh(box, repo, repair[1])
    assert box.git("status", "-sb", cwd=root).out == "## login\n?? two.txt\n"
    assert "To repair it" not in box.synapse("status", cwd=repo).text
