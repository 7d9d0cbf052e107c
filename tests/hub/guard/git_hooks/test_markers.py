"""Tests that an agent cannot commit conflict markers."""

import pytest

from tests.support.hooking import allowed

FORK = """
change() { printf 'top\\n%s\\n' $1 >src/a.py; git commit -qam $1; }
change base; git switch -qc side; change side; git switch -q main; change second; change third
"""
POP = "echo top >src/a.py; echo mine >>src/a.py; git stash -q; git switch -q side; git stash pop"
MERGE = "git merge side"
REFUSAL = "still has conflict markers: src/a.py:2"


@pytest.fixture(autouse=True)
def forked(box, repo):
    box.done("sh", "-ec", FORK)


def by_agent(box, script):
    return box.run("sh", "-c", script, env={"CLAUDE_CODE_CHILD_SESSION": "1", "GIT_EDITOR": "true"}, agent="ana")


@pytest.mark.parametrize(
    ("conflict", "commit"),
    [
        (MERGE, "git commit -qam x"),
        (MERGE, "cd docs; git commit -qam x --no-verify"),
        (MERGE, "git add -u; git merge --continue"),
        ("git rebase side", "git add -u; git rebase --continue"),
        ("git rebase --apply side", "git add -u; git rebase --continue"),
        ("git cherry-pick side", "git add -u; git cherry-pick --continue"),
        ("git revert HEAD~", "git add -u; git revert --continue"),
        (POP, "git commit -qm x src/a.py"),
    ],
)
def test_the_commit_is_refused_until_the_conflict_is_resolved(box, conflict, commit):
    assert by_agent(box, conflict).code
    before = box.done("git", "rev-parse", "HEAD")
    assert REFUSAL in by_agent(box, commit).err
    assert box.done("git", "rev-parse", "HEAD") == before
    box.write("src/a.py", "top\nsecond\n" if "rebase" in conflict else "top\nboth\n")
    allowed(by_agent(box, commit))


@pytest.mark.parametrize("conflict", [MERGE, POP])
def test_unstaging_with_a_plain_reset_does_not_hide_the_markers(box, conflict):
    assert by_agent(box, conflict).code
    allowed(by_agent(box, "git reset"))
    assert REFUSAL in by_agent(box, "git commit -qam x").err


def test_the_user_may_commit_conflict_markers(box):
    allowed(box.run("sh", "-c", f"{MERGE}; git commit -qam x"))


def test_the_printed_override_commits_the_markers_and_is_logged(box):
    refusal = by_agent(box, "git cherry-pick side; git add -u; git cherry-pick --continue").err
    override = next(line.partition(":  ")[2] for line in refusal.splitlines() if "belong in the file" in line)
    allowed(by_agent(box, override))
    assert "<<<<<<<" in box.done("git", "show", "HEAD:src/a.py")
    assert box.done("synapse-git", "log", "--json").count('"why"') == 1
