"""Changes that a reset, an amend or the stash brings back are not attributed to the one who ran Git.

A commit or stash entry is *unseen* if its changes were never recorded as uncommitted work. The owner '' is the user.
"""

import os
import time

import pytest

from synapse_git.agents import agent_names
from synapse_git.agents.actor import OVER, Actor
from synapse_git.history.lines.writers import Writer

BASE = "first\nsecond\nthird\n"


def begin_call(here):
    here.call_began = time.time()


def start_session(name):
    agent_names.keep_session(Actor(name, f"id-{time.time()}", began=time.time()), os.environ)


@pytest.mark.parametrize(
    "command",
    [
        "git reset -q --soft HEAD~1",
        "git reset -q HEAD~1",
        "git reset -q HEAD~1 -- .; git commit -q --amend --allow-empty -m less",
    ],
)
def test_resetting_an_unseen_commit_gives_its_changes_to_the_user(here, command):
    here.by_person("echo hand >>a; rm b; printf 'x\\0' >image; echo new >c; git add -A; git commit -qm mine")
    here.by("ana", command)
    assert [here.owners(path) for path in ("a", "b", "c", "image")] == [[""]] * 4
    assert {stored.entry.writer.how for stored in here.driver.store.entries()} == {"git"}


def test_each_line_of_several_commits_comes_back_to_its_writer(here):
    here.by("ana", "printf 'first\\nthird\\nana\\n\\n' >a; printf 'x\\0' >image; rm b")
    here.by_person("echo hand >>a")
    here.by_person("git add -A; git commit -qm one")
    here.by("ben", "echo ben >>a")
    here.by("ben", "git commit -qam two")
    here.by_person("echo unseen >>a; git commit -qam three")
    here.by("dan", "echo dan >>a")
    here.by("cy", "git reset -q --soft HEAD~3")
    assert {name: here.of(name, "a") for name in here.owners("a")} == {
        "": f"{BASE}hand\nunseen\n",
        "ana": "first\nthird\nana\n\n",
        "ben": f"{BASE}ben\n",
        "dan": f"{BASE}dan\n",
    }
    assert (here.owners("image"), here.owners("b"), here.lost()) == (["ana"], ["ana"], [])


def test_an_equal_line_in_an_older_commit_does_not_determine_the_writer(here):
    here.by("ana", "echo 'return None' >>a")
    here.by("ana", "git commit -qam one")
    here.by_person("echo 'return None' >>a; git commit -qam two")
    here.by("ana", "git reset -q --soft HEAD~1")
    assert here.owners("a") == [""]


def test_lines_written_after_a_reset_in_one_command_belong_to_the_agent(here):
    here.by_person("echo hand >>a; git commit -qam mine")
    here.by("ana", "git reset -q HEAD~1; echo ana >>a; echo ana >>b")
    assert (here.of("ana", "a"), here.of("", "a"), here.owners("b")) == (f"{BASE}ana\n", f"{BASE}hand\n", ["ana"])


def test_an_edit_after_a_switch_belongs_to_the_editing_agent(here):
    here.by_person("git switch -qc side; echo hand >>a; git commit -qam mine")
    here.by("ana", "git switch -q -; echo ana >>a")
    assert here.owners("a") == ["ana"]


def test_a_later_session_with_the_same_name_does_not_own_a_reset_commit(here):
    start_session("claude-1")
    here.by("claude-1", "echo early >>a")
    here.by("claude-1", "git commit -qam early")
    here.by_person("git reset -q --soft HEAD~1")
    assert here.state("a").ownership.owners == {Writer(("claude-1",))}
    here.by("claude-1", "git commit -qam early")
    agent_names.keep_session(Actor("claude-1", "ended", OVER), os.environ)
    start_session("claude-1")
    here.by_person("git reset -q --soft HEAD~1")
    assert here.owners("a") == [""]


def test_resetting_an_ended_sessions_commit_inherits_its_changes(here):
    start_session("claude-1")
    here.by("claude-1", "echo early >>a")
    here.by("claude-1", "git commit -qam early")
    agent_names.keep_session(Actor("claude-1", "ended", OVER), os.environ)
    start_session("claude-2")
    here.by("claude-2", "git reset -q --soft HEAD~1")
    assert here.state("a").ownership.owners == {Writer(("claude-2",), inherited="ended")}


