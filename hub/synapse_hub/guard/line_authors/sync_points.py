"""Bring the edit history up to date before an agent's tool call. This is called a "sync point".

The history attributes a change to the tool call that was running when the change happened. So all earlier changes must
be recorded first, or they would be taken for the call's.
"""

import os
import time
from collections.abc import Collection, Sequence

from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.named_paths import files_in
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.repository_history import RepositoryHistory

# The longest time that a call which discards files waits for the history to copy large or numerous files.
_COPYING_S = 2.0


def sync_files(histories: Histories, places: Collection[Checkout], named: Sequence[str]) -> None:
    """Record pending changes before a call that changes only the ``named`` absolute paths. Raises: CheckoutError."""
    for history, checkouts in by_repository(histories, places).items():
        for here in checkouts:
            history.checkout(here).sync_files(files_in(history, here, named))


def sync_repositories(
    histories: Histories,
    places: Collection[Checkout],
    named: Sequence[str] = (),
    *,
    discards: bool = False,
    commits: bool = False,
) -> None:
    """Record pending changes before a call that may change any file, even in other worktrees. Raises: CheckoutError."""
    for history, checkouts in by_repository(histories, places).items():
        files = {history.checkout(here).root: files_in(history, here, named) for here in checkouts}
        history.sync(files, thorough=discards or commits)
    deadline = time.monotonic() + min(_COPYING_S, git.time_left() / 3)
    for here in places if discards else ():
        while histories.of(here).checkout(here).copy_what_is_due() and time.monotonic() < deadline:
            pass


def by_repository(histories: Histories, places: Collection[Checkout]) -> dict[RepositoryHistory, list[Checkout]]:
    """Group checkouts by their repository's edit history, and start any history that is not running.

    A checkout that the tool call has removed is left out.
    """
    groups: dict[RepositoryHistory, list[Checkout]] = {}
    for here in places:
        if os.path.isdir(here.git_dir):
            groups.setdefault(histories.of(here), []).append(here)
    return groups
