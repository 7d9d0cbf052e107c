"""Take over ``edit-history.json``, in which releases before 0.3 kept one owner for each uncommitted file.

When the history first sees a file that has not changed since that file was written, all its lines go to that owner.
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

# Before the id of a session that had ended, in the place of a name.
_ENDED = "\n"
# The file was written every two seconds.
_SAVED_WITHIN_S = 3.0


class EarlierOwners:
    def __init__(self, state: str) -> None:
        """``state``: the hub's directory. A file that cannot be read leaves every line to the person."""
        path = f"{state}/edit-history.json"
        self._histories: dict[str, Mapping[str, Any]] = {}
        self._sessions: dict[str, str] = {}
        self._written_at = 0.0
        with suppress(OSError, ValueError, TypeError):
            self._written_at = os.stat(path).st_mtime
            if self._written_at < time.time() - HISTORY_RETENTION_SECONDS:
                os.unlink(path)
            with open(path, "rb") as file:
                self._histories = {worktree: history for _, worktree, history in json.load(file) if worktree}
            known = agent_names.sessions({"XDG_STATE_HOME": os.path.dirname(state)})
            self._sessions = {_ENDED + one.id: one.name for one in known if one.id}

    def owner(self, tree: str, reading: Reading) -> str:
        """The agent whose file it was in the worktree ``tree``; '' for the person's, or if nothing is known."""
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
    # What the last commands wrote was told from their times.
    running = (agent for agent, start, end, *_ in history.get("commands", ()) if start <= reading.changed_at <= end)
    return str(next(running, ""))
