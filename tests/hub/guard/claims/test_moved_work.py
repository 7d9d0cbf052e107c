"""A claim's work is followed when its commits move to another branch, or are rebased on the forge."""

import pytest

from synapse_git.claimed_work import tracking
from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES, covered

pytestmark = pytest.mark.slow


@pytest.fixture
def proposed(tmp_path):
    forge, holder, _ = claimed_clones.make(tmp_path)
    holder.change(10)
    holder.sh("git push -qu origin HEAD")
    assert not holder.look()
    return forge, holder


def ends_after_squash(forge, holder, branch="work"):
    forge.sh("git switch -q main && " + MERGES["squash"].format(branch))
    holder.sh("git fetch -q --prune")
    return holder.look()


@pytest.mark.parametrize("is_seen_before", [True, False])
@pytest.mark.parametrize(
    "set_aside",
    [
        "git branch later && git reset -q --hard HEAD^",
        "git push -q origin HEAD:later && git reset -q --hard HEAD^",
        "git push -q && git branch later && git reset -q --hard HEAD^ && git push -qf",
    ],
)
def test_a_commit_that_is_set_aside_keeps_the_claim_until_its_merge(proposed, set_aside, is_seen_before):
    forge, holder = proposed
    holder.change(50)
    commit = holder.sh("git rev-parse HEAD").strip()
    if is_seen_before:
        holder.look()
    holder.sh(set_aside)
    if not is_seen_before:
        tracking.note_commit(holder.work, holder.branches(), "refs/heads/work", commit, covered)
    holder.look()
    report = holder.report
    assert not ends_after_squash(forge, holder)
    assert not holder.proves(report)
    holder.sh(f"git push -q origin {commit}:refs/heads/later")
    assert ends_after_squash(forge, holder, "later")


def test_a_commit_on_a_branch_that_is_renamed_at_once_keeps_the_claim(proposed):
    forge, holder = proposed
    holder.sh("git switch -qc tmp")
    holder.change(50)
    commit = holder.sh("git rev-parse HEAD && git switch -q work && git branch -m tmp later").strip()
    tracking.note_commit(holder.work, holder.branches(), "refs/heads/tmp", commit, covered)
    assert not ends_after_squash(forge, holder)


def test_a_dropped_commit_on_a_colleagues_branch_does_not_keep_the_claim(proposed):
    forge, holder = proposed
    holder.change(50)
    holder.look()
    forge.sh("git fetch -q ../holder work:theirs")
    holder.sh("git fetch -q && git reset -q --hard HEAD^")
    assert ends_after_squash(forge, holder)


def test_a_correction_after_a_rebase_on_the_forge_is_part_of_the_work(proposed):
    forge, holder = proposed
    forge.change(100)
    forge.sh("git switch -q work && git rebase -q main")
    forge.change(10, text="corrected")
    holder.sh("git fetch -q")
    assert not holder.look()
    assert ends_after_squash(forge, holder)


def test_a_commit_that_a_rebase_on_the_forge_has_dropped_keeps_the_claim(proposed):
    forge, holder = proposed
    holder.change(50)
    holder.sh("git push -q")
    holder.look()
    forge.change(100)
    forge.sh("git switch -qC work work^ && git rebase -q main")
    assert not ends_after_squash(forge, holder)
