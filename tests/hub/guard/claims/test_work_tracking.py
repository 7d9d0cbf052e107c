"""What counts as a claim's work, what its report says, and when the holder or a colleague can prove its merge."""

import pytest

from synapse_git.claimed_work.report import ReportedFile
from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES

pytestmark = pytest.mark.slow

PUSH = "git push -qfu origin HEAD"
FETCH = "git fetch -q --prune"


@pytest.fixture
def clones(tmp_path):
    return claimed_clones.make(tmp_path)


@pytest.fixture
def proposed(clones):
    """The holder has pushed a change of a claimed file, and reported it."""
    holder = clones[1]
    holder.change(10)
    holder.sh(PUSH)
    assert not holder.look()
    return clones


def squash(forge, holder, branch="work"):
    forge.sh(MERGES["squash"].format(branch))
    holder.sh(FETCH)


@pytest.mark.parametrize("how", MERGES)
def test_both_sides_prove_a_merge_after_their_own_fetch(proposed, how):
    forge, holder, bob = proposed
    report = holder.report
    forge.sh(MERGES[how].format("work") + " && git branch -qD work")
    assert not holder.look()
    assert not bob.proves(report)
    holder.sh(f"{FETCH} && git switch -q main && git branch -qD work")
    bob.sh(FETCH)
    assert holder.look()
    assert bob.proves(report)


def test_the_report_has_only_pushed_files_under_the_claim(clones):
    _, holder, _ = clones
    holder.change(10)
    holder.look()
    assert (holder.report.base, holder.report.files, holder.report.has_further_work) == ("main", (), True)
    holder.sh(f"git rm -q src/b.txt other.txt && git commit -qm gone && {PUSH}")
    holder.change(20, "src/c.txt")
    holder.look()
    changed = ReportedFile("src/a.txt", "100644", holder.sh("git rev-parse HEAD:src/a.txt").strip())
    assert [file.version for file in holder.report.files] == [changed.version, ReportedFile("src/b.txt").version]
    assert holder.report.has_further_work


def test_a_push_under_another_name_is_reported(clones):
    _, holder, _ = clones
    holder.change(10)
    holder.sh("git push -q origin HEAD:for-review")
    holder.look()
    assert holder.report.is_whole


def test_a_colleagues_branch_at_the_same_commit_is_not_the_pushed_branch(clones):
    forge, holder, _ = clones
    holder.change(10)
    holder.look()
    forge.sh("git fetch -q ../holder work:theirs")
    holder.sh(FETCH)
    holder.look()
    assert not holder.report.files


def test_a_name_that_is_not_utf_8_is_tracked(clones):
    _, holder, _ = clones
    blob = holder.sh("git rev-parse HEAD:other.txt").strip()
    holder.sh(f"git update-index --add --cacheinfo 100644 {blob} \"$(printf 'src/\\377')\" && git commit -qm new")
    holder.sh(PUSH)
    holder.look()
    assert not holder.look()
    assert [file.path for file in holder.report.files] == [{"b64": "c3JjL/8="}]


@pytest.mark.parametrize(
    "step",
    [
        "git pull -q --no-rebase --no-edit origin main",
        "git pull -q --rebase origin main",
        "git switch -q main && git pull -q",
        "git switch -q main && git merge -q work",
        "git switch -qc other main && git merge -q work && git push -q origin other",
        "git fetch -q && git reset -q --hard origin/main && git push -qf",
        "git revert --no-edit HEAD && git push -q",
        "git switch -q main && git branch -qD work && git push -q origin :work",
    ],
)
def test_nothing_but_a_merge_into_the_remotes_base_ends_the_claim(proposed, step):
    forge, holder, bob = proposed
    forge.change(100)
    holder.sh(step)
    bob.sh(FETCH)
    assert not holder.look()
    assert not bob.proves(holder.report)


