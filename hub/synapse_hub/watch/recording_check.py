"""Test whether this hub can record a checkout, given the environment that the hub was started in."""

import os
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.repo import clean_filters, git, git_confinement
from synapse_hub.watch.histories import Histories

# The command that requests this check waits only a little longer than this.
_DEADLINE_S = 4.0


class RecordingCheck(NamedTuple):
    """The result of the check.

    Attributes:
        failure: why nothing can be recorded, or ''.
        filters: the error of each Git clean filter that fails.
    """

    failure: str
    filters: dict[str, str]


@git.deadline(_DEADLINE_S)
def run(histories: Histories, root: str) -> RecordingCheck:
    """Check the guarded worktree at ``root``. This begins no recording and wakes no dormant worktree."""
    watched = histories.watching(root)
    failure = watched.failure if watched else histories.failures.get(root, "")
    try:
        git.output(root, "status", "--porcelain", "--untracked-files=no")
        filters = clean_filters.failing(root, os.environ) if git_confinement.may_run_filters(root) else {}
    except git.GitTimeout:  # a large checkout is slow, not broken
        return RecordingCheck(failure, {})
    except (CheckoutError, OSError) as error:
        return RecordingCheck(str(error), {})
    return RecordingCheck(failure, filters)
