"""Report the user's uncommitted lines that an agent put into a commit and then lost.

An agent may "park" the user's lines in Git for a while, as in a temporary commit. If it then drops or rewrites that
commit, the lines can vanish. This is checked when the agent's turn (its work on one prompt) is over.
"""

import logging

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import vanished_lines
from synapse_git.history.lines.writers import Cause, Writer
from synapse_git.history.recording.by_git import parking
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.recovery.dropped_stashes import record_loss
from synapse_git.history.storage import parked_lines
from synapse_git.history.storage.parked_lines import Parked
from synapse_git.history.storage.records import COMMIT_REWRITE
from synapse_git.views import lost_commits
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.repository_history import RepositoryHistory

log = logging.getLogger("synapse_hub")


def check(histories: Histories, session: str) -> None:
    """Record a loss for any lines that the session parked and that no longer exist.

    Lines that cannot be checked now stay on record, and are checked after the next turn.
    """
    for history in histories.running():
        try:
            _check_repository(history, session)
        except CheckoutError as error:
            log.warning(
                "the lines that %s has committed in %s were not checked: %s", session, history.common_dir, error
            )


def _check_repository(history: RepositoryHistory, session: str) -> None:
    records = parked_lines.of_session(history.store, session)
    if not records:
        return
    history.sync({})
    checkouts = {watched.recorder.id: watched for watched in history.checkouts()}
    known_tips = lost_commits.tips(history.store)
    # Check the newest copy first. Its report also covers the same lines in older copies.
    for parked in sorted(records, key=lambda parked: -parked.copy.at):
        watched = checkouts.get(parked.worktree)
        if watched and watched.recorder.tree.exists():
            # A Git operation is unfinished. The next turn may still drop the lines when it resolves a conflict, so
            # check them later.
            if parking.is_under_way(watched.recorder.tree):
                continue
            with watched.locked():
                _record_if_lost(watched.recorder, parked, known_tips)
            watched.wake()
        parked_lines.remove(history.store, parked)


def _record_if_lost(recorder: Recorder, parked: Parked, known_tips: list[str]) -> None:
    if lost := vanished_lines.find(recorder, parked, known_tips):
        cause = Cause(Writer((parked.session,), "probably"), reason=COMMIT_REWRITE)
        record_loss(recorder, parked.path, parked.copy, parked.base, lost, cause)
