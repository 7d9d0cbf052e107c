"""A hub that starts and a command that records by itself may read the same change. It is stored once."""

from contextlib import closing

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_git.history.lines.writers import Cause, Writer
from tests.history.drivers import InProcess


@pytest.fixture
def other(box, here):
    """A second recorder of the checkout, with its own connection to the history."""
    with closing(InProcess(box, here.root)) as driver:
        yield driver


def record_overtaken(here, meanwhile, cause):
    """Call ``meanwhile`` once, after the pass has read the files and before it stores them."""
    waiting = [meanwhile]

    def cause_of(_):
        if waiting:
            waiting.pop()()
        return cause

    return here.driver.recorder.record(None, cause_of)


def test_lines_that_are_put_back_return_to_their_owner(here, other):
    here.by("ana", "echo 'import os' >>a; echo 'import sys' >>a")
    here.by("ben", "cp a ../saved; git checkout -q a")
    here.sh("cp ../saved a")
    record_overtaken(here, lambda: other.record(Cause()), Cause())
    assert (here.owners("a"), here.lost()) == (["ana"], [])


@pytest.mark.parametrize("script", ["git checkout -q a", "echo new >a", "rm a", "rm -rf ../repo"])
def test_a_loss_is_stored_once(here, other, script):
    here.by("ana", "echo ana >>a")
    here.sh(script)
    assert record_overtaken(here, lambda: other.record(Cause()), Cause()) == []
    assert [one.path for one in here.driver.store.removals()] == ["a"]


def test_an_overtaken_pass_still_stores_the_changes_that_the_other_missed(here, other):
    here.sh("echo ana >>a; echo ben >>b")

    def meanwhile():
        other.recorder.record(["a"], lambda _: Cause(Writer(("ana",))))
        here.sh("echo ben >>a")

    changes = record_overtaken(here, meanwhile, Cause(Writer(("ben",))))
    assert sorted(change.path for change in changes) == ["a", "b"]
    assert here.of("ana", "a") == "first\nsecond\nthird\nana\n"
    assert here.of("ben", "a") == "first\nsecond\nthird\nben\n"
    assert here.owners("b") == ["ben"]


def test_a_pass_that_is_always_overtaken_gives_up_with_an_error(here, other):
    def cause_of(_):
        other.record(Cause(Writer(("ana",))))
        here.sh("echo more >>a")
        return Cause()

    here.sh("echo more >>a")
    with pytest.raises(CheckoutError, match="another process is recording"):
        here.driver.recorder.record(None, cause_of)
    assert here.owners("a") == ["ana"]
