"""Tests that commands which switch, delete or run something as a side effect are judged by that effect."""

from pathlib import Path

import pytest

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def expect(agent, decision, *commands):
    for command in commands:
        outcome = agent.dry_run(command)
        assert outcome.decision == decision, (command, outcome.reason)


@pytest.fixture
def proposed(box, repo):
    """An agent on the branch `feat`, which has a pushed commit by the user."""
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin {repo}.git; git fetch -q")
    sh(box, repo, "git switch -qc feat; echo mine >>src/a.py; git commit -qam mine; git push -qu origin feat")
    return SimulatedAgent(box, repo)


def test_gh_and_glab_may_not_switch_the_branch_under_another_agent(box, repo, proposed):
    SimulatedAgent(box, repo).append("src/b.py")
    endings = ("merge -sd", "merge 12 --delete-branch", "merge me:feat -d=true", "merge -t side -d", "close 12 -d")
    expect(proposed, "deny", *(f"gh pr {ending}" for ending in endings))
    expect(proposed, "deny", "gh co 3", "glab mr checkout 3", "gh issue develop 3 -c")
    endings = ("merge -s", "merge side -d", "merge --delete-branch=false", "merge 1 -d -R a/b", "merge -b -d")
    expect(proposed, "allow", *(f"gh pr {ending}" for ending in endings), "glab mr merge -d")
    sh(box, repo, "git switch -q main")
    expect(proposed, "allow", "gh pr merge 12 -d", "gh pr merge feat -d")


def test_deleting_a_pull_requests_branch_asks_only_for_unpushed_commits(box, repo, proposed):
    expect(proposed, "allow", "gh pr merge -sd")
    sh(box, repo, "echo more >>src/a.py; git commit -qam unpushed")
    expect(proposed, "ask", "gh pr merge -sd", "git push; gh pr merge -sd")
    expect(proposed, "allow", "git push && gh pr merge -sd")
    sh(box, repo, "git switch -q main")
    expect(proposed, "ask", "gh pr merge feat -sd", "git checkout feat && gh pr merge -sd")


def test_the_pushed_commits_of_a_merged_branch_are_not_reported_as_lost(box, repo, proposed):
    program = Path(f"{repo}.git/gh")
    program.write_text("#!/bin/sh\ngit checkout -q main; git branch -qD feat; git branch -qrD origin/feat\n")
    program.chmod(0o755)
    merged = proposed.run(f"PATH={program.parent}:$PATH gh pr merge -sd")
    assert merged.ok and "feat" not in merged.told


@pytest.mark.parametrize(
    ("before", "command"),
    [
        ("true", "git sparse-checkout set --cone src"),
        ("true", "git sparse-checkout set --cone docs/"),
        ("true", "git sparse-checkout set --cone docs/other"),
        ("true", "git sparse-checkout set --no-cone /src/"),
        ("true", "git -C docs sparse-checkout set --cone 'é 1'"),
        ("true", "git -C src sparse-checkout set --cone ."),
        ("true", "git sparse-checkout init --cone && git sparse-checkout set docs"),
        ("true", "git sparse-checkout set --cone docs && git sparse-checkout add src"),
        ("touch docs/untracked", "git sparse-checkout set --cone src"),
        ("echo edit >>docs/guide.md", "git sparse-checkout set --cone src"),
        ("echo edit >>'docs/é 1/page'", "git sparse-checkout set --cone src"),
        ("git sparse-checkout set --cone src", "git sparse-checkout reapply"),
        ("git sparse-checkout set --cone 'docs/é 1'", "git sparse-checkout add src"),
        ("git sparse-checkout set --cone src", "git sparse-checkout disable"),
    ],
)
def test_a_sparse_checkout_asks_exactly_if_git_would_delete_an_ignored_file(box, repo, before, command):
    if "cone" not in box.git("sparse-checkout", "set", "-h").text:
        pytest.skip("this Git has no `sparse-checkout set --cone`")
    folder = repo / "docs/é 1"
    sh(box, repo, f"mkdir '{folder}'; touch '{folder}/page'; git add .; git commit -qm page; {before}")
    sh(box, repo, f"mkdir -p '{folder}'; echo KEY=mine >'{folder}/.env'")
    outcome = SimulatedAgent(box, repo).dry_run(command)
    sh(box, repo, command)
    assert outcome.decision == ("allow" if (folder / ".env").exists() else "ask"), outcome.reason


