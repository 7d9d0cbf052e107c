"""The shortcut for a file whose stamp has merely settled gives the same record as a full recording.

A stamp is *settled* once the file is old enough that another write must change its `stat`.
"""

from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest
from msgspec.structs import replace

from synapse_git.history.lines.writers import Cause
from synapse_git.history.recording import recorder, settled_stamps
from synapse_git.history.recording.checkout import reading
from tests.faults.scale import times
from tests.history.drivers import InProcess
from tests.history.random_work import Work


def stamps(**fields):
    """Override these fields in the stamp of each file that is read."""
    real = reading._stamp
    return mock.patch.object(reading, "_stamp", lambda found: replace(real(found), **fields))


class BothWays(InProcess):
    """After each step, settles the stamps with and without the shortcut, and compares the records."""

    def perform(self, step):
        with stamps(settled=False):
            ran = super().perform(step)
        unsettled = self.store.files(self.recorder.id)
        with mock.patch.object(settled_stamps, "_has_only_settled", return_value=False):
            expected = self._settle(unsettled)
        assert self._settle(unsettled) == expected
        return ran

    def _settle(self, states):
        for path, state in states.items():
            self.store.put_file(self.recorder.id, path, state)
        newest = self.store.newest_entry_id()
        with stamps(settled=True):
            assert self.recorder.record(list(states), lambda _: Cause()) == []
        assert self.store.newest_entry_id() == newest
        return self.store.files(self.recorder.id)


@pytest.mark.parametrize("seed", range(times(2, 100)))
def test_random_work_gets_the_same_records_both_ways(box, seed):
    work = Work(box, box.cwd / "repo", seed)
    with closing(BothWays(box, box.cwd / "repo")) as driver:
        work.run(driver, 40)


def test_the_lines_of_an_unchanged_file_are_not_read(here):
    with stamps(settled=False):
        here.by("ana", "echo more >>a")
    with stamps(settled=True), mock.patch.object(recorder, "draft", side_effect=AssertionError):
        here.by_person("true")
    assert here.state("a").stamp.settled


def test_the_lines_of_a_rebuilt_file_are_not_read(here):
    here.by("ana", "echo built >.git/info/exclude; echo same >built")
    with mock.patch.object(recorder, "draft", side_effect=AssertionError):
        here.by("ben", "echo same >new; mv new built")
    assert here.state("built").stamp.inode == (here.root / "built").stat().st_ino
    assert here.owners("built") == ["ana"]


def test_a_write_that_leaves_the_same_stamp_is_recorded(here):
    with stamps(settled=False, modified_ns=1, changed_ns=1):
        here.by("ana", "printf 'other\\nana\\n' >b")
    with stamps(settled=True, modified_ns=1, changed_ns=1):
        here.by("ben", "printf 'OTHER\\nana\\n' >b")
    assert here.owners("b") == ["ana", "ben"]


def test_a_damaged_copy_is_written_again(here):
    with stamps(settled=False):
        here.by("ana", "echo more >>a")
    blobs, blob = here.driver.store.blobs, here.state("a").copy.blob
    Path(blobs._path(blob)).write_bytes(b"")
    with stamps(settled=True):
        here.by_person("true")
    assert blobs.get(blob) == (here.root / "a").read_bytes()
