"""Tests that a copy of a commit still belongs to the original's writers, and that the last copy is protected."""

import pytest

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

REBASED_COPY = "git reset -q --hard theirs && echo own >own.txt && git add own.txt && git commit -qm own"
EDITED_REBASE = "GIT_EDITOR='echo new >' GIT_SEQUENCE_EDITOR='sed -i.old -e \"{}\"' git rebase -qi main"
COPIES = {
    "pick": "git cherry-pick theirs",
    "staged pick": "git cherry-pick -n theirs && git commit -qm picked",
    "amended pick": "git cherry-pick theirs && git commit -q --amend -m renamed",
    "squash merge": "git merge -q --squash theirs && git commit -qm all",
    "soft reset": "git cherry-pick theirs && git reset -q --soft main && git commit -qm all",
    "rebase": "git reset -q --hard theirs && git switch -q main && git rebase -q main copy",
    "reword": f"{REBASED_COPY} && " + EDITED_REBASE.format("1s/pick/reword/"),
    "fixup of own commit": f"{REBASED_COPY} && " + EDITED_REBASE.format("1{s/pick/fixup/;h;d;};2G"),
}


def commit(name, path=""):
    path = path or f"{name}.txt"
    return f"echo {name} >{path} && git add {path} && git commit -qm {name}"


@pytest.mark.parametrize("how", COPIES)
def test_only_the_last_copy_of_anothers_commit_is_protected(box, repo, how):
    other, agent = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    other.run(f"git switch -qc theirs && {commit('theirs')} && git switch -q main")
    agent.run(commit("ahead"))
    assert agent.run(f"git switch -qc copy && {COPIES[how]}").ok
    dropping = ("git reset --hard main", "git switch main && git branch -D copy")
    assert verdicts(agent, *dropping) == ["allow", "allow"]
    sh(box, repo, "git branch -qD theirs")
    assert verdicts(agent, *dropping, "git commit --amend -m x") == ["deny", "deny", "allow"]


def test_removing_the_users_rebased_commit_from_the_remote_needs_approval(box, repo):
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin {repo}.git")
    sh(box, repo, f"{commit('ahead')}; git switch -q side; {commit('draft')}; git push -qu origin side")
    agent = SimulatedAgent(box, repo)
    assert agent.run("git rebase -q main && git push -qf").ok
    assert agent.run("echo more >>draft.txt && git commit -qa --amend -m better && git push -qf").ok
    assert verdicts(agent, "git reset --hard main && git push -f") == ["ask"]
    sh(box, repo, "git reset -q --hard main; git reflog expire --expire=now --all; git gc -q --prune=now")
    assert verdicts(agent, "git push -f", "git push origin --delete side") == ["ask", "ask"]


def test_a_commit_after_a_branch_rename_is_the_agents_own(box, repo):
    other, agent = SimulatedAgent.started(box, repo), SimulatedAgent(box, repo)
    other.play_turn("take notes", ["echo note >scratch.txt"])
    assert agent.run(f"git branch -m login && {commit('login')}").ok
    assert verdicts(agent, "git commit --amend -m x") == ["allow"]


def test_a_rebase_may_drop_only_the_agents_own_commits_without_approval(box, repo):
    sh(box, repo, f"git switch -q side; {commit('a', 'one')}; {commit('b', 'two')}; git switch -q main")
    agent = SimulatedAgent(box, repo)
    agent.run(commit("own", "one"))
    sh(box, repo, f"{commit('yours', 'two')}; {commit('last')}")
    assert verdicts(agent, "git rebase --onto side HEAD~2", "git rebase --onto side HEAD~1") == ["allow", "ask"]
    assert agent.run("! git rebase side").ok
    assert agent.run("! git rebase --skip").ok
    assert '"yours"' in agent.dry_run("git rebase --skip").refusal
    assert verdicts(agent, "git branch kept main && git rebase --skip") == ["allow"]


def test_a_deletion_is_reported_although_its_loop_was_predicted_to_be_empty(box, repo):
    agent = SimulatedAgent(box, repo)
    agent.run(f"git switch -qc own && {commit('own')} && git switch -q main")
    sh(box, repo, f"git switch -qc yours; {commit('yours')}; git switch -q main")
    assert agent.begin_command("for b in $(git branch --list 'old/*'); do git branch -D $b; done").ok
    box.done("git", "branch", "-D", "yours", "own", cwd=repo, env=agent.shell_env)
    told = agent.end().told
    assert "yours was deleted" in told and "own was deleted" not in told


def test_commits_recreated_one_by_one_keep_their_writers(box, repo):
    sh(box, repo, f"git switch -qc yours; {commit('one')}; {commit('two')}; git switch -q main")
    agent = SimulatedAgent(box, repo)
    aborted = "git merge --no-commit --no-ff yours && git merge --abort"
    assert verdicts(agent, f"{aborted} && {commit('own')} && git branch -D yours") == ["ask"]
    agent.run("git cherry-pick -n main..yours && git commit -qm first one.txt")
    agent.run(f"git commit -qm second && {commit('own')}")
    sh(box, repo, "git branch -qD yours")
    assert verdicts(agent, "git reset --hard HEAD~", "git reset --hard HEAD~2") == ["allow", "ask"]


def test_a_deletion_is_reported_if_the_commits_were_not_kept_as_predicted(box, repo):
    sh(box, repo, f"git switch -qc yours; {commit('one')}; {commit('two')}; git switch -q main")
    agent, tip = SimulatedAgent(box, repo), sh(box, repo, "git rev-parse yours")
    for keeping in ("ls || git branch kept yours;", "git merge --squash yours && git commit -m part one.txt &&"):
        assert "yours was deleted" in agent.run(f"{keeping} git branch -D yours").told
        sh(box, repo, f"git branch yours {tip}")
