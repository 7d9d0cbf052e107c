"""Fill a history as two weeks of heavy use would."""

import time

from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage import makers, turns
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.store import Status

DAY_S = 86_400.0
EARLIER = Writer(("earlier",))


def grow(store, worktree, entries, busy_path):
    """Add ``entries`` entries, dated from 13 days ago to one day ago.

    Half are for ``busy_path``, and a fifth belong to another worktree. One in seven is a removal or a reported loss.
    Commits, periods and turns are added in proportion.
    """
    other = store.worktree("/removed/worktree").id
    now = time.time()
    with store.transaction():
        for number in range(entries):
            at = now - DAY_S * (13 - 12 * number / entries) - 60
            path = busy_path if number % 2 else f"old/m{number % 2000}.py"
            is_removal, is_loss = number % 7 == 0, number % 21 == 0
            store.put_entry(worktree if number % 5 else other, path, _entry(number, at, is_removal, is_loss))
            if is_loss:
                store.set_status([store.newest_entry_id()], Status.REPORTED)
            if number % 10 == 0:
                makers.record(store, "commit", f"{number:040x}", makers.Maker("earlier", "session"))
            if number % 100 == 0:
                store.begin_period(worktree, at)
                turns.record(store, f"earlier-{number // 1000}", at)


def _entry(number, at, is_removal, is_loss):
    before, after = (Copy(0o100644, 10, f"{version:040x}", at) for version in (number, number + 1))
    lost = (Undone(frozenset({Writer(("victim",))}), (b"lost line %d\n" % number,), ()),) if is_loss else ()
    return Entry(at, EARLIER, before=before, after=after, removal=is_removal, lost=lost)