def test_cleaning_a_sparse_checkout_takes_untracked_files_too(box, repo):
    sh(box, repo, "git status; git sparse-checkout init --cone; git sparse-checkout set src")
    sh(box, repo, "mkdir docs new; echo log >docs/a.log; echo idea >new/notes")
    agent, clean = SimulatedAgent(box, repo), "git sparse-checkout clean"
    expect(agent, "allow", f"{clean} -f")
    sh(box, repo, "echo mine >docs/notes")
    expect(agent, "ask", f"{clean} -f", "git -c clean.requireForce=false sparse-checkout clean")
    expect(agent, "allow", clean, f"{clean} -f --dry-run", f"git sparse-checkout add docs && {clean} -f")


def test_a_command_in_a_new_worktree_is_judged_by_what_it_reaches(box, repo, proposed):
    sh(box, repo, "git switch -q side; echo side >>src/a.py; git commit -qam side; git switch -q main")
    sh(box, repo, "echo old >>src/b.py; git stash -q; echo mine >>src/b.py")
    sh(box, repo, "git config alias.wipe 'reset --hard'; git config alias.del 'branch -D'")
    shared = ("git branch -D side", "git del side", "git stash pop", "git push -f origin main:feat")
    for command in (*shared, f"rm ../{repo.name}/src/b.py", f"git -C {repo} wipe", "sh -c 'cd src; git stash clear'"):
        expect(proposed, "ask", f"synapse-git new x -- {command}")
    for command in ("git config core.bare true", "synapse-git uninstall"):
        expect(proposed, "deny", f"synapse-git new x -- {command}")
    for command in ("git reset --hard", "git wipe", "rm -r src", "git push -fu origin HEAD", "git commit -am all"):
        expect(proposed, "allow", f"synapse-git new x --reuse -- {command}")
    assert proposed.run("synapse-git new x -- sh -c 'echo own >>src/a.py'").ok
    expect(proposed, "allow", "synapse-git new x --reuse -- git reset --hard")
    sh(box, repo, f"echo there >>{repo}-x/src/b.py")
    expect(proposed, "ask", "synapse-git new x --reuse -- git reset --hard", "git synapse new --reuse main rm src/b.py")


def test_head_in_a_new_worktree_is_the_commit_at_which_it_starts(box, repo, proposed):
    push = "git push -f --no-verify origin HEAD:feat"
    expect(proposed, "ask", f"synapse-git new x --from main -- {push}")
    sh(box, repo, "git switch -q main")
    proposed.heard_by_next_call()  # it hears of the switch, or its first push of HEAD would be refused for that
    expect(proposed, "allow", f"synapse-git new x --from feat -- {push}")
    expect(proposed, "ask", f"synapse-git new x -- {push}")


def test_a_command_wrapped_by_with_or_session_run_is_still_judged(box, repo):
    """The wrappers are `synapse-git with` and `synapse-git session run`."""
    sh(box, repo, "echo mine >>src/b.py")
    agent = SimulatedAgent(box, repo)
    for starter in ("with db", "--json with --slots 2 db --", "session run --agent ana", "-C . session run --"):
        expect(agent, "ask", f"synapse-git {starter} rm src/b.py", f"git synapse {starter} git restore src")
        expect(agent, "allow", f"synapse-git {starter} git status")
    expect(agent, "ask", "synapse-git session run git -C src restore b.py")


def test_a_worktree_in_a_git_dir_is_guarded_like_any_other(box, repo):
    sh(box, repo, "git worktree add -q .git/trees/inner")
    inner = repo / ".git/trees/inner"
    agent = SimulatedAgent(box, inner)
    assert agent.write("config").ok and agent.run("echo own >uv.lock; git add .; git commit -qm own").ok
    sh(box, inner, "echo mine >>src/b.py")
    expect(agent, "allow", "rm config uv.lock")
    expect(agent, "ask", "rm src/b.py", "git reset --hard")
    expect(agent, "deny", "rm .git", "rm -r ../../worktrees", "rm ../../worktrees/inner/HEAD", "rm -r ../../objects")
    expect(SimulatedAgent(box, repo), "deny", "rm -r .git/trees")
