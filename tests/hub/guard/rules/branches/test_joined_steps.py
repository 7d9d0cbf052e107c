"""Tests that a command gets the same verdict after ``&&`` as it gets once the earlier steps have really run.

The guard must predict what the earlier steps of a command line do to the refs. Really running those steps is the oracle
for that prediction.

``TEST_JOINED_SEEDS=30`` runs more cases.
"""

import os
import random
import shutil

import pytest

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

SEEDS = range(int(os.environ.get("TEST_JOINED_SEEDS", "2")))
LINES_PER_SEED = 4
EARLIER_STEPS = (
    "git switch {branch}",
    "git checkout {branch}",
    "git checkout -",
    "git checkout @{{-2}}",
    "git switch --detach {revision}",
    "git switch -c {new} {revision}",
    "git checkout -B {branch} {revision}",
    "git branch {new} {revision}",
    "git branch -f {branch} {revision}",
    "git branch -m {new}",
    "git branch -m {branch} {new}",
    "git branch -c {branch} {new}",
    "git branch -d {branch}",
    "git branch -D {branch}",
    "git tag {new} {revision}",
    "git reset --hard {revision}",
    "git merge --no-edit {branch}",
    "git merge --no-edit --no-ff {branch}",
    "git push origin {branch}",
    "git commit --amend -m {new}",
    "echo {new} >{new}.txt && git add {new}.txt && git commit -m {new}",
)
LAST_STEPS = (
    "git reset --hard HEAD~1",
    "git reset --hard origin/main",
    "git reset --hard {revision}",
    "git branch -D {branch}",
    "git branch -D {branch} {other}",
    "git branch -f {branch} {revision}",
    "git checkout -B {branch}",
)

# These steps run beside a working agent, so none of them may switch the branch.
EARLIER_MERGES = (
    "git merge --no-edit {branch}",
    "git merge --no-edit --no-ff {branch}",
    "git merge --squash {branch} && git commit -m {new}",
    "git cherry-pick {branch}",
    "git pull --no-rebase --no-edit origin {branch}",
)
LAST_MERGES = (
    "git merge --no-edit {branch}",
    "git pull --no-rebase --no-edit origin {branch}",
    "git cherry-pick {branch}",
)


def commit(name):
    return f"echo {name} >{name}.txt && git add {name}.txt && git commit -qm {name}"


def filled(template, chance, box, root):
    """Fill a step's placeholders with random branches and revisions of ``root``, and a new name."""
    branches = box.done("git", "for-each-ref", "--format=%(refname:short)", "refs/heads", cwd=root).split()
    revision = chance.choice([*branches, "HEAD", "HEAD~1", "@^", "origin/main"])
    new = f"n{chance.randrange(10**6)}"
    return template.format(branch=chance.choice(branches), other=chance.choice(branches), revision=revision, new=new)


def random_line(chance, box, repo, agent):
    """Return a random line of three earlier steps, and a list of last steps that fit it.

    Each earlier step is allowed by the guard, and succeeds in an unguarded copy of the repository.
    """
    copy = repo.with_name("rehearsal")
    shutil.copytree(repo, copy)
    steps = []
    while len(steps) < 3:
        step = filled(chance.choice(EARLIER_STEPS), chance, box, copy)
        if verdicts(agent, " && ".join([*steps, step])) == ["allow"]:
            unguarded = step.replace("git ", "git -c core.hooksPath=/dev/null ")
            if box.run("sh", "-c", unguarded, cwd=copy).code == 0:
                steps.append(step)
    last_steps = [filled(template, chance, box, copy) for template in LAST_STEPS]
    shutil.rmtree(copy)
    return " && ".join(steps), last_steps


def assert_same_verdicts(agent, earlier, last_steps):
    """Assert that each last step gets the same verdict joined to ``earlier`` as after it. Return the verdicts."""
    joined = {last: agent.dry_run(f"{earlier} && {last}").decision for last in last_steps}
    assert agent.run(earlier).ok
    separate = {last: agent.dry_run(last).decision for last in last_steps}
    assert joined == separate, earlier
    return set(separate.values())


@pytest.mark.parametrize("seed", SEEDS)
def test_random_joined_steps_are_judged_like_separate_calls(box, repo, seed):
    sh(box, repo, "git clone -q --bare . .git/remote; git remote add origin .git/remote; git fetch -q")
    for name in ("one", "two", "three"):
        sh(box, repo, f"git switch -qc {name} main && {commit(name)}")
    agent = SimulatedAgent(box, repo)
    agent.run(commit("own"))
    chance = random.Random(seed)
    seen = set()
    for _ in range(LINES_PER_SEED):
        earlier, last_steps = random_line(chance, box, repo, agent)
        print(earlier)
        seen |= assert_same_verdicts(agent, earlier, last_steps)
    assert seen == {"allow", "ask"}


