"""A retyped line belongs to the writer who retyped it. Work that is restored keeps its owner."""

import pytest

from synapse_git.history.lines.writers import Cause
from synapse_git.history.storage.store import Status

ONE = "echo 'import os' >>a"
TWO = "printf 'import os\\nimport re\\n' >>a"


def report_losses(here):
    store = here.driver.store
    store.set_status([stored.id for stored in store.unreported_removals()], Status.REPORTED)


@pytest.mark.parametrize(
    ("write", "discard"), [(ONE, "git checkout -q a"), (TWO, "git checkout -q a"), ("echo 'import os' >c", "rm c")]
)
def test_the_user_owns_retyped_lines_that_an_agent_had_discarded(here, write, discard):
    here.by("ana", write)
    here.by("ana", discard)
    here.by_person(write)
    assert here.owners(write[-1]) == [""]


@pytest.mark.parametrize("away", ["git checkout -q a", "git stash -q"])
@pytest.mark.parametrize(("typist", "exact"), [("ben", True), ("ben", False), ("", False)])
def test_a_line_retyped_after_a_reported_loss_belongs_to_the_typist(here, away, typist, exact):
    here.by("ana", ONE)
    here.by_person(away)
    report_losses(here)
    if typist:
        here.by(typist, ONE, exact=exact)
    else:
        here.by_person(ONE)
    assert (here.owners("a"), here.lost()) == ([typist], [])


def test_several_lost_lines_that_return_at_once_keep_their_owner(here):
    here.by("ana", TWO)
    here.by_person("git checkout -q a")
    report_losses(here)
    here.by_person(TWO)
    assert here.owners("a") == ["ana"]


def test_a_line_that_commit_hooks_set_aside_keeps_its_owner(here):
    here.by("ana", ONE)
    here.by_person("git diff >../patch; git checkout -q a")
    here.by_person("git apply ../patch")
    assert here.owners("a") == ["ana"]


def test_a_recovered_line_keeps_its_owner(here):
    here.by("ana", ONE)
    here.by("ana", "git checkout -q a")
    here.sh(ONE)
    here.driver.record(Cause(restores=True))
    assert here.owners("a") == ["ana"]


def test_an_earlier_move_and_return_does_not_affect_who_owns_a_deletion(here):
    here.by("ana", "git mv a away")
    here.by("ana", "git mv away a")
    here.by("ben", "rm a")
    assert here.owners("a") == ["ben"]
