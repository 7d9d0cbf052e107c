"""Find the commits at which a ref has been. This starts no process unless the refs are in a reftable."""

from __future__ import annotations

import re
from itertools import pairwise
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.repo import reflogs, refs
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.mainlines import Mainlines

MAX_TIPS = 50

_MAX_LOG_BYTES = 16 << 20
_IDS = re.compile(r"^([0-9a-f]{40,64}) ([0-9a-f]{40,64}) ", re.MULTILINE)


class _LogRow(NamedTuple):
    """``old``: '' for the creation of the ref."""

    old: str
    new: str


def of_ref(common_dir: str, ref: str) -> list[str]:
    """The commits in the reflog of a branch, newest first. Raises: CheckoutError."""
    tips = []
    for row in reversed(_rows(common_dir, ref)):
        # A clone logs nothing for a remote's branch, so its first tip is only an old value.
        tips += [row.new, row.old]
    return [*dict.fromkeys(filter(None, tips))]


def of_pushed(lines: Mainlines, name: str) -> list[str]:
    """The last tips that the remotes' branch ``name`` had before its present one. Raises: CheckoutError."""
    tips, present = [], set()
    for remote in lines.remotes:
        ref = lines.refs.get(f"{FETCHED}{remote}/{name}")
        if ref and not lines.is_long_lived(name):
            tips += of_ref(lines.common_dir, ref.name)
            present.add(ref.commit)
    return [tip for tip in tips if tip not in present][:MAX_TIPS]


def has_gap(common_dir: str, ref: str) -> bool:
    """Have entries in the middle of the reflog expired? Those of rewritten commits expire first."""
    return any(earlier.new != later.old for earlier, later in pairwise(_rows(common_dir, ref)))


def _rows(common_dir: str, ref: str) -> list[_LogRow]:
    """The entries of a reflog, oldest first. Git prints no old values, so the file is read."""
    if refs.uses_reftable(common_dir):
        tips = [move.commit for move in reversed(reflogs.of(common_dir, ref))]
        return [_LogRow(old, new) for old, new in pairwise(["", *tips])]
    try:
        content = files.read(f"{common_dir}/logs/{ref}", _MAX_LOG_BYTES)
    except OSError:
        return []
    rows = []
    for old, new in _IDS.findall(content.decode("ascii", "replace")):
        if new.strip("0"):
            rows.append(_LogRow(old if old.strip("0") else "", new))
    return rows
