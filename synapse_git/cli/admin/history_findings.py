"""The part of `doctor` that checks whether the edit histories are intact, and how much disk space they use.

Each repository has an edit history, which records who changed what. A damaged history is "set aside": it is moved away,
and a new one is started.
"""

import time
from collections.abc import Iterator, Mapping
from contextlib import closing

from synapse_git.base import texts
from synapse_git.base.constants import HISTORY_MAX_TOTAL_BYTES
from synapse_git.cli.admin.finding import Diagnosis
from synapse_git.history.storage import damage, disk_use, location
from synapse_git.history.storage.store import HistoryDamaged, HistoryError, Store
from synapse_git.repo.checkout import Checkout


def find(
    env: Mapping[str, str], here: Checkout | None, max_bytes: int = HISTORY_MAX_TOTAL_BYTES
) -> Iterator[Diagnosis]:
    """Check all edit histories. The history of ``here`` is read in full, and set aside if it is damaged."""
    if here:
        yield from _unusable(location.folder(env, here.outer.common_dir))
    folders = location.folders(env)
    for folder in folders:
        if set_aside_at := damage.set_aside_at(folder):
            yield _set_aside(folder, set_aside_at)
    if folders:
        yield _disk_use({folder: disk_use.used_bytes(folder) for folder in folders}, max_bytes)


def _unusable(folder: str) -> Iterator[Diagnosis]:
    if not location.exists(folder):
        return
    try:
        with closing(Store(folder)) as store:
            store.verify()
    except HistoryDamaged:
        pass  # the history has now been set aside, which `find` reports
    except HistoryError as error:
        yield Diagnosis(False, str(error))


def _set_aside(folder: str, at: float) -> Diagnosis:
    return Diagnosis(
        False,
        f"the edit history in {folder} was damaged, and was set aside {texts.span(time.time() - at)} ago. Recording "
        "continues in a new one. Work that was uncommitted then counts as yours, and `recover` has no earlier copies",
        f"review that work with git diff. Then delete what was set aside: {damage.erase_command(folder)}",
    )


def _disk_use(used: Mapping[str, int], max_bytes: int) -> Diagnosis:
    total = sum(used.values())
    what = f"the edit histories take {texts.size(total)} on disk (limit: {texts.size(max_bytes)})"
    if total <= max_bytes:
        return Diagnosis(True, what)
    largest = max(used, key=used.__getitem__)
    return Diagnosis(
        None,
        f"{what}. The hub drops the oldest versions, but keeps copies of uncommitted or lost work. "
        f"The largest is {largest}, with {texts.size(used[largest])}",
        "in that repository, erase the copies that you do not need: synapse-git recover --forget PATH",
    )