@pytest.mark.parametrize("verb", ["pop", "apply"])
def test_an_unseen_stash_entry_belongs_to_the_user(here, verb):
    here.by_person("echo hand >>a; rm b; printf 'x\\0' >image; echo new >c; git stash -qu")
    here.by("ana", f"git stash {verb} -q")
    assert [here.owners(path) for path in ("a", "b", "c", "image")] == [[""]] * 4


def test_an_unseen_stash_entry_belongs_to_the_user_across_a_rename(here):
    here.by_person("git switch -qc side; git mv a moved; git commit -qm move")
    here.by_person("echo hand >>moved; git stash -q; git switch -q -")
    begin_call(here)
    here.by("ana", "git stash pop -q; echo ana >>b")
    assert (here.of("", "a"), here.owners("a"), here.owners("b")) == (f"{BASE}hand\n", [""], ["ana"])


@pytest.mark.parametrize("is_seen", [True, False])
def test_a_pop_and_an_edit_in_one_command_keep_separate_writers(here, is_seen):
    if is_seen:
        here.by_person("sed -i.bak 's/first/by hand/' a; rm a.bak")
    here.by_person("sed -i.bak 's/first/by hand/' a; rm a.bak; git stash -q")
    here.by("ana", "echo committed >>a; git commit -qam more")
    begin_call(here)
    here.by("ana", "git stash pop -q; echo ana >>a")
    assert (here.of("", "a"), here.of("ana", "a")) == ("by hand\nsecond\nthird\ncommitted\n", f"{BASE}committed\nana\n")
    assert [stored.entry.writer.how for stored in here.driver.store.entries()[:2]] == ["sure", "git"]


@pytest.mark.parametrize(
    "stashed_and_committed",
    [
        "printf 'one more\\ntwo more\\n' >>a; git stash -q; git stash apply -q; echo later >>a",
        "sed -i.bak 's/^/ /' a; rm a.bak; git stash -q; git stash apply -q",
    ],
)
def test_reformatting_belongs_to_the_agent_despite_a_similar_old_stash_entry(here, stashed_and_committed):
    here.by_person(f"{stashed_and_committed}; git commit -qam mine")
    begin_call(here)
    here.by("ana", "sed -i.bak 's/^/    /' a; rm a.bak")
    assert here.owners("a") == ["ana"]


def test_lines_that_a_call_writes_stashes_and_pops_belong_to_its_agent(here):
    begin_call(here)
    here.by("ana", "echo ana >>a; git stash -q")
    here.by("ana", "git stash pop -q")
    assert here.owners("a") == ["ana"]


@pytest.mark.parametrize("command", ["git cherry-pick -n side", "git merge -q --squash side"])
def test_commits_applied_without_committing_are_attributed_to_git(here, command):
    here.by_person("git switch -qc side; echo hand >>a; git commit -qam mine; git switch -q -")
    here.by("ana", f"{command}; echo ana >>b")
    hows = [{owner.how for owner in here.state(path).ownership.owners} for path in ("a", "b")]
    assert hows == [{"git"}, {"sure"}]


def test_a_dropped_entry_that_git_has_pruned_does_not_stop_the_recording(here):
    here.by_person("echo hand >>a; git stash -q")
    here.by("ana", "git stash clear; git prune --expire=now; echo ana >>b")
    assert here.owners("b") == ["ana"]


def test_a_removal_keeps_its_writer_through_a_formatter_and_the_stash(here):
    here.by_person("printf 'first\\nby hand\\n' >a")
    here.by("ana", "printf '  first\\n  by hand\\n' >a")
    here.by_person("git stash -q")
    here.by_person("git stash pop -q")
    assert here.of("", "a") == "first\n  by hand\n"


def test_formatting_a_renamed_file_after_a_pop_is_the_formatters_work(here):
    here.by("bob", "mv a moved")
    here.by_person("git stash -qu")
    here.by("ana", "true")
    here.by_person("git stash pop -q")
    begin_call(here)
    here.by("ana", "sed -i.bak 's/^/  /' moved; rm moved.bak")
    assert here.owners("moved") == ["ana", "bob"]


def test_the_users_deletion_keeps_its_owner_after_a_commit_and_a_reset(here):
    here.by("ana", "echo ana >>a")
    here.by_person("git rm -qf a; git commit -qm gone")
    here.by_person("git reset -q --soft HEAD~1")
    assert here.owners("a") == [""]
