"""Losses where Git does not have the content at hand: in partial clones, and in Git LFS."""

import shutil

import pytest

needs_lfs = pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")


@pytest.mark.parametrize("omitted", ["blob:none", "tree:0"])
def test_missing_objects_in_a_partial_clone_do_not_hide_a_loss(here, omitted):
    here.by("ana", "echo 'work = of(ana)' >>a")
    here.sh(f"""
        git clone -q . ../remote && git remote add origin "file://$PWD/../remote"
        (cd ../remote && git config uploadpack.allowFilter true && echo theirs >>a && git commit -qam theirs)
        git fetch -q --filter={omitted} origin
    """)
    here.by("ben", "git checkout -q -- a")
    assert here.lost() == [("a", "ana")]


@pytest.fixture
def in_lfs(here):
    here.by_person(
        "git lfs install --skip-repo; git lfs track a; git add --renormalize .; git add .; git commit -qm lfs"
    )
    return here


@needs_lfs
def test_writers_share_an_lfs_text_file_and_a_reset_loses_the_others_work(in_lfs):
    in_lfs.by("ana", "echo 'work = of(ana)' >>a")
    in_lfs.by("ben", "perl -pi -e 's/second/other = of(ben)/' a")
    in_lfs.by("ana", "echo 'more = of(ana)' >>a", exact=True)
    assert (in_lfs.owners("a"), in_lfs.lost()) == (["ana", "ben"], [])
    in_lfs.by("ana", "git reset -q --hard")
    assert ("a", "ben") in in_lfs.lost()


@needs_lfs
@pytest.mark.parametrize(
    ("work", "undoing"),
    [
        ("echo 'work = of(ana)' >>a", "perl -ni -e 'print unless /ana/' a; echo other >>a"),
        ("perl -ni -e 'print unless /third/' a", "echo third >>a; echo other >>a"),
        ("printf 'one\\0' >>a", "printf 'two\\0' >>a"),
    ],
)
def test_a_script_that_may_undo_a_change_of_a_file_in_lfs_is_a_loss(in_lfs, work, undoing):
    in_lfs.by("ana", work)
    in_lfs.by("ben", undoing)
    assert in_lfs.lost() == [("a", "ana")]


@needs_lfs
def test_an_lfs_text_file_stays_shared_when_the_user_removes_an_agents_line(in_lfs):
    in_lfs.by("ana", "echo 'work = of(ana)' >>a; echo 'print(debug)' >>a")
    in_lfs.by_person("perl -ni -e 'print unless /debug/' a")
    assert in_lfs.owners("a") == ["", "ana"]


@needs_lfs
@pytest.mark.parametrize(("line", "is_kept"), [("by hand", True), ("second", False)])
def test_the_users_replaced_line_in_an_lfs_file_is_kept_for_recover(in_lfs, line, is_kept):
    in_lfs.by_person("echo 'by hand' >>a")
    in_lfs.by("ana", f"perl -pi -e 's/{line}/work = of(ana)/' a", exact=True)
    assert any(stored.entry.deliberate for stored in in_lfs.driver.store.removals()) == is_kept
