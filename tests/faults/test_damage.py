"""Journal files with flipped bits, and files that are truncated, deleted or replaced by an older copy.

The damage must be detected or harmless, so that the hub never continues from a lower epoch. `Copies.harmed` returns ''
if the journal refuses to open or replays to the same state.
"""

import random
import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from synapse_hub.journal import journal as journal_module
from synapse_hub.journal.rows_and_snapshots import Record
from tests.faults.damage import DB, MARK, WAL, Copies, cut, flip
from tests.faults.scale import long_only, times


@pytest.fixture(scope="module")
def copies(tmp_path_factory: pytest.TempPathFactory) -> Copies:
    """The undamaged journals. They are made once, since no test writes to them."""
    return Copies(tmp_path_factory.mktemp("copies"))


def findings(copies: Copies, rounds: int) -> list[str]:
    chance = random.Random(11)
    found = []
    for number in range(rounds):
        source = copies.stopped if number % 2 else copies.killed
        found.append(copies.harmed(source, cut if number % 5 == 0 else flip, chance))
    return [one for one in found if one]


def test_flipped_bits_and_truncated_files_are_detected_or_harmless(copies: Copies) -> None:
    """Either the hub does not start, or its state is exactly what it was."""
    assert findings(copies, times(150, 3000)) == []


@long_only
def test_without_the_hash_chain_flipped_bits_go_unnoticed(copies: Copies, monkeypatch: pytest.MonkeyPatch) -> None:
    """This shows that the test above would catch a hub that trusts its rows."""

    def trusting(records: Iterator[Record], *_: object) -> Iterator[Record]:
        yield from records

    monkeypatch.setattr(journal_module, "checked", trusting)
    assert findings(copies, 150)


@pytest.mark.parametrize("gone", [(DB,), (WAL,), (MARK,), (DB, WAL), (DB, WAL, MARK)])
def test_deleted_files_are_detected(copies: Copies, gone: tuple[str, ...]) -> None:
    """The hub silently starts afresh only if all three files are gone, which leaves no trace of a journal."""

    def remove(directory: Path, _: random.Random) -> str:
        for name in gone:
            (directory / name).unlink()
        return f"loss of {gone}"

    wrong = copies.harmed(copies.killed, remove, random.Random(0))
    assert (wrong == "") is (len(gone) < 3), wrong


@pytest.mark.parametrize("name", [DB, WAL])
def test_an_emptied_file_is_detected(copies: Copies, name: str) -> None:
    """A full disk or a repair tool can leave a file of length zero."""

    def empty(directory: Path, _: random.Random) -> str:
        (directory / name).write_bytes(b"")
        return f"an empty {name}"

    assert copies.harmed(copies.killed, empty, random.Random(0)) == ""


def test_the_mark_file_reveals_an_older_copy_of_the_database(copies: Copies) -> None:
    """The older copy would repeat epochs. If its mark file were restored too, only the operator could know."""

    def put_back(directory: Path, _: random.Random) -> str:
        (directory / WAL).unlink(missing_ok=True)
        shutil.copy(copies.older / DB, directory / DB)
        return "an older copy"

    for source in (copies.stopped, copies.killed):
        assert copies.harmed(source, put_back, random.Random(0)) == ""


def test_rows_deleted_through_sqlite_are_detected(copies: Copies) -> None:
    """The file is still a valid SQLite database, but its content is wrong."""

    def drop(directory: Path, chance: random.Random) -> str:
        seq = chance.randrange(1, 80)
        with sqlite3.connect(directory / DB) as connection:
            connection.execute("DELETE FROM events WHERE seq = ?", (seq,))
        connection.close()
        return f"event {seq}"

    chance = random.Random(5)
    assert [wrong for _ in range(20) if (wrong := copies.harmed(copies.stopped, drop, chance))] == []


def test_a_value_of_the_wrong_type_is_detected(copies: Copies) -> None:
    """SQLite stores a type with each value, so one flipped bit can turn a hash into NULL, or a value into text."""

    def retype(directory: Path, chance: random.Random) -> str:
        column, value = chance.choice([("hash", 7), ("kind", b"x"), ("body", b"{}"), ("batch", 1.5), ("hash", "x")])
        with sqlite3.connect(directory / DB) as connection:
            connection.execute(f"UPDATE events SET {column} = ? WHERE seq = ?", (value, chance.randrange(1, 80)))
        connection.close()
        return f"{column} = {value!r}"

    chance = random.Random(7)
    assert [wrong for _ in range(12) if (wrong := copies.harmed(copies.stopped, retype, chance))] == []


def test_damage_with_an_undecodable_error_message_is_detected(copies: Copies) -> None:
    """SQLite quotes a damaged name from the schema in its error, which Python then cannot decode."""

    def rename(directory: Path, _: random.Random) -> str:
        raw = (directory / DB).read_bytes()
        (directory / DB).write_bytes(raw.replace(b"tableprobeprobe", b"tablepro\xd9eprobe"))
        return "a name in the schema"

    assert copies.harmed(copies.stopped, rename, random.Random(0)) == ""
