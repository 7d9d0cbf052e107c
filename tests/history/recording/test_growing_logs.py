"""A large untracked file that keeps growing at its end is not copied each time."""

import pytest

from synapse_git.history.recording.checkout import reading


@pytest.fixture(autouse=True)
def small_logs(monkeypatch):
    monkeypatch.setattr(reading, "_LOG_ABOVE_BYTES", 10)


def has_current_copy(here, path):
    return here.driver.store.blobs.get(here.state(path).copy.blob) == (here.root / path).read_bytes()


def test_a_log_is_copied_again_after_the_interval(here, monkeypatch):
    for number in range(6):
        here.by_person(f"echo event {number} >>output")
    assert not has_current_copy(here, "output")
    monkeypatch.setattr(reading, "SAMPLE_EVERY_S", 0.0)
    here.by_person("true")
    assert has_current_copy(here, "output")
    assert here.lost() == []


def test_tracked_files_tables_and_files_changed_before_their_end_are_always_copied(here):
    for number in range(6):
        here.by_person(f"echo line {number} | tee -a data.csv >>a; (seq 10 1{number}; echo the last line) >draft.log")
    assert has_current_copy(here, "a")
    assert has_current_copy(here, "draft.log")
    assert has_current_copy(here, "data.csv")
