"""The manual merge command that `land` prints when uncommitted work on main blocks the landing."""

import pytest

PLAIN_ADVICE = "Land again once that is committed or moved away"


@pytest.fixture
def edited(project):
    """The branch changes the first line of a file, and main's checkout has an uncommitted edit of the last.

    File sharing is turned off, so that edit blocks the landing.
    """
    project.commit("seq 9 >n; echo other >other")
    project.branch("one", "(echo one; seq 2 9) >n")
    project.sh("(seq 8; echo mine) >n; git config synapse.guard.share false")
    return project


def run_printed_merge(project, fix):
    project.sh(fix.partition("you can run: ")[2], cwd=project.root.parent)
    assert project.sh("head -1 n; tail -1 n; git show main:n | tail -1; git stash list").split() == ["one", "mine", "9"]
    assert project.outcome("one")["status"] == "already"


def test_the_printed_merge_lands_the_branch_and_keeps_the_edit(edited):
    edited.tests("true")
    fix = edited.outcome("one")["fix"]
    assert fix.endswith("merge --ff-only --autostash one")
    assert "This skips the tests" in fix and "unstaged" not in fix
    run_printed_merge(edited, fix)


def test_the_printed_merge_uses_the_rebased_and_tested_commit(edited):
    edited.sh("git commit -q --allow-empty -m later; mv n ../mine; git checkout -q n")
    edited.sh("echo more >>other; echo new >new; git add other new")
    edited.tests(f"cp {edited.root.parent}/mine {edited.root}/n")
    fix = edited.outcome("one")["fix"]
    assert "staged changes will become unstaged" in fix and "skips the tests" not in fix
    run_printed_merge(edited, fix)
    assert [edited.at("main")] == edited.tested()
    assert edited.status().splitlines()[1:] == [" M n", "A  new", " M other"]


def test_no_merge_is_printed_that_would_conflict_lose_work_or_ignore_a_claim(edited):
    for obstacle in [
        "(echo mine; seq 2 9) >n",
        "echo staged >other; git add other; echo unstaged >other",
        "git rm -q --cached other; echo mine >other",
        "rm -r src; echo mine >src",
        "git update-index --assume-unchanged other; echo mine >other",
        "git update-index --no-assume-unchanged other; synapse-git claim n --agent ana",
    ]:
        edited.sh(f"git reset -q --hard; (seq 8; echo mine) >n; {obstacle}")
        assert edited.outcome("one")["fix"].endswith(PLAIN_ADVICE), obstacle
