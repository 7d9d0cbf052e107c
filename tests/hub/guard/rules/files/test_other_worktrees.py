"""What an agent may do to a worktree that is not its own."""

from pathlib import Path

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def test_an_agent_may_write_to_another_worktree_only_if_it_is_linked_and_unused(box, repo):
    """The agent itself works in a linked worktree."""
    sh(box, repo, f"for name in home free edited open; do git worktree add -q {repo}-$name; done")
    sh(box, repo, f"echo mine >{repo}-edited/notes")
    SimulatedAgent(box, Path(f"{repo}-open")).start_session()
    agent = SimulatedAgent(box, Path(f"{repo}-home"))
    taken = [f"echo x >>{repo}{suffix}/src/a.py" for suffix in ("", "-edited", "-open")]
    assert verdicts(agent, *taken) == ["deny"] * 3
    assert agent.write(f"{repo}-free/src/a.py").ok and agent.run(f"echo more >>{repo}-free/src/a.py").ok


def test_symlinks_to_outside_files_do_not_block_a_worktrees_removal(box, repo):
    linked = f"{repo}-w"
    sh(box, repo, f"echo mine >.env; git worktree add -q {linked}; ln -s {repo}/.env {linked}/.env")
    sh(box, repo, f"ln -s ../{repo.name}/docs {linked}/shared; ln -s src {linked}/inner")
    agent, removal = SimulatedAgent(box, repo), f"git worktree remove --force {linked}"
    question = agent.dry_run(removal).reason.partition("\n")[0]
    assert "inner" in question and ".env" not in question and "shared" not in question
    sh(box, repo, f"rm {linked}/inner")
    removed = agent.run(removal)
    assert removed.ok and "took away" not in removed.told
    assert (repo / ".env").read_text() == "mine\n"
