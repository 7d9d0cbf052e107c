"""An idle repository sleeps: the hub rarely runs its upkeep, but still records it. Any activity wakes it."""

import time

import pytest

from synapse_git.history.attribution.file_writers import Call
from synapse_git.repo import checkout
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.sleep import AWAKE_S, TEND_ASLEEP_EVERY_S, Sleep
from tests.support.waiting import until

ASLEEP = AWAKE_S + 1


@pytest.fixture
def history(box, place):
    histories = Histories(str(box.state), box.env, lambda *_: True)
    here = checkout.find(str(place), box.env)
    running = histories.of(here)
    box.write("src/a.py")
    running.checkout(here).sync()
    yield running
    histories.close()


@pytest.fixture
def sleep(history):
    """The `Sleep` of a repository whose upkeep last ran at the time 0."""
    sleeping = Sleep(history, 0.0)
    sleeping.poll_git(0.0)
    assert sleeping.takes_turn(0.0) and not sleeping.takes_turn(ASLEEP)
    return sleeping


def test_a_sleeping_repository_still_gets_occasional_upkeep(sleep):
    sleep.poll_git(ASLEEP)
    turns = [now for now in range(int(ASLEEP), int(3 * TEND_ASLEEP_EVERY_S)) if sleep.takes_turn(now)]
    assert turns == [TEND_ASLEEP_EVERY_S, 2 * TEND_ASLEEP_EVERY_S]


def test_an_edit_is_recorded_and_wakes_the_repository(box, history, sleep):
    box.write("notes")
    until(lambda: sleep.takes_turn(ASLEEP))
    assert "notes" in history.store.paths(history.checkouts()[0].recorder.id)


@pytest.mark.parametrize("command", ["git worktree add -q ../other", "git stash store $(git stash create)"])
def test_a_new_worktree_or_stash_entry_wakes_the_repository(box, sleep, command):
    box.done("sh", "-c", command)
    sleep.poll_git(ASLEEP)
    assert sleep.takes_turn(ASLEEP)


def test_a_repository_does_not_sleep_during_a_call(history, sleep):
    history.calls.put(Call("call", "ana", time.time(), "a command"))
    assert sleep.takes_turn(ASLEEP)
