"""`check PATH` and `status PATH` say who is changing the path in other worktrees and on other branches."""

import os

import pytest

from synapse_git.base.errors import EXIT_REFUSED


@pytest.fixture
def other(box, repo):
    """Another worktree, with a committed change of src/a.py and the uncommitted file src/new.py."""
    root = repo.parent / "other"
    box.done("git", "worktree", "add", "-q", "-b", "cart", root)
    box.done("sh", "-ec", "echo more >>src/a.py; git commit -qam cart; echo new >src/new.py", cwd=root)
    return root


def test_check_names_the_changes_of_its_paths_and_still_succeeds(box, other):
    checked = box.synapse("check", "src")
    assert (checked.code, checked.out) == (0, "free: src\n")
    assert "note: unmerged changes on branch cart in the worktree other (" in checked.err
    assert checked.err.endswith("not pushed): src/a.py, src/new.py\n")
    assert box.synapse("check", "src/b.py").err == box.synapse("check", "src", cwd=other).err == ""
    (change,) = box.synapse("check", "src/a.py", "docs", "--json").json()["unmerged"]
    assert (change["side"]["branch"], change["paths"], change["push_state"]) == ("cart", ["src/a.py"], "not pushed")


def test_a_merged_change_is_left_out(box, other):
    box.done("sh", "-ec", "git merge -q --squash cart; git commit -qm squashed")
    assert box.synapse("check", "src").err.endswith("): src/new.py\n")


def test_a_name_that_is_not_utf8_can_be_checked(box, other):
    name = os.fsdecode(b"caf\xe9")
    try:
        (other / name).write_text("new\n")
    except OSError:
        pytest.skip("this file system takes only UTF-8")
    assert "unmerged changes on branch cart" in box.synapse("check", name).err


def test_status_names_the_changes_of_a_file_that_exists_only_elsewhere(box, other):
    shown = box.synapse("status", "new.py", cwd=box.cwd / "src")
    assert shown.code == EXIT_REFUSED and "on branch cart" in shown.out and "src/new.py" in shown.out
    assert "nobody holds" not in shown.text
    assert box.synapse("status", "src/new.py", "--json").json()["unmerged"][0]["paths"] == ["src/new.py"]
    assert "no other branch" in box.synapse("status", "src/b.py").out


def test_a_task_comes_before_a_path_of_its_name(box, other):
    box.done("synapse-git", "claim", "README.md", "-t", "src")
    shown = box.done("synapse-git", "status", "src")
    assert "README.md" in shown and "cart" not in shown
