"""A turn shows all of its agent's changes to a file, even those that left the file before the agent's next write."""

import json

import pytest

from tests.changes.recorded import Recorded, numbered


@pytest.fixture
def repo(box):
    repo = Recorded(box, {"f": numbered(40)}, "-b", "main")
    repo.begin_turn("ana")
    return repo


def shown(repo):
    lines = repo.synapse("diff", "ana", "--last").splitlines()
    return [line for line in lines if line.startswith(("+", "-", "rename")) and line[:3] not in ("+++", "---")]


def files(repo):
    (turn,) = json.loads(repo.synapse("turns", "--json"))["turns"]
    return [(file["path"], file["status"], file["added"], file["removed"]) for file in turn["files"]]


def test_a_file_that_was_written_on_two_branches_has_both_changes(box, repo):
    for branch, old, new in (("a", "line 5\n", "first\n"), ("b", "line 30\n", "second\n")):
        repo.run("ana", f"git switch -qc {branch} main")
        repo.edit("ana", "f", old, new)
        repo.run("ana", "git commit -qam work")
    assert shown(repo) == ["-line 5", "+first", "-line 30", "+second"]
    assert files(repo) == [("f", "modified", 2, 2)]
    assert "Shown in several patches" in box.synapse("diff", "--last").err


def test_a_line_that_another_agent_has_discarded_stays_in_the_turn(repo):
    repo.edit("ana", "f", "line 5\n", "first\n")
    repo.run("bob", "git checkout -q -- f")
    repo.edit("ana", "f", "line 30\n", "second\n")
    assert shown(repo) == ["-line 5", "+first", "-line 30", "+second"]


def test_a_line_that_was_discarded_and_written_again_is_in_two_patches(repo):
    repo.edit("ana", "f", "line 5\n", "first\n")
    repo.run("you", "git checkout -q -- f")
    repo.edit("ana", "f", "line 5\n", "first\n")
    assert shown(repo) == ["-line 5", "+first", "-line 5", "+first"]


def test_a_rename_is_still_shown_as_one_after_the_users_edit(repo):
    repo.run("ana", "mv f g")
    repo.run("ana", "git add -A; git commit -qm move")
    repo.edit("you", "g", "line 3\n", "by hand\n")
    repo.edit("ana", "g", "line 1\n", "zero\nline 1\n")
    assert shown(repo) == ["rename from f", "rename to g", "+zero"]
    assert files(repo) == [("g", "renamed", 1, 0)]


@pytest.mark.parametrize("name", ["a", "z"])
def test_both_halves_of_a_rename_are_in_the_same_patch(repo, name):
    repo.edit("ana", "f", "line 5\n", "first\n")
    repo.run("you", "git checkout -q -- f")
    (repo.root / "f").rename(repo.root / name)
    repo.record("ana")
    assert shown(repo) == ["-line 5", "+first", "rename from f", f"rename to {name}"]
