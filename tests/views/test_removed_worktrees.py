"""Test that `recover` lists the commits that were lost when a worktree was removed."""

import pytest

from synapse_git.history.storage import worktree_tips
from tests.changes.recorded import Recorded
from tests.simulated_agent.agent import SimulatedAgent

ADD = "git worktree add -q -b side ../side"
COMMIT = "(cd ../side && echo line >>new && git add . && git commit -qm work)"
REMOVE = "git worktree remove --force ../side && git branch -qD side"


def sh(box, *lines):
    return box.done("sh", "-ec", "\n".join(lines)).strip()


def listed(box):
    return box.synapse("recover", "--json").json()["removed_worktrees"]


def note(repo, **options):
    root, git_dir = f"{repo.root.parent}/side", f"{repo.root}/.git/worktrees/side"
    repo.with_recorder(lambda recorder: worktree_tips.note(recorder.store, root, git_dir, **options))


@pytest.fixture
def recorded(box):
    repo = Recorded(box, {"a": "1\n"})
    sh(box, ADD, COMMIT, COMMIT)
    note(repo)
    return repo


@pytest.mark.parametrize(
    "lines",
    [
        ["git worktree remove ../side"],
        ["git tag kept side", REMOVE],
        ["git merge -q --squash side", "git commit -qm squashed", "echo more >>new", "git commit -qam more", REMOVE],
        [REMOVE, "git gc -q --prune=now"],
    ],
)
def test_referenced_merged_or_pruned_commits_are_not_listed(box, recorded, lines):
    sh(box, *lines)
    assert listed(box) == []


def test_a_new_worktree_of_the_same_name_does_not_hide_the_old_one(box, recorded):
    tip = sh(box, "git rev-parse side", REMOVE, ADD)
    note(recorded)
    (removed,) = listed(box)
    assert removed["tip"] == tip and len(removed["commits"]) == 2
    sh(box, removed["command"])
    assert listed(box) == []


@pytest.mark.parametrize(
    ("name", "other", "is_free"), [("side", "side/x", False), ("fix/a", "fix", False), ("fix/a", "fix/ab", True)]
)
def test_the_command_names_a_branch_that_git_can_create(box, recorded, name, other, is_free):
    sh(box, f"git branch -M side {name}")
    note(recorded)
    sh(box, "git worktree remove ../side", f"git branch -qD {name}", f"git branch {other}")
    (removed,) = listed(box)
    sh(box, removed["command"])
    assert (sh(box, f"git branch --contains {removed['tip']}") == name) == is_free


@pytest.mark.parametrize("commit", [COMMIT, "git -C ../side commit -q --amend -m other", "true"])
def test_a_commit_is_found_even_if_only_its_start_was_recorded(box, recorded, commit):
    note(recorded, is_committing=True)
    note(recorded)
    tip = sh(box, commit, "git rev-parse side", REMOVE)
    assert [removed["tip"] for removed in listed(box)] == [tip]


def test_a_removal_is_listed_unless_the_user_approved_it(box, repo):
    tip = sh(box, ADD, COMMIT, "git rev-parse side", REMOVE)
    assert f'side was at {tip[:12]} "work"' in box.synapse("recover").out
    assert box.synapse("status", "--json").json()["needs_you"] == []

    agent = SimulatedAgent.started(box)
    agent.run(ADD)
    agent.run("cd ../side && echo own >own && git add . && git commit -qm own")
    box.write("../side/notes", "by hand\n")
    assert agent.run(REMOVE, yes=True).confirmed
    assert [removed["tip"] for removed in listed(box)] == [tip]
