"""Test that `status` lists a conflict as one "needs you" item, and only while the conflict exists."""

import pytest

from tests.support.shop import as_person


@pytest.fixture(autouse=True)
def rivals(box, repo):
    box.done("git", "config", "synapse.land.test", "true")
    for name in ("one", "two"):
        box.done("sh", "-ec", f"git worktree add -q ../{name}; cd ../{name}; echo {name} >src/a.py; git commit -qam x")


def items(box):
    return [(item["text"], item["advice"]) for item in box.synapse("status", "--json").json()["needs_you"]]


def test_a_conflict_is_listed_once_and_disappears_when_resolved(box):
    box.done("git", "branch", "backup", "one")
    assert items(box) == [("one and two conflict in src/a.py", "See: synapse-git conflicts")]
    box.write("../two/src/a.py", "one\n")
    document = box.synapse("status", "--json").json()
    assert not document["needs_you"]
    assert not any(row["conflicts"] for row in (*document["branches"], *document["worktrees"]))


def test_a_failed_landing_and_its_conflict_are_one_item(box):
    as_person(box, "synapse-git land one; synapse-git land two")
    ((text, advice),) = items(box)
    assert text == "two did not land" and advice.startswith("Resolve the conflict. Try again: ")
    as_person(box, "synapse-git seen")
    assert items(box) == []
    assert "two and main conflict in 1 file" in box.synapse("conflicts").out


def test_a_fetched_branch_is_shown_only_if_it_conflicts(box):
    box.done("git", "remote", "add", "origin", box.home / "origin.git")
    box.done("sh", "-ec", "git update-ref refs/remotes/origin/ana two; git worktree remove ../two; git branch -D two")
    assert items(box) == [("one and origin/ana conflict in src/a.py", "Whoever merges second resolves it.")]
    box.done("git", "-C", "../one", "reset", "-q", "--hard", "main")
    assert "ana" not in box.done("synapse-git", "status")


def test_status_lists_a_conflict_among_three_branches_once_but_its_json_has_each_pair(box):
    box.done("sh", "-ec", "git worktree add -q ../six; cd ../six; echo six >src/a.py; git commit -qam x")
    text = box.done("synapse-git", "status")
    assert "one, six and two conflict in src/a.py" in text and text.count("conflict in") == 1
    assert len(items(box)) == 3


def test_branches_that_agree_with_each_other_are_not_listed_as_one_conflict(box):
    box.done("sh", "-ec", "git worktree add -q ../six; cd ../six; echo two >src/a.py; git commit -qam y")
    text = box.done("synapse-git", "status")
    assert "one and six conflict in src/a.py" in text and "one and two conflict in src/a.py" in text
