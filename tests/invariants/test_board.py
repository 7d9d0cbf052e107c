"""Notes and offers are listed, are limited in number, expire, and survive a restart unchanged."""

from pathlib import Path

import pytest

from synapse_git.base import constants
from synapse_git.base.constants import NOTE_RETENTION_SECONDS
from synapse_hub.core.commands import AddNote, OfferResource
from synapse_hub.core.state import State
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.rows_and_snapshots import capture, restore
from tests.hub.services import FakeClock, running


def note(text: str, agent: str = "ana", task_id: str = "t1") -> AddNote:
    return AddNote(agent=agent, namespace="", task_id=task_id, text=text)


def offer_of(name: str, agent: str = "ana", ttl_s: float = 300.0, note: str = "") -> OfferResource:
    return OfferResource(agent=agent, namespace="", name=name, note=note, ttl_s=ttl_s)


def note_texts(state: State) -> list[str]:
    return [one.added.text for one in state.board.notes]


def live_replayed_and_restored(directory: Path, live: State) -> tuple[State, ...]:
    """Return the live state, the state after a replay, and the state restored from a snapshot."""
    journal = Journal(str(directory))
    replayed = journal.replay()
    journal.close()
    return live, replayed, restore(capture(live, b""))


def test_inv_rr_2_notes_are_bounded_by_task_agent_and_number(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The oldest notes are dropped, and a restart does not bring them back."""
    for name, most in (("MAX_TASK_NOTES", 3), ("MAX_AGENT_NOTES", 5), ("MAX_NOTES", 7)):
        monkeypatch.setattr(constants, name, most)
    with running(tmp_path) as rig:
        for number in range(5):
            rig.answer(note(f"t1 {number}", f"a{number}"))
        assert note_texts(rig.hub.state) == ["t1 2", "t1 3", "t1 4"]
        for number in range(9):
            rig.answer(note(f"none {number}", "ben", ""))
        live = rig.hub.state
    expected = ["t1 3", "t1 4", *(f"none {number}" for number in range(4, 9))]
    assert [note_texts(state) for state in live_replayed_and_restored(tmp_path, live)] == [expected] * 3
    assert len({str(state.board) for state in live_replayed_and_restored(tmp_path, live)}) == 1


def test_a_note_repeated_in_a_row_is_stored_once(tmp_path: Path) -> None:
    """This applies to the same agent and task, so that a retry or a loop does not flood the board."""
    with running(tmp_path) as rig:
        first = rig.answer(note("half"))
        rig.clock.at += 5
        assert rig.answer(note("half")) == first
        rig.answer(note("half", "ben"))
        rig.answer(note("half", task_id="t2"))
        rig.answer(note("half"))
        assert note_texts(rig.hub.state) == ["half"] * 4


def test_inv_rr_2_notes_are_kept_for_a_month(tmp_path: Path) -> None:
    """An older note is dropped when the next note is added."""
    with running(tmp_path) as rig:
        rig.answer(note("old"))
        rig.clock.at += NOTE_RETENTION_SECONDS
        rig.answer(note("new"))
        assert note_texts(rig.hub.state) == ["new"]


def test_inv_rr_2_offers_expire_and_are_bounded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Repeating an offer restarts its lifetime. From the instant of its expiry, an offer is not listed."""
    monkeypatch.setattr(constants, "MAX_RESOURCES", 3)
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(offer_of("db"))
        clock.at += 200
        assert rig.answer(offer_of("db", note="moved"))["expires_at"] == clock.at + 300
        rig.answer(offer_of("db", "ben", ttl_s=100.0))
        clock.at += 100
        assert [(one.agent, one.note) for one in rig.hub.state.board.open_offers(clock.at)] == [("ana", "moved")]
        for number in range(5):
            rig.answer(offer_of(f"r{number}"))
        live = rig.hub.state
    for state in live_replayed_and_restored(tmp_path, live):
        assert [one.name for one in state.board.offers] == ["r2", "r3", "r4"]


def test_notes_and_offers_create_no_claims(tmp_path: Path) -> None:
    with running(tmp_path) as rig:
        rig.answer(note("x"))
        rig.answer(offer_of("y"))
        assert not rig.hub.state.claims and rig.hub.state.epoch == 0
