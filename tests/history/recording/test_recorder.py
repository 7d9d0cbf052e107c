"""Owners and losses in a real repository: files that are not plain text, and sequences that once went wrong."""

import shutil

import pytest

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.writers import Cause, Writer, names


def test_a_line_retyped_by_the_agent_that_destroyed_it_belongs_to_both(here):
    here.by("ana", "echo 'import os' >>a")
    here.by("ben", "git checkout -q a")
    here.by("ben", "echo 'import os' >>a", exact=True)
    assert here.of("ana", "a") == here.of("ben", "a") == "first\nsecond\nthird\nimport os\n"


@pytest.mark.parametrize("setup", ["git config core.autocrlf true", "echo '* text eol=crlf' >.git/info/attributes"])
def test_line_endings_that_git_converts_are_no_change(here, setup):
    here.by("cy", f"{setup}; rm a; git checkout -q a")
    assert (here.root / "a").read_bytes().endswith(b"\r\n") and here.owners("a") == []
    here.by("ana", "printf 'ana\\r\\n' >>a")
    here.by("ben", "printf 'first\\nsecond\\nthird\\nana\\nben\\n' >a")
    assert here.of("ben", "a") == "first\nsecond\nthird\nben\n"
    here.by("cy", "git stash -q; git stash apply -q")
    assert (here.owners("a"), here.lost()) == (["ana", "ben"], [])


def test_lines_that_a_clean_filter_strips_are_no_change(here):
    here.sh("git config filter.strip.clean 'grep -v output'; echo 'a filter=strip' >.git/info/attributes")
    here.by("ana", "echo output >>a")
    assert here.owners("a") == []
    here.by("ben", "echo ben >>a")
    assert here.of("ben", "a") == "first\nsecond\nthird\nben\n"


def test_a_binary_file_has_one_owner_and_is_lost_whole(here):
    here.by("ana", "printf 'one\\0' >image")
    here.by("cy", "git stash -qu")
    here.by("cy", "git stash pop -q")
    here.by("cy", "mv image moved")
    assert (here.owners("moved"), here.lost()) == (["ana"], [])
    here.by("ben", "printf 'two\\0' >moved")
    assert (here.owners("moved"), here.lost()) == (["ben"], [("moved", "ana")])


def test_a_huge_file_is_shared_by_its_writers_and_its_loss_is_recorded(here):
    here.by("ana", f"yes | head -c {HISTORY_MAX_FILE_BYTES + 2} >data")
    here.by("ben", "echo more >>data")
    assert (here.owners("data"), here.state("data").ownership.runs, here.lost()) == (["ana", "ben"], None, [])
    here.by("cy", "rm data")
    assert here.lost() == [("data", "ana"), ("data", "ben")]


def test_a_mode_change_is_owned_separately_from_the_lines(here):
    here.by("ana", "echo ana >>a")
    here.by("ben", "chmod +x a")
    assert (here.owners("a"), names(here.state("a").ownership.whole)) == (["ana", "ben"], ["ben"])
    here.by("cy", "chmod g+w a")
    assert here.owners("a") == ["ana", "ben"]
    here.by("ben", "chmod -x a")
    assert (here.owners("a"), here.lost()) == (["ana"], [])


def test_a_link_is_owned_whole_and_not_followed(here):
    here.by("ana", "ln -s a link")
    here.by("ben", "echo ben >>link")
    assert (here.owners("link"), here.owners("a"), here.lost()) == (["ana"], ["ben"], [])
    here.by("cy", "ln -sf b link; ln -sf b a")
    assert (here.owners("link"), here.lost()) == (["cy"], [("a", "ben"), ("link", "ana")])


def test_a_change_of_indentation_survives_in_a_stash_and_a_commit(here):
    here.by("ana", "printf 'first\\n  second\\nthird\\n' >a")
    here.by("ben", "git stash -q")
    here.by("ben", "git stash pop -q")
    assert (here.owners("a"), here.lost()) == (["ana"], [])
    here.by("ben", "git switch -qc side; git commit -qam indent; git switch -q -")
    assert here.lost() == []


def test_a_removal_is_lost_with_its_stash(here):
    here.by("ana", "printf 'first\\nthird\\n' >a; rm b")
    here.by("ben", "git stash -q")
    assert here.lost() == []
    here.by("ben", "git stash drop -q")
    assert here.lost() == [("a", "ana"), ("b", "ana")]


