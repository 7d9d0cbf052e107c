"""Copies of a journal's directory, and ways to damage them."""

from __future__ import annotations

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
    """Directories as a hub leaves them: stopped, or killed with rows in the WAL; and the state they tell."""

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
        """What is wrong with the hub's judgement on a copy that was harmed; '' if nothing."""
        shutil.rmtree(self.scratch, ignore_errors=True)
        shutil.copytree(source, self.scratch)
        what = harm(self.scratch, chance)
        try:
            state = opened(self.scratch)
        except (JournalBroken, StoreError, OSError):
            return ""
        return "" if state == self.state else f"{what} in {source.name} went unnoticed: {told(state)}"


def told(state: State) -> str:
    return json.dumps({"seq": state.seq, "epoch": state.epoch, "claims": len(state.claims)})


def opened(directory: Path) -> State:
    journal = Journal(str(directory))
    try:
        return journal.replay()
    finally:
        journal._store._connection.close()
        os.close(journal._mark_file._descriptor)


def flip(directory: Path, chance: random.Random) -> str:
    """One bit anywhere."""
    name = chance.choice([name for name in (DB, DB, WAL, MARK) if (directory / name).exists()])
    raw = bytearray((directory / name).read_bytes())
    at = chance.randrange(len(raw))
    raw[at] ^= 1 << chance.randrange(8)
    (directory / name).write_bytes(raw)
    return f"a bit of {name} at {at}"


def cut(directory: Path, chance: random.Random) -> str:
    """The end of a file gone."""
    name = chance.choice([name for name in (DB, WAL, MARK) if (directory / name).exists()])
    kept = chance.randrange((directory / name).stat().st_size)
    os.truncate(directory / name, kept)
    return f"{name} cut to {kept}"
