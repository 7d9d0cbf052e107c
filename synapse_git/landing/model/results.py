"""Store how the latest landings ended, for `status` and `log`. The file is in ``synapse/land/`` of the git dir."""

import os
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.agents.known_actors import KnownActors
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_git.landing.model import state
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.landing.model import branches
lazy from synapse_git.landing.model.outcome import LandResult, Status

_FORMAT = Format(version=1, max_bytes=4 << 20)
_MAX_RESULTS = 200
_MAX_DETAIL_CHARACTERS = 1000


class Result(NamedTuple):
    """The stored result of one attempt to land a branch.

    Attributes:
        tip: the branch's commit after the attempt.
        at: when the attempt ended, in Unix seconds.
        failure: why the branch did not land, or '' if it did.
        by_pr: the attempt was to push the branch for a pull request.
        pull_request: the URL of the pull request, if it is known.
        is_inferred: nobody has stated ``into``. It was inferred from the branch's history.
    """

    branch: str
    into: str
    tip: str
    at: float
    failure: str = ""
    by_pr: bool = False
    pull_request: str = ""
    is_inferred: bool = False


def path(common_dir: str) -> str:
    return f"{common_dir}/synapse/land/results.json"


def read(common_dir: str) -> list[Result]:
    """Return the stored results, oldest first.

    They are only for display, so a file that is damaged or has a newer format counts as empty.
    """
    try:
        return [*map(_result, _FORMAT.read(path(common_dir))["results"])]
    except CheckoutError, LookupError, TypeError, ValueError:
        return []


def _result(row: Mapping[str, Any]) -> Result:
    result = Result(str(row["branch"]), str(row["into"]), str(row["tip"]), float(row["at"]), str(row["failure"]))
    return result._replace(
        by_pr=bool(row.get("by_pr")),
        pull_request=str(row.get("pull_request", "")),
        is_inferred=bool(row.get("is_inferred")),
    )


def record(common_dir: str, outcome: LandResult, *, by_pr: bool = False) -> None:
    """Append ``outcome`` to the stored results. The caller holds the landing lock.

    Errors are ignored, because the landing is already over.
    """
    if outcome.status in (Status.ALREADY, Status.SKIPPED):
        return
    failure = outcome.failure.detail[:_MAX_DETAIL_CHARACTERS] if outcome.failure else ""
    with suppress(CheckoutError, OSError):
        tip = branches.tip(common_dir, outcome.branch)
        latest = Result(outcome.branch, outcome.into, tip, time.time(), failure, by_pr, outcome.pull_request)
        results = [*read(common_dir), latest._replace(is_inferred=outcome.is_inferred)]
        _FORMAT.write(path(common_dir), {"results": [result._asdict() for result in results[-_MAX_RESULTS:]]})


def unattended_failures(here: Checkout) -> dict[str, state.Failure]:
    """Return the failed landings that no agent is left to fix, by branch name. Raises: CheckoutError.

    A failure is included if the branch has not moved since, and every agent that was notified of it has ended.
    """
    return {
        name: failure
        for name, failure in state.read(here).failures.items()
        if not KnownActors(os.environ).not_ended(failure.told) and branches.tip(here.common_dir, name) == failure.commit
    }


def retry_advice(branch: str, *, by_pr: bool) -> str:
    command = "synapse-git land --pr" if by_pr else "synapse-git land"
    return f"Try again: {command} {texts.shell_operand(branch)}"
