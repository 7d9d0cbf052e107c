"""A colleague proves from the holder's report that main has received her work, however late he fetches."""

import pytest

from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES

pytestmark = pytest.mark.slow


@pytest.fixture
def proposed(tmp_path):
    """The holder has pushed two commits that change one file. Main has changed another line of it since."""
    forge, holder, bob = claimed_clones.make(tmp_path)
    holder.change(10)
    holder.change(20)
    holder.sh("git push -qu origin HEAD")
    holder.look()
    forge.change(100)

    def is_proved():
        bob.sh("git fetch -q --prune")
        return bob.proves(holder.report)

    return forge, holder, is_proved


@pytest.mark.parametrize("how", MERGES)
def test_later_changes_of_her_lines_do_not_hide_the_merge(proposed, how):
    forge, _, is_proved = proposed
    forge.sh(MERGES[how].format("work") + " && git branch -qD work")
    forge.change(10, text="formatted")
    assert is_proved()


@pytest.mark.parametrize("how", MERGES)
def test_a_revert_takes_the_work_back_until_it_is_reverted_too(proposed, how):
    forge, _, is_proved = proposed
    before = forge.sh("git rev-parse HEAD").strip()
    forge.sh(MERGES[how].format("work"))
    merged = forge.sh("git rev-parse HEAD").strip()
    forge.change(150)
    forge.sh(f"git diff {merged} {before} | git apply --index && git commit -qm revert")
    assert not is_proved()
    forge.sh("git revert --no-edit HEAD")
    assert is_proved()


@pytest.mark.parametrize("how", ["merge", "squash"])
def test_a_revert_of_one_of_her_commits_takes_the_work_back(proposed, how):
    forge, _, is_proved = proposed
    forge.sh(MERGES[how].format("work") + " && git revert --no-edit work~")
    assert not is_proved()
    forge.sh("git revert --no-edit HEAD")
    assert is_proved()


def test_a_revert_is_seen_after_the_next_line_has_changed(proposed):
    forge, holder, is_proved = proposed
    forge.sh(MERGES["squash"].format("work"))
    forge.change(11)
    assert is_proved()
    forge.change(10, text="src/a.txt")
    assert not is_proved()
    holder.sh("git fetch -q")
    assert not holder.look()


def test_a_clone_without_the_content_does_not_overlook_a_revert(proposed, tmp_path):
    forge, holder, _ = proposed
    forge.sh(MERGES["merge"].format("work") + " && git revert --no-edit work~")
    forge.sh('git config uploadpack.allowFilter true && git clone -q --filter=blob:none "file://$PWD" ../partial')
    assert not claimed_clones.Clone(tmp_path / "partial").proves(holder.report)


def test_a_part_of_the_work_proves_nothing(proposed):
    forge, _, is_proved = proposed
    forge.sh("git cherry-pick work~")
    assert not is_proved()
    forge.sh("git cherry-pick work && git revert --no-edit work~")
    assert not is_proved()


def test_a_merge_of_her_commits_counts_with_a_reviewers_correction(proposed):
    forge, _, is_proved = proposed
    forge.sh("git switch -q work")
    forge.change(10, text="corrected")
    forge.sh("git switch -q main && " + MERGES["merge"].format("work"))
    assert is_proved()


def test_a_merge_that_discards_her_change_proves_nothing(proposed):
    forge, _, is_proved = proposed
    forge.sh("git reset -q --hard HEAD~ && git merge -q -s ours --no-edit work")
    assert not is_proved()


def test_a_stack_that_is_squashed_at_once_is_proved(proposed):
    forge, holder, is_proved = proposed
    holder.sh("git switch -qc upper")
    holder.change(30)
    holder.sh("git push -qu origin HEAD")
    holder.look()
    forge.sh(MERGES["squash"].format("upper"))
    assert is_proved()
