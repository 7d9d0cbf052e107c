"""Move the owners in ``edit-history.json`` into the edit histories. No other module reads that file.

Release 0.2.0 kept the file in the hub's directory. It names one owner for each uncommitted file in each worktree. The
file is shared by all repositories, so it stays until it has expired.
"""

import json
import os
import time
from collections.abc import Mapping
from contextlib import closing, suppress
from functools import partial
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import files, repo_paths
from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.history.lines.writers import Cause, Writer
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.git_objects import GitObjects

# An owner that starts with this prefix is not an agent's name, but the id of a session that had ended.
_ENDED = "\n"
# The file was saved every two seconds.
_SAVED_WITHIN_S = 3.0


def import_owners(state: str, store: Store, common_dir: str) -> None:
    """Record each worktree that the history has never recorded, with the owners from the hub's directory ``state``.

    A scan is stored in one transaction, so a killed one is repeated. If the file or a worktree cannot be read, the
    lines count as the user's.
    """
    path = f"{state}/edit-history.json"
    saved_at = files.written_at(path)
    if not saved_at:
        return
    try:
        if saved_at < time.time() - HISTORY_RETENTION_SECONDS:
            os.unlink(path)
            return
        with open(path, "rb") as file:
            by_tree = {tree: saved for _, tree, saved in json.load(file) if tree}
        sessions = agent_names.sessions({"XDG_STATE_HOME": os.path.dirname(state)})
    except OSError, ValueError, TypeError:
        return
    names = {_ENDED + session.id: session.name for session in sessions if session.id}
    for git_dir in checkout.all_git_dirs(common_dir):
        with suppress(CheckoutError), closing(GitObjects(common_dir)) as objects:
            tree = f"wt:{checkout_ids.lookup(git_dir, 'worktree')}"
            root = os.path.realpath(checkout.work_tree(git_dir, {}))
            if tree not in by_tree or not os.path.lexists(f"{root}/.git"):
                continue
            worktree = store.worktree(root, tree)
            if not worktree.synced_at:
                recorder = Recorder(store, worktree, WorkingTree(root, git_dir, objects))
                recorder.record(None, partial(_cause, by_tree[tree], saved_at, names))


def _cause(saved: Mapping[str, Any], saved_at: float, names: Mapping[str, str], reading: Reading) -> Cause:
    """Attribute a file to its saved owner, unless it has changed since. ``names`` has the ended sessions' names."""
    owner = ""
    if reading.changed_at <= saved_at + _SAVED_WITHIN_S:
        with suppress(LookupError, TypeError, ValueError, AttributeError):
            owner = _owner(saved, reading)
    agent = names.get(owner, "") if owner.startswith(_ENDED) else owner
    return Cause(Writer((agent,))) if agent else Cause()


def _owner(saved: Mapping[str, Any], reading: Reading) -> str:
    owners = saved.get("owners", {})
    for path in (reading.path, repo_paths.fold(reading.path, case=True, compose=True)):
        if path in owners:
            return str(owners[path])
    # Files written by the most recent commands have no stored owner. Use the agent whose command was running when the
    # file changed.
    running = (agent for agent, start, end, *_ in saved.get("commands", ()) if start <= reading.changed_at <= end)
    return str(next(running, ""))