def test_dropping_a_stash_loses_only_the_lines_that_are_not_back(here):
    here.by("ana", "echo ana >>a")
    here.by("ben", "echo ben >>a")
    here.by("cy", "git stash -q")
    here.by("cy", "echo ana >>a; git stash drop -q")
    assert (here.owners("a"), here.lost()) == (["cy"], [("a", "ben")])


def test_repeating_a_stashed_removal_belongs_to_the_new_writer(here):
    here.by("ana", "printf 'first\\nthird\\n' >a")
    here.by("cy", "git stash -q")
    here.by("ben", "printf 'first\\nunrelated\\n' >a")
    assert here.owners("a") == ["ben"]


def test_a_deleted_file_comes_back_with_all_its_owners(here):
    here.by("ana", "printf 'first\\nthird\\n' >a")
    here.by("ben", "echo ben >>a; cp a ../copy")
    here.by("ben", "rm a")
    here.by("cy", "cp ../copy a")
    assert (here.of("ana", "a"), here.of("ben", "a")) == ("first\nthird\n", "first\nsecond\nthird\nben\n")
    assert here.owners("a") == ["ana", "ben"]


@pytest.mark.parametrize("order", [1, -1])
def test_lines_that_move_to_another_file_in_two_saves_are_not_lost(here, order):
    here.by("ana", "echo 'moved line' >>a")
    for script in ["git checkout -q a", "echo 'moved line' >>b"][::order]:
        here.by("ben", script)
    assert here.lost() == []


def test_a_formatted_file_that_is_deleted_and_put_back_loses_nothing(here):
    here.by("ana", "printf '  first\\nsecond\\nthird\\n' >a; cp a ../copy")
    here.by("ben", "rm a")
    here.by("ben", "cp ../copy a")
    assert (here.owners("a"), here.lost()) == (["ana"], [])


def test_a_formatter_that_undoes_another_formatters_wrapping_loses_nothing(here):
    here.by("ana", "printf 'fir\\nst\\nsecond\\nthird\\nana\\n' >a")
    here.by("ben", "printf 'first\\nsecond\\nthird\\nana\\n' >a")
    assert (here.owners("a"), here.lost()) == (["ana"], [])


def test_restoring_the_committed_wrapping_of_a_line_loses_nothing(here):
    here.by("cy", "printf 'if one(\\n  a) or two(\\n  b):\\n' >a; git commit -qam wrapped")
    here.by("ana", "printf 'if one(a) or two(b):\\nvalue = 0XFF\\n' >a")
    here.by("ben", "printf 'if one(\\n  a) or two(\\n  b):\\nvalue = 0xFF\\n' >a")
    assert here.lost() == []


@pytest.mark.parametrize(
    ("start", "finish"),
    [
        ("git rebase -q --autostash --exec false HEAD~1", "git rebase --continue"),
        ("git merge -q --autostash --no-ff --no-commit side", "git commit -qm merge"),
    ],
)
def test_work_that_autostash_has_put_aside_is_not_lost(here, start, finish):
    here.by("cy", "git switch -qc side; git commit -q --allow-empty -m side; git switch -q -")
    here.by("cy", "echo more >>b; git commit -qam more")
    here.by("ana", "echo ana >>a")
    here.by("ben", f"{start} || true")
    assert (here.owners("a"), here.lost()) == ([], [])
    here.by("ben", finish)
    assert (here.owners("a"), here.lost()) == (["ana"], [])


@pytest.mark.parametrize(
    ("written", "destroyed", "path"),
    [("echo 'debug = True' | tee -a a >>b", "git checkout -q a", "a"), ("echo 'debug = True' | tee c >d", "rm c", "c")],
)
def test_an_equal_line_in_another_file_does_not_hide_a_loss(here, written, destroyed, path):
    here.by("ana", written)
    here.by("ben", destroyed)
    assert here.lost() == [(path, "ana")]


def test_lines_copied_before_they_are_removed_are_not_lost(here):
    here.by("ana", "echo 'debug = True' >>a; echo 'level = 3' >c")
    here.by("ben", "tail -n 1 a >>b; cp c d")
    here.by("ben", "git checkout -q a; rm c")
    assert here.lost() == []


