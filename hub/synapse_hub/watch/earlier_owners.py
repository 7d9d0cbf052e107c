"""Import who wrote each uncommitted file from ``edit-history.json``, which releases before 0.3 kept.

That JSON file names one owner for each uncommitted file. When the edit history first sees a file that has not changed
since the JSON file was saved, it attributes all the file's lines to that owner.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.history.recording.checkout.reading import Reading

# An owner that starts with this prefix is not an agent's name, but the id of a session that had ended.
_ENDED = "\n"
# The old releases saved the JSON file every two seconds.
_SAVED_WITHIN_S = 3.0


class EarlierOwners:
    def __init__(self, state: str) -> None:
        """Load the JSON file from the hub's directory ``state``. If that fails, all lines count as the user's."""
        path = f"{state}/edit-history.json"
        self._histories: dict[str, Mapping[str, Any]] = {}
        self._sessions: dict[str, str] = {}
        self._written_at = 0.0
        with suppress(OSError, ValueError, TypeError):
            self._written_at = os.stat(path).st_mtime
            if self._written_at < time.time() - HISTORY_RETENTION_SECONDS:
                # The `open` below then fails, so nothing is loaded.
                os.unlink(path)
            with open(path, "rb") as file:
                self._histories = {worktree: history for _, worktree, history in json.load(file) if worktree}
            known = agent_names.sessions({"XDG_STATE_HOME": os.path.dirname(state)})
            self._sessions = {_ENDED + one.id: one.name for one in known if one.id}

    def owner(self, tree: str, reading: Reading) -> str:
        """Return the agent that owned a file, or '' for the user or if unknown.

        ``tree`` is the worktree's id, and ``reading`` is the file's current state.
        """
        history = self._histories.get(tree)
        if not history or reading.changed_at > self._written_at + _SAVED_WITHIN_S:
            return ""
        try:
            owner = _owner(history, reading)
        except (LookupError, TypeError, ValueError, AttributeError):
            return ""
        return self._sessions.get(owner, "") if owner.startswith(_ENDED) else owner


def _owner(history: Mapping[str, Any], reading: Reading) -> str:
    owners = history.get("owners", {})
    for path in (reading.path, repo_paths.fold(reading.path, case=True, compose=True)):
        if path in owners:
            return str(owners[path])
    # Files written by the most recent commands have no stored owner. Use the agent whose command was running when the
    # file changed.
    running = (agent for agent, start, end, *_ in history.get("commands", ()) if start <= reading.changed_at <= end)
    return str(next(running, ""))
