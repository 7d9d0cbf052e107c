"""How the latest landings ended, for `status` and `log`. They are kept in ``synapse/land/`` of the git dir."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_git.landing.outcome import Outcome, Status
from synapse_git.repo import git

_FORMAT = Format(version=1, max_bytes=4 << 20)
_MAX_RESULTS = 200
_MAX_DETAIL_CHARACTERS = 1000


class Result(NamedTuple):
    """``tip``: the branch's commit afterwards. ``failure``: why it did not land, '' if it did. ``at``: Unix seconds."""

    branch: str
    into: str
    tip: str
    at: float
    failure: str = ""


def path(common_dir: str) -> str:
    return f"{common_dir}/synapse/land/results.json"


def read(common_dir: str) -> list[Result]:
    """Oldest first. A damaged or newer file counts as empty, since it is only for display."""
    try:
        return [
            Result(str(row["branch"]), str(row["into"]), str(row["tip"]), float(row["at"]), str(row["failure"]))
            for row in _FORMAT.read(path(common_dir))["results"]
        ]
    except (CheckoutError, LookupError, TypeError, ValueError):
        return []


def record(common_dir: str, outcome: Outcome, into: str) -> None:
    """Best effort: the landing is over, whatever fails here. The caller has the landing lock."""
    if outcome.status is not Status.LANDED and not outcome.failure:
        return
    failure = outcome.failure.detail[:_MAX_DETAIL_CHARACTERS] if outcome.failure else ""
    with suppress(CheckoutError, OSError):
        tip = git.commit_id(common_dir, f"refs/heads/{outcome.branch}")
        results = [*read(common_dir), Result(outcome.branch, into, tip, time.time(), failure)]
        _FORMAT.write(path(common_dir), {"results": [result._asdict() for result in results[-_MAX_RESULTS:]]})
