"""Everything works where Git refuses to discover a git dir, as with ``safe.bareRepository=explicit``."""

import pytest

from synapse_git.repo import git
from tests.simulated_agent.agent import SimulatedAgent

LAYOUTS = {
    "plain": "git clone -q origin.git main",
    "bare": "git clone -q --bare origin.git r.git; git --git-dir r.git worktree add -q main main",
}
DAY = """
git config remote.origin.fetch '+refs/heads/*:refs/remotes/origin/*'; git fetch -q
git config synapse.land.test true
synapse-git install
for name in one two; do
    (cd "$(synapse-git new $name)"; echo $name >$name; git add .; git commit -qm $name)
done
synapse-git conflicts; synapse-git status
synapse-git land --pr one; synapse-git land one
git worktree remove --force ../main-two; git switch -qc aside; synapse-git land two
git push -q origin main; synapse-git tidy --branches
synapse-git agents install claude
"""


@pytest.mark.parametrize("layout", LAYOUTS)
def test_branches_are_created_landed_and_tidied_without_git_dir_discovery(box, layout):
    seed = box.init("seed")
    box.cwd = seed.parent
    box.done("git", "config", "--global", "safe.bareRepository", "explicit")
    box.done("sh", "-ec", f"git clone -q --bare seed origin.git; {LAYOUTS[layout]}")
    box.cwd /= "main"
    printed = box.done("sh", "-exc", DAY)
    assert box.done("git", "branch", "--format=%(refname:short)").split() == ["aside", "main"], printed
    agent = SimulatedAgent.started(box, box.cwd)
    assert agent.run("echo more >>src/a.py; git commit -qam more").ok
    box.write("src/b.py")
    assert agent.dry_run("git reset --hard").decision == "ask"
    common_dir = box.done("git", "rev-parse", "--git-common-dir").strip()
    assert "Go into a worktree" in box.synapse("-C", common_dir, "check", "a").err


def test_git_dir_is_set_for_a_nested_bare_repository_only_with_a_worktree(box):
    box.cwd = box.init()
    box.done("git", "clone", "-q", "--bare", ".", "inner.git")
    inner = str(box.cwd / "inner.git")
    assert git.in_directory(inner, {}) == {}
    box.done("git", "--git-dir", inner, "worktree", "add", "-q", "../linked")
    assert git.in_directory(inner, {})["GIT_DIR"] == inner
