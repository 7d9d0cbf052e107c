"""Find the commits that a ref has pointed to in the past, from its reflog.

This starts no process, unless the repository stores its refs in a reftable.
"""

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
    """One reflog entry: the ref moved from the commit ``old`` to ``new``. ``old`` is '' if the ref was created."""

    old: str
    new: str


def of_ref(common_dir: str, ref: str) -> list[str]:
    """Return the commits in the reflog of a branch, newest first. Raises: CheckoutError."""
    tips = []
    for row in reversed(_rows(common_dir, ref)):
        # `git clone` logs nothing for a remote-tracking branch. So that branch's first tip appears only as the old
        # value of a later entry.
        tips += [row.new, row.old]
    return [*dict.fromkeys(filter(None, tips))]


def of_pushed(lines: Mainlines, name: str) -> list[str]:
    """Return the most recent former tips of the branch ``name`` on all remotes, without its present tips.

    ``lines`` is a snapshot of the repository's branches. The list is empty for a long-lived branch, such as main.
    Raises: CheckoutError.
    """
    tips, present = [], set()
    for remote in lines.remotes:
        ref = lines.refs.get(f"{FETCHED}{remote}/{name}")
        if ref and not lines.is_long_lived(name):
            tips += of_ref(lines.common_dir, ref.name)
            present.add(ref.commit)
    return [tip for tip in tips if tip not in present][:MAX_TIPS]


def has_gap(common_dir: str, ref: str) -> bool:
    """Return true if entries in the middle of the reflog have expired.

    Such gaps occur because Git expires the entries of rewritten commits first.
    """
    return any(earlier.new != later.old for earlier, later in pairwise(_rows(common_dir, ref)))


def _rows(common_dir: str, ref: str) -> list[_LogRow]:
    """Return the entries of a reflog, oldest first.

    Git does not print the old value of an entry, so this reads the reflog's file directly where there is one.
    """
    if refs.uses_reftable(common_dir):
        tips = [move.commit for move in reversed(reflogs.of(common_dir, ref))]
        return [_LogRow(old, new) for old, new in pairwise(["", *tips])]
    content = files.read_or_empty(f"{common_dir}/logs/{ref}", _MAX_LOG_BYTES)
    rows = []
    for old, new in _IDS.findall(content.decode("ascii", "replace")):
        if new.strip("0"):
            rows.append(_LogRow(old if old.strip("0") else "", new))
    return rows
