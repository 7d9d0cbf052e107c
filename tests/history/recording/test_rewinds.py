"""Rewinds: between turns, a file returns to the state in which one of an agent's earlier turns left it.

The change is attributed to that agent, and is not a loss.
"""

import os
import time
from functools import partial

import pytest

from synapse_git.agents import agent_tasks
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.history.storage import turns

BASE = "first\nsecond\nthird\n"
REWIND = "cp ../checkpoint a"


def begin_turn(here):
    turns.record(here.driver.store, "ana", time.time())
    agent_tasks.put(os.environ, "ana", AgentTask(working=True, since=time.time()))


def take_turn(here, script):
    begin_turn(here)
    here.by("ana", script, exact=True)
    agent_tasks.put(os.environ, "ana", AgentTask(working=False, since=time.time()))


@pytest.fixture
def two_turns(here):
    here.by_person("echo hand >>a")
    take_turn(here, "echo 'first try' >>a; cp a ../checkpoint")
    take_turn(here, "git show HEAD:a >a; echo 'something else' >>a; echo more >>b; echo new >c")
    return here


def test_a_rewind_over_several_files_and_turns_restores_the_owners(two_turns):
    here = two_turns
    take_turn(here, "echo later >>a")
    here.by_person(f"{REWIND}; echo other >b; rm c")
    assert (here.of("ana", "a"), here.of("", "a")) == (f"{BASE}first try\n", f"{BASE}hand\n")
    assert (here.owners("b"), here.owners("c"), here.lost()) == ([], [], [])
    assert {stored.path for stored in here.driver.store.removals()} == {"a", "b", "c"}  # `recover` has them


def test_a_rewind_is_recognized_although_the_next_turn_has_begun(two_turns):
    two_turns.sh(REWIND)
    begin_turn(two_turns)
    two_turns.by_person("true")
    assert (two_turns.of("ana", "a"), two_turns.lost()) == (f"{BASE}first try\n", [])


def test_a_rewind_loses_what_another_agent_has_written_since(two_turns):
    two_turns.by("ben", "echo ben >>a")
    two_turns.by_person(REWIND)
    assert two_turns.lost() == [("a", "ben")]


def test_restoring_a_checkpoint_during_a_turn_is_a_loss(two_turns):
    begin_turn(two_turns)
    two_turns.by("ana", "echo working >>a")
    two_turns.by_person(REWIND)
    assert two_turns.lost() == [("a", "ana")]


@pytest.mark.parametrize(("script", "path"), [("git checkout -q b", "b"), ("git show HEAD:a >a", "a")])
def test_a_discard_by_git_or_of_all_turns_is_a_loss(two_turns, script, path):
    two_turns.by_person(script)
    assert two_turns.lost() == [(path, "ana")]


@pytest.mark.parametrize("first_turn", ["echo ana >>b", "echo 'first try' >>a"])
@pytest.mark.parametrize("committer", ["ana", "the user"])
def test_taking_back_a_committed_turn_is_the_users_change(here, first_turn, committer):
    take_turn(here, first_turn)
    take_turn(here, "cp a ../checkpoint; echo 'second try' >>a")
    commit = here.by_person if committer == "the user" else partial(here.by, committer)
    commit("git commit -qam work")
    here.by_person(REWIND)
    assert here.owners("a") == [""]


def test_a_rewind_to_a_committed_turn_is_no_loss(here):
    take_turn(here, "echo 'first try' >>a; cp a ../checkpoint")
    here.by_person("git commit -qam work")
    take_turn(here, "echo 'second try' >>a")
    here.by_person(REWIND)
    assert (here.owners("a"), here.lost()) == ([], [])
