"""Damage copies of a journal's directory, to check that the hub either detects the damage or loses nothing."""

import json
import os
import random
import shutil
from collections.abc import Callable
from pathlib import Path

from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.core.state import State
from synapse_hub.journal.journal import Journal, JournalBroken
from synapse_hub.journal.sqlite_store import StoreError
from tests.hub.services import keyed, running, take

DB, WAL, MARK = "journal.db", "journal.db-wal", "journal.mark"
Harm = Callable[[Path, random.Random], str]


class Copies:
    """Journal directories in the states in which a hub can leave them.

    Attributes:
        stopped: after a clean stop.
        killed: as after a kill, with rows still in SQLite's write-ahead log.
        older: after an earlier clean stop.
        state: the hub's state that ``stopped`` and ``killed`` contain.
    """

    def __init__(self, root: Path) -> None:
        self.stopped, self.killed, self.older = root / "stopped", root / "killed", root / "older"
        self.scratch = root / "scratch"
        live = root / "live"
        live.mkdir()
        for number in range(2):
            with running(live) as rig:
                for at in range(20):
                    rig.answer(keyed(take(f"t{at}", paths=(f"d{number}/{at}",)), key=f"{number}-{at}"))
                rig.answer(ReleaseClaim(agent="ana", namespace="", task_id=f"t{number}"))
                if number == 1:
                    shutil.copytree(live, self.killed)
                self.state = rig.hub.state
            shutil.copytree(live, self.older if number == 0 else self.stopped)

    def harmed(self, source: Path, harm: Harm, chance: random.Random) -> str:
        """Damage a copy of ``source`` with ``harm``, and open it.

        Return '' if opening fails or gives the correct state. Otherwise describe the damage that went unnoticed.
        """
        shutil.rmtree(self.scratch, ignore_errors=True)
        shutil.copytree(source, self.scratch)
        what = harm(self.scratch, chance)
        try:
            state = opened(self.scratch)
        except JournalBroken, StoreError, OSError:
            return ""
        return "" if state == self.state else f"{what} in {source.name} went unnoticed: {told(state)}"


def told(state: State) -> str:
    """Summarize ``state`` for a failure message."""
    return json.dumps({"seq": state.seq, "epoch": state.epoch, "claims": len(state.claims)})


def opened(directory: Path) -> State:
    """Replay the journal in ``directory``, and return the resulting state."""
    journal = Journal(str(directory))
    try:
        return journal.replay()
    finally:
        journal._store._connection.close()
        os.close(journal._mark_file._descriptor)


def flip(directory: Path, chance: random.Random) -> str:
    """Flip one random bit in one of the journal's files, and return a description of the damage."""
    name = chance.choice([name for name in (DB, DB, WAL, MARK) if (directory / name).exists()])
    raw = bytearray((directory / name).read_bytes())
    at = chance.randrange(len(raw))
    raw[at] ^= 1 << chance.randrange(8)
    (directory / name).write_bytes(raw)
    return f"a bit of {name} at {at}"


def cut(directory: Path, chance: random.Random) -> str:
    """Truncate one of the journal's files at a random length, and return a description of the damage."""
    name = chance.choice([name for name in (DB, WAL, MARK) if (directory / name).exists()])
    kept = chance.randrange((directory / name).stat().st_size)
    os.truncate(directory / name, kept)
    return f"{name} cut to {kept}"