@pytest.mark.parametrize(
    ("lines", "owner"),
    [
        ("debug = True\\nlevel = 3\\nport = 80", "ana"),
        ("if err:\\n  return err", "ben"),
        ("import os\\nimport re\\nimport sys", "ben"),
    ],
)
def test_a_copy_goes_to_the_originals_owner_once_the_original_is_removed(here, lines, owner):
    """Short or common lines may be equal by chance, and so stay with the writer of the copy."""
    here.by("ana", f"printf '{lines}\\n' >>a")
    here.by("ben", f"printf '{lines}\\n' >>b")
    assert here.owners("b") == ["ben"]
    here.by("ben", "git checkout -q a")
    assert here.owners("b") == [owner]


def test_a_partly_committed_copy_keeps_its_owner_when_the_original_is_removed(here):
    lines = "debug = True\\nlevel = 3\\nport = 80\\n"
    here.by("ana", f"printf '{lines}' >>a")
    here.by("ben", f"printf '{lines}last = 1\\n' >>b")
    stage = "git update-index --cacheinfo 100644,$(head -n 4 b | git hash-object -w --stdin),b"
    here.by("ben", f"git checkout -q a; {stage}; git commit -qm part")
    assert here.owners("b") == ["ben"]


def test_context_decides_which_equal_line_of_a_copy_keeps_its_owner(here):
    here.by("cy", "printf 'def one():\\n  run()\\n\\ndef two():\\n  stop()\\n' >a; git commit -qam two")
    here.by("ana", "printf '\\n  run()\\n' >>a")
    here.by("ben", "(tail -n 4 a; echo; head -n 2 a) >new")
    here.by("ben", "echo 'import new' >a")
    assert here.of("ana", "new") == "\n  run()\n"
    assert here.of("ben", "new") == "def two():\n  stop()\n\ndef one():\n  run()\n"


@pytest.mark.parametrize("away", ["git stash -q", "git switch -qc side; git commit -qam wip; git switch -q -"])
def test_a_move_of_committed_lines_survives_in_a_stash_and_a_commit(here, away):
    here.by("ana", "printf 'second\\nthird\\nfirst\\n' >a")
    here.by("ben", away)
    assert here.lost() == []


def test_a_file_that_git_has_removed_for_a_moment_loses_nothing(here):
    here.by("ana", "printf 'first\\nthird\\n' >a")
    here.by("ben", "git switch -qc side; git commit -qam wip; git symbolic-ref HEAD refs/heads/main; rm a")
    here.by("ben", "git reset -q --hard")
    assert here.lost() == []


def test_an_agents_recovery_over_the_users_save_is_the_users_loss(here):
    here.by("ana", "echo 'debug = True' >>a; cp a ../with-ana")
    here.sh("git show HEAD:a | sed '1s/.*/typed by hand/' >a")
    here.driver.record(Cause())
    assert here.lost() == [("a", "ana")]
    here.sh("cp ../with-ana a")
    here.driver.record(Cause(Writer(("ana",)), restores=True))
    assert here.lost() == [("a", "")]


def test_restoring_one_file_leaves_an_equal_files_loss_open(here):
    here.by("ana", "echo 'debug = True' | tee c >d")
    here.by("ben", "rm c d")
    here.by("ana", "echo 'debug = True' >e")
    here.by("ben", "echo 'debug = True' >c")
    assert here.lost() == [("d", "ana")]
    here.by("cy", "echo 'debug = True' >d")
    assert (here.owners("d"), here.lost()) == (["ana"], [])


def test_owners_return_for_more_files_than_one_pass_copies(here, monkeypatch):
    here.by("ana", "for n in 1 2 3 4; do echo work $n >new-$n; done")
    here.by("ben", "git stash -qu")
    monkeypatch.setattr("synapse_git.history.recording.checkout.reading._MAX_NEW_FILES", 2)
    here.by("ben", "git stash pop -q")
    assert [here.owners(f"new-{n}") for n in (1, 2, 3, 4)] == [["ana"]] * 4
    assert here.lost() == []


def test_a_line_keeps_its_writer_when_another_agent_commits_a_rename(here):
    here.by("ana", "printf 'first\\nby hand\\nthird\\n' >a")
    here.by("ben", "git mv a renamed")
    here.by("ben", "git commit -qm rename")
    assert here.owners("renamed") == ["ana"]


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")
def test_an_edit_of_a_file_in_lfs_is_no_loss_when_the_storage_is_elsewhere(here):
    here.by_person("git lfs install --local; git config lfs.storage $PWD/../store; git lfs track big")
    here.by_person("seq 9 >big; git add .; git commit -qm big")
    here.by("ana", "echo ana >>big")
    here.by_person("echo mine >>big")
    assert (here.owners("big"), here.lost()) == (["", "ana"], [])