def test_a_working_agents_commit_is_tracked_through_joined_steps(box, repo):
    other, agent = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    other.run(f"git switch -qc theirs && {commit('theirs')}")
    agent.run(f"git switch -qc mine && {commit('mine')}")
    for earlier in (
        "git checkout -",
        "git checkout main && git checkout -",
        "git switch -c backup && git switch -",
        "git commit --allow-empty -m x && git reset --hard HEAD@{1}",
        "git merge mine && git reset --hard ORIG_HEAD",
        "git switch mine && git switch main && git checkout @{-1}",
        "git commit --amend -m y",
        "git reset --soft HEAD~1",
    ):
        assert_same_verdicts(agent, earlier, ("git commit --amend -m x", "git reset --soft HEAD~1"))


def test_commits_are_safe_only_if_a_ref_keeps_them_after_the_line(box, repo):
    sh(box, repo, f"git switch -qc yours && {commit('one')} && {commit('two')} && git switch -q main")
    sh(box, repo, f"git worktree add -q {repo}-w side; git remote add origin {repo}.git")
    agent = SimulatedAgent(box, repo)
    for line in (
        "git branch -d yours || git branch -D yours",
        "git branch -m yours main; git branch -D yours",
        "git tag old yours && git tag -d old && git branch -D yours",
        "git merge yours && git branch -d yours && git reset --hard side",
        "git cherry-pick yours && git branch -D yours",
        "git revert yours && git branch -D yours",
        "git merge --squash yours && git commit -m all && git branch -D yours && git reset --hard HEAD~1",
        "git switch yours && git reset --soft main && git commit -m all && git reset --hard HEAD~1",
        "git push origin yours && git branch -D yours && git push origin --delete yours",
        f"git -C {repo}-w branch -m yours old && git branch -D old",
    ):
        assert verdicts(agent, line) == ["ask"], line
    for line in (
        "git cherry-pick main..yours && git branch -D yours",
        "git merge --squash yours && git commit -m all && git branch -D yours",
        "git switch yours && git push -u origin HEAD && git reset --hard main",
        "git switch yours && synapse-git commit -m own && git reset --hard HEAD~1",
        f"git -C {repo}-w merge yours && git branch -D yours",
    ):
        assert verdicts(agent, line) == ["allow"], line


def make_rivals(box, repo):
    """Create two pairs of conflicting branches, start a working agent, and return a second agent."""
    sh(box, repo, "seq 100 140 >list; git add list; git commit -qm list")
    for name, line in (("one", 110), ("two", 110), ("three", 120), ("four", 120)):
        box.done("git", "switch", "-qc", name, "main", cwd=repo)
        box.write("list", (repo / "list").read_text().replace(str(line), name), cwd=repo)
        box.done("git", "commit", "-qam", name, cwd=repo)
    sh(box, repo, "git switch -q main; git config synapse.land.agents allow")
    sh(box, repo, "git clone -q --bare . .git/remote; git remote add origin .git/remote; git fetch -q")
    SimulatedAgent(box, repo).write("src/b.py")
    return SimulatedAgent(box, repo)


@pytest.mark.parametrize("seed", SEEDS[::2])
def test_random_lines_that_end_with_a_merge_are_judged_like_separate_calls(box, repo, seed):
    agent = make_rivals(box, repo)
    chance = random.Random(seed)
    merged = [chance.choice(["one", "two"]), chance.choice(["three", "four"])]
    steps = [chance.choice(EARLIER_MERGES).format(branch=branch, new=f"with-{branch}") for branch in merged]
    last_steps = [step.format(branch=branch) for step in LAST_MERGES for branch in ("one", "two")]
    last_steps += [chance.choice(LAST_MERGES).format(branch=branch) for branch in ("three", "four")]
    assert assert_same_verdicts(agent, " && ".join(steps), last_steps) == {"allow", "deny"}


@pytest.mark.parametrize("commits", ["synapse-git commit -m own", "git add list && git commit -m own"])
def test_a_planned_commit_conflicts_by_its_lines_not_its_files(box, repo, commits):
    agent = make_rivals(box, repo)
    agent.edit("list", "110", "own")
    for step in LAST_MERGES:
        lines = [f"{commits} && {step.format(branch=branch)}" for branch in ("one", "three")]
        assert verdicts(agent, *lines) == ["deny", "allow"], step
