"""Which of the holder's branches are a claim's work, and what the report says of a push that is under way."""

import msgspec
import pytest

from synapse_git.claimed_work import tracking
from synapse_git.claimed_work.report import ReportedBranch, ReportedFile, WorkReport
from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES, covered

pytestmark = pytest.mark.slow

PUSH = "git push -qfu origin HEAD"


@pytest.fixture
def clones(tmp_path):
    """The holder has pushed a change on the branch ``work``. The claim is granted at her first look."""
    forge, holder, bob = claimed_clones.make(tmp_path)
    holder.change(10)
    holder.sh(PUSH)
    return forge, holder, bob


def ends_after_squash(forge, holder, branch):
    forge.sh(MERGES["squash"].format(branch))
    holder.sh("git fetch -q --prune")
    return holder.look()


def head(clone):
    return clone.sh("git rev-parse HEAD").strip()


@pytest.mark.parametrize(
    "visit",
    ["true", "git switch -q work", "git fetch -q && git rebase -q origin/main work", "git switch -qc copy work"],
)
def test_an_earlier_branch_does_not_end_the_claim(clones, visit):
    forge, holder, _ = clones
    earlier = head(holder)
    holder.sh("git switch -q --no-track -c rewrite origin/main")
    holder.look()
    forge.change(100)
    holder.sh(visit)
    tracking.note_commit(holder.work, holder.branches(), "refs/heads/work", earlier, covered)
    holder.look()
    assert holder.report.branches == (ReportedBranch("work", earlier, is_work=False),)
    assert holder.report.other_files and not holder.report.files
    assert not ends_after_squash(forge, holder, "work")


@pytest.mark.parametrize(("commits_there", "ends"), [(False, True), (True, False)])
def test_an_earlier_branch_keeps_the_claim_only_after_a_commit_there(clones, commits_there, ends):
    forge, holder, _ = clones
    holder.sh("git switch -q --no-track -c rewrite origin/main")
    holder.change(50)
    holder.sh(PUSH)
    holder.look()
    holder.sh("git switch -q work")
    if commits_there:
        holder.change(20)
    holder.look()
    assert ends_after_squash(forge, holder, "rewrite") == ends


def test_a_branch_that_is_built_on_the_work_keeps_the_claim(clones):
    forge, holder, _ = clones
    holder.sh("git switch -qc upper")
    holder.change(20)
    holder.sh(f"{PUSH} && git switch -q work")
    holder.change(30, "src/b.txt")
    holder.sh(PUSH)
    holder.look()
    assert not ends_after_squash(forge, holder, "work")


def test_an_announced_push_is_reported_beside_the_previous_version(clones):
    forge, holder, bob = clones
    previous = head(holder)
    holder.look()
    holder.change(20)
    holder.work.pushes["work"] = holder.branches().push("refs/heads/work", "work", previous, head(holder))
    holder.look()
    report = holder.report
    assert set(report.branches) == {ReportedBranch("work", head(holder)), ReportedBranch("work", previous, False)}
    assert report.is_whole and len(report.all_files) == 2
    # The push has failed, and the previous version is merged.
    assert not ends_after_squash(forge, holder, "work")
    bob.sh("git fetch -q")
    assert not bob.proves(report)


@pytest.mark.parametrize(("count", "may_be"), [(512, False), (513, True)])
def test_a_long_report_counts_as_incomplete_only_if_it_was_shortened(count, may_be):
    report = WorkReport(files=tuple(ReportedFile(f"src/{number}") for number in range(count)), branches=())
    assert report.shortened().may_be_incomplete() == may_be


@pytest.mark.parametrize("has_further_work", [False, True])
def test_a_report_that_0_18_stored_is_complete_only_without_further_work(has_further_work):
    stored = {"base": "main", "base_commit": "", "files": [{"path": "a"}], "has_further_work": has_further_work}
    report = msgspec.convert(stored, WorkReport)
    assert report.is_valid() and report.may_be_incomplete() == has_further_work
