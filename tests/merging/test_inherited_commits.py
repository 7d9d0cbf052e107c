"""Finding the unmerged commits that a branch inherited from another branch, and that source branch."""

import pytest

from synapse_git.merging import inherited_commits

_SETUP = """
save() { echo "$1" >"$1.txt"; git add .; git commit -qm "$1"; }
move_main() { git switch -q main; save later; git switch -q -; }
git clone -q --bare . ../o.git; git remote add origin "$PWD/../o.git"; git fetch -q
git switch -qc feature; save half
"""
_CLONE = "git push -q origin --all; git clone -q ../o.git ../clone; cd ../clone"


def unmerged(box, script, base="refs/heads/main"):
    """Run ``script``, commit on the branch where it ends, and return that branch's unmerged commits by subject."""
    where = "git rev-parse --path-format=absolute --git-common-dir HEAD main"
    ref = "git symbolic-ref -q HEAD || echo worktrees/w/HEAD"
    printed = box.done("sh", "-ec", f"{_SETUP}{script}; save mine; {where}; {ref}", cwd=box.init("shop"))
    common_dir, tip, main, ref = printed.splitlines()[-4:]
    commits = inherited_commits.unmerged(common_dir, ref, tip, base, main)
    return {commit.subject: commit for commit in commits}


@pytest.mark.parametrize(
    ("script", "source"),
    [
        ("git switch -qc fix", "feature"),
        ("git worktree add -q ../w; cd ../w", "feature"),
        ("git worktree add -q --detach ../w; cd ../w", "feature"),
        ("git worktree add -q --detach ../w; cd ../w; save early; git switch -qc fix", "feature"),
        ("git switch -qc fix main; save early; git rebase -q feature", "feature"),
        ("git switch -qc fix main; git rebase -q feature", "feature"),
        ("git switch -qc fix main; git reset -q --hard feature", "feature"),
        ("git branch -c fix; git switch -q fix", "feature"),
        ("git switch -qc fix; move_main; git rebase -q main", "feature"),
        ("git branch fix; move_main; git rebase -q main; git switch -q fix", "feature"),
        ("git switch -qc fix; git branch -m feature cart", "cart"),
        (f"{_CLONE}; git switch -qc fix origin/feature", "origin/feature"),
        (f"{_CLONE}; git switch -qc fix; git pull -q --rebase origin feature", "origin/feature"),
        ("git branch backup; git push -q origin feature feature:copy", None),
        ("git branch backup; git reset -q --hard main; git reset -q --hard backup", None),
        ("git branch sibling; git switch -qc fix; git branch -qD feature", "feature"),
        ("git worktree add -q ../w; git switch -q main; git branch -qD feature; cd ../w", "feature"),
        (f"{_CLONE}; git switch -q feature; git branch -qrD origin/feature", None),
        ("git switch -qc fix; git branch -f feature main", "feature"),
        ("git branch fix; git commit -q --amend -m whole; git switch -q fix", "feature"),
        ("git branch fix; git rebase -q --onto main HEAD feature; git switch -q fix", "feature"),
        ("git worktree add -q --detach ../w; git commit -q --amend -m whole; cd ../w", "feature"),
        ("git switch -q main; git merge -q feature; git switch -qc fix; git branch -f main main~", "main"),
        ("git switch -qc fix main; git merge -q feature", None),
        ("git switch -qc fix main; save early; git cherry-pick feature", None),
        ("git switch -qc fix; git reflog expire --expire=all --all", None),
        (f"git branch upper; {_CLONE}; git switch -q feature", None),
    ],
)
def test_a_commit_is_inherited_only_if_the_branch_started_from_it(box, script, source):
    commits = unmerged(box, script)
    half = commits.pop("half")
    assert (half.source and half.source.short) == source
    assert not any(commit.source for commit in commits.values())


@pytest.mark.parametrize(
    ("script", "dropped_by"),
    [
        ("git push -q origin HEAD:main; git switch -qc fix", "origin/main"),
        ("git push -q origin HEAD:main; git switch -qc fix; move_main; git rebase -q main", "origin/main"),
        (f"git branch -f main; {_CLONE}; git switch -qc fix; git branch -f main main~", "origin/main"),
        ("git push -q origin HEAD:main", ""),
        ("move_main; git rebase -q main; git push -q origin HEAD:main", ""),
    ],
)
def test_a_commit_force_pushed_off_main_is_dropped_unless_made_here(box, script, dropped_by):
    """A commit that was made on the branch itself does not count as dropped."""
    assert unmerged(box, f"{script}; git push -qf origin main")["half"].dropped_by == dropped_by


@pytest.mark.parametrize(
    ("script", "is_pushed"),
    [
        ("true", False),
        ("git switch -q fix; git branch -qD feature", False),
        ("git push -q origin fix", False),
        ("git push -q origin feature", True),
        ("git push -qu origin feature:other-name", True),
        ("move_main; git rebase -q main; git push -q origin main feature", True),
        ("git push -q origin feature; git reset -q --hard main", False),
        ("echo public >half.txt; git commit -qa --amend --no-edit; git push -q origin feature", False),
    ],
)
def test_a_commit_is_pushed_only_if_its_source_has_it_locally_and_remotely(box, script, is_pushed):
    half = unmerged(box, f"git branch fix; {script}; git switch -q fix", "refs/remotes/origin/main")["half"]
    assert (half.source.short, half.is_pushed) == ("feature", is_pushed)