def test_a_colleagues_branch_is_not_the_holders_work(clones):
    forge, holder, _ = clones
    forge.sh("git switch -qc theirs")
    forge.change(10)
    forge.sh("git switch -q main")
    holder.sh(f"{FETCH} && git switch -q theirs")
    holder.look()
    squash(forge, holder, "theirs")
    assert not holder.look()


def test_work_that_was_merged_before_the_grant_does_not_count(clones):
    forge, holder, _ = clones
    holder.change(10)
    holder.sh(PUSH)
    squash(forge, holder)
    assert not holder.look()


def test_a_reviewers_correction_is_part_of_the_work(proposed):
    forge, holder, _ = proposed
    forge.sh("git switch -q work")
    forge.change(10, text="corrected")
    forge.sh("git switch -q main")
    holder.sh(FETCH)
    assert not holder.look()
    squash(forge, holder)
    assert holder.look()


@pytest.mark.parametrize(
    "further", ["git commit -qam more", "git stash -q", "git switch -qc next && git commit -qam more"]
)
def test_further_work_keeps_the_claim(proposed, further):
    forge, holder, _ = proposed
    holder.sh(f"echo more >>src/b.txt && {further}")
    squash(forge, holder)
    assert not holder.look()


@pytest.mark.parametrize("how", MERGES)
def test_a_reverted_merge_proves_nothing_even_to_an_older_fetch(proposed, how):
    forge, holder, bob = proposed
    forge.sh(MERGES[how].format("work"))
    bob.sh(FETCH)
    forge.sh("git revert --no-edit -m 1 HEAD")
    forge.change(100)
    holder.sh(FETCH)
    assert not holder.look()
    assert not bob.proves(holder.report)


def test_a_renamed_and_amended_branch_is_followed(clones):
    forge, holder, _ = clones
    holder.change(10)
    holder.look()
    holder.sh("git branch -m better && git checkout -q main src && echo new >>src/a.txt && git commit -qa --amend -m x")
    holder.sh(PUSH)
    holder.look()
    squash(forge, holder, "better")
    assert holder.look()


def test_the_holder_proves_a_squash_into_a_file_that_main_has_renamed(proposed):
    forge, holder, _ = proposed
    forge.sh("git mv src/a.txt src/z.txt && git commit -qm rename")
    squash(forge, holder)
    assert holder.look()


def test_the_holder_proves_a_squash_of_her_rename_of_a_file_that_main_has_changed(proposed):
    forge, holder, _ = proposed
    holder.sh(f"git mv src/a.txt src/z.txt && git commit -qm rename && {PUSH}")
    holder.look()
    forge.change(100)
    squash(forge, holder)
    assert holder.look()


def test_the_holder_proves_a_squash_that_has_a_colleagues_change_of_her_file_too(proposed):
    forge, holder, _ = proposed
    forge.sh("git switch -qc batch work")
    forge.change(100)
    forge.sh("git switch -q main")
    squash(forge, holder, "batch")
    assert holder.look()


def test_the_holder_proves_a_merge_in_two_parts_with_a_colleagues_change_between(proposed):
    forge, holder, _ = proposed
    holder.change(20)
    holder.sh(PUSH)
    holder.look()
    forge.sh("git cherry-pick -x work~")
    forge.change(100)
    forge.sh("git cherry-pick -x work")
    holder.sh(FETCH)
    assert holder.look()


def test_without_a_team_a_merge_into_the_local_main_counts(clones):
    _, holder, _ = clones
    holder.change(10)
    assert not holder.look(is_in_team=False)
    holder.sh("git switch -q main && " + MERGES["squash"].format("work"))
    assert holder.look(is_in_team=False)


def test_a_commit_on_main_counts_once_it_is_pushed(clones):
    forge, holder, _ = clones
    forge.sh("git switch -q --detach")
    holder.sh("git switch -q main")
    holder.change(10)
    assert not holder.look(is_in_team=False)
    holder.sh("git push -q")
    assert holder.look(is_in_team=False)
