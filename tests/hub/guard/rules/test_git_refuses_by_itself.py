"""Tests that the user is not asked to approve a command that Git is certain to refuse."""

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def test_a_rebase_over_the_users_edit_asks_only_if_git_might_run_it(box, repo):
    """Git refuses to rebase with uncommitted changes, unless an autostash or an earlier step hides them."""
    agent = SimulatedAgent(box, repo)
    sh(box, repo, "echo mine >>src/a.py")
    assert agent.write("src/b.py").ok
    refused = ["git fetch && git rebase side", "git commit -m x src/b.py; git rebase side || git rebase --abort"]
    assert verdicts(agent, *refused) == ["allow"] * len(refused)
    cleared = ["git -c rebase.autoStash=true rebase -i side", "git config rebase.autostash 1; git rebase -i side"]
    cleared += ["./prepare.sh && git rebase side", "git update-index --assume-unchanged src/a.py; git rebase side"]
    assert verdicts(agent, *cleared) == ["ask"] * len(cleared)
    assert agent.run("! git rebase side").ok
    sh(box, repo, "git config rebase.autoStash true")
    assert verdicts(agent, "git rebase -i side", "git -c rebase.autoStash=no rebase -i side") == ["ask", "allow"]
    assert verdicts(SimulatedAgent(box, repo), "git rebase --no-autostash side") == ["deny"]


def test_a_removal_without_force_is_left_to_git(box, repo):
    agent = SimulatedAgent(box, repo)
    sh(box, repo, f"echo mine >>src/a.py; git worktree add -q {repo}-w; echo mine | tee {repo}-w/notes >{repo}-w/.env")
    assert agent.run("! git rm -r src/a.py docs").ok and agent.run(f"! git worktree remove {repo}-w").ok
    assert sh(box, repo, f"tail -qn1 src/a.py {repo}-w/notes {repo}-w/.env") == "mine\n" * 3
    assert verdicts(agent, "git rm -f src/a.py", "git commit -am x") == ["ask"] * 2
    sh(box, repo, f"rm {repo}-w/notes")
    assert verdicts(agent, f"git worktree remove {repo}-w") == ["ask"]


def test_a_clean_without_force_is_left_to_git_unless_git_would_run_it(box, repo):
    agent = SimulatedAgent(box, repo)
    sh(box, repo, "echo mine >notes")
    assert verdicts(agent, "git clean", "git clean -dx .") == ["allow"] * 2
    runs = ["echo 1 | git clean -i", "git clean --inter", "git clean $FLAGS .", "git -c clean.requireForce=no clean"]
    runs += ["git config clean.requireForce false && git clean -d"]
    assert verdicts(agent, *runs) == ["ask"] * len(runs)
    sh(box, repo, "git config clean.requireForce false")
    assert verdicts(agent, "git clean", "git -c clean.requireForce=true clean") == ["ask", "allow"]
