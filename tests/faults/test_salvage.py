"""``hub import`` without a file salvages what is left of a damaged journal, and repeats no epoch."""

import os
import random
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from synapse_hub.journal import export_and_repair
from synapse_hub.journal.export_and_repair import ArchiveError
from synapse_hub.journal.journal import Journal, JournalBroken
from synapse_hub.journal.rows_and_snapshots import capture
from tests.faults.damage import DB, MARK, WAL, Copies, cut, flip
from tests.hub.services import running, take

Harm = Callable[[Path], object]
LAST = 6


def ruin(name: str, start: int, size: int) -> Harm:
    """Return a function that overwrites ``size`` bytes of a file with random bytes, beginning at ``start``."""

    def harm(directory: Path) -> None:
        raw = bytearray((directory / name).read_bytes())
        raw[start : start + size] = random.Random(3).randbytes(min(size, len(raw) - start))
        (directory / name).write_bytes(raw)

    return harm


def remove(*names: str) -> Harm:
    def harm(directory: Path) -> None:
        for name in names:
            (directory / name).unlink()

    return harm


HARMS: dict[str, tuple[Harm, int]] = {
    "gone": (remove(DB), 0),
    "emptied": (lambda directory: (directory / DB).write_bytes(b""), 0),
    "header": (ruin(DB, 0, 100), 0),
    "first page": (ruin(DB, 0, 4096), 0),
    "all but the first page": (ruin(DB, 4096, 1 << 20), 0),
    "all": (ruin(DB, 0, 1 << 20), 0),
    "gone with its mark": (remove(DB, MARK), 0),
    "all, and its mark": (lambda directory: [ruin(name, 0, 1 << 20)(directory) for name in (DB, MARK)], 0),
    "mark": (ruin(MARK, 0, 1 << 20), LAST),
}


def filled(directory: Path) -> str:
    """Create a journal with `LAST` claims, and return the id of its hub."""
    directory.mkdir()
    with running(directory) as rig:
        for n in range(LAST):
            rig.answer(take(f"t{n}", paths=(f"d{n}",)))
        return rig.hub.hub_id


@pytest.mark.parametrize("harm", HARMS)
def test_import_salvages_a_damaged_journal(tmp_path: Path, harm: str) -> None:
    """The journal refuses to open, and advises `hub import`.

    The import keeps the damaged file and the hub's id, and reports what is lost. No epoch is granted twice.
    """
    home = tmp_path / "home"
    known, (damage, left) = filled(home), HARMS[harm]
    damage(home)
    if (home / DB).exists() or (home / MARK).exists():
        with pytest.raises(JournalBroken, match="hub import"):
            with closing(Journal(str(home))) as journal:
                journal.replay()
    damaged = (home / DB).read_bytes() if (home / DB).exists() else None
    if damaged is None and not (home / MARK).exists():
        with pytest.raises(ArchiveError, match="no journal in"):
            export_and_repair.import_journal(str(home), "")
        return
    done = export_and_repair.import_journal(str(home), "")
    kept = Path(done["kept"]) / DB
    assert (kept.read_bytes() if kept.exists() else None) == damaged
    assert done["same_hub"] and ("lost" in done["detail"] or "nobody knows" in done["detail"])
    with running(home) as rig:
        assert rig.hub.hub_id == known and len(rig.hub.state.claims) == left
        assert rig.answer(take("new", paths=("z",)))["epoch"] > LAST
    assert export_and_repair.verify(str(home))["ok"]


def test_import_continues_from_a_snapshot_taken_after_the_missing_event(tmp_path: Path) -> None:
    """No claim is lost, only the details of the events before the snapshot."""
    home = tmp_path / "home"
    filled(home)
    journal = Journal(str(home))
    journal.keep(capture(journal.replay(), journal.head))
    journal.close()
    with closing(sqlite3.connect(home / DB)) as connection, connection:
        connection.execute("DELETE FROM events WHERE seq = 2")
    done = export_and_repair.import_journal(str(home), "")
    assert "event 2 is missing" in done["detail"] and "lost" not in done["detail"]
    with running(home) as rig:
        assert len(rig.hub.state.claims) == LAST


def test_importing_a_backup_into_a_fresh_hub_restores_the_old_id(tmp_path: Path) -> None:
    """Repositories are bound to the hub's id, so a fresh hub that has granted nothing takes the lost hub's id."""
    home, fresh = tmp_path / "home", tmp_path / "fresh"
    known = filled(home)
    export_and_repair.export(str(home), str(tmp_path / "out"))
    fresh.mkdir()
    with running(fresh) as rig:
        assert rig.hub.hub_id != known
    export_and_repair.import_journal(str(fresh), str(tmp_path / "out"))
    with running(fresh) as rig:
        assert rig.hub.hub_id == known and len(rig.hub.state.claims) == LAST
    with running(tmp_path / "home") as rig:
        rig.answer(take("more", paths=("more",)))
    assert export_and_repair.import_journal(str(home), str(tmp_path / "out"))["same_hub"]


def test_import_salvages_randomly_damaged_journals(tmp_path: Path) -> None:
    """After flipped bits and truncations, the epoch is never lower than it was."""
    copies, chance = Copies(tmp_path), random.Random(23)
    for number in range(40):
        shutil.rmtree(copies.scratch, ignore_errors=True)
        shutil.copytree(copies.killed if number % 2 else copies.stopped, copies.scratch)
        what = [(cut if number % 3 else flip)(copies.scratch, chance) for _ in range(3)]
        export_and_repair.import_journal(str(copies.scratch), "")
        assert not os.path.lexists(copies.scratch / WAL), what
        journal = Journal(str(copies.scratch))
        assert journal.replay().epoch >= copies.state.epoch, what
        journal.close()
