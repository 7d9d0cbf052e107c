"""Bits that flip, files that are cut, vanish or come back older: noticed or harmless, never a lower epoch."""

from __future__ import annotations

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
    """Made once: nothing writes to them."""
    return Copies(tmp_path_factory.mktemp("copies"))


def findings(copies: Copies, rounds: int) -> list[str]:
    chance = random.Random(11)
    found = []
    for number in range(rounds):
        source = copies.stopped if number % 2 else copies.killed
        found.append(copies.harmed(source, cut if number % 5 == 0 else flip, chance))
    return [one for one in found if one]


def test_flipped_bits_and_cut_files_are_noticed_or_harmless(copies: Copies) -> None:
    """Either the hub does not start, or it knows exactly what it knew."""
    assert findings(copies, times(150, 3000)) == []


@long_only
def test_without_the_hash_chain_flipped_bits_go_unnoticed(copies: Copies, monkeypatch: pytest.MonkeyPatch) -> None:
    """The check above sees a hub that trusts its rows."""

    def trusting(records: Iterator[Record], *_: object) -> Iterator[Record]:
        yield from records

    monkeypatch.setattr(journal_module, "checked", trusting)
    assert findings(copies, 150)


@pytest.mark.parametrize("gone", [(DB,), (WAL,), (MARK,), (DB, WAL), (DB, WAL, MARK)])
def test_files_that_vanish_are_missed(copies: Copies, gone: tuple[str, ...]) -> None:
    """No silent fresh start, except where nothing at all is left to tell of a past."""

    def remove(directory: Path, _: random.Random) -> str:
        for name in gone:
            (directory / name).unlink()
        return f"loss of {gone}"

    wrong = copies.harmed(copies.killed, remove, random.Random(0))
    assert (wrong == "") is (len(gone) < 3), wrong


@pytest.mark.parametrize("name", [DB, WAL])
def test_an_emptied_file_is_missed(copies: Copies, name: str) -> None:
    """Of length zero, as a full disk or a repair tool leaves them."""

    def empty(directory: Path, _: random.Random) -> str:
        (directory / name).write_bytes(b"")
        return f"an empty {name}"

    assert copies.harmed(copies.killed, empty, random.Random(0)) == ""


def test_an_older_copy_put_back_is_told_from_its_mark(copies: Copies) -> None:
    """Its epochs have all been given since. With its mark it is consistent, and then only the operator can know."""

    def put_back(directory: Path, _: random.Random) -> str:
        (directory / WAL).unlink(missing_ok=True)
        shutil.copy(copies.older / DB, directory / DB)
        return "an older copy"

    for source in (copies.stopped, copies.killed):
        assert copies.harmed(source, put_back, random.Random(0)) == ""


def test_rows_that_sqlite_itself_was_told_to_drop_are_missed(copies: Copies) -> None:
    """A well-formed file can still be a wrong one."""

    def drop(directory: Path, chance: random.Random) -> str:
        seq = chance.randrange(1, 80)
        with sqlite3.connect(directory / DB) as connection:
            connection.execute("DELETE FROM events WHERE seq = ?", (seq,))
        connection.close()
        return f"event {seq}"

    chance = random.Random(5)
    assert [wrong for _ in range(20) if (wrong := copies.harmed(copies.stopped, drop, chance))] == []


def test_a_value_of_another_type_is_noticed(copies: Copies) -> None:
    """SQLite keeps a type beside each value; one flipped bit makes a hash NULL, or a text of what was none."""

    def retype(directory: Path, chance: random.Random) -> str:
        column, value = chance.choice([("hash", 7), ("kind", b"x"), ("body", b"{}"), ("batch", 1.5), ("hash", "x")])
        with sqlite3.connect(directory / DB) as connection:
            connection.execute(f"UPDATE events SET {column} = ? WHERE seq = ?", (value, chance.randrange(1, 80)))
        connection.close()
        return f"{column} = {value!r}"

    chance = random.Random(7)
    assert [wrong for _ in range(12) if (wrong := copies.harmed(copies.stopped, retype, chance))] == []


def test_an_error_that_cannot_be_told_is_noticed(copies: Copies) -> None:
    """A damaged name in the schema, which SQLite quotes in an error that Python cannot decode."""

    def rename(directory: Path, _: random.Random) -> str:
        raw = (directory / DB).read_bytes()
        (directory / DB).write_bytes(raw.replace(b"tableprobeprobe", b"tablepro\xd9eprobe"))
        return "a name in the schema"

    assert copies.harmed(copies.stopped, rename, random.Random(0)) == ""
