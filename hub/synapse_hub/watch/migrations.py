"""Move the owners in ``edit-history.json`` into the edit histories. No other module reads that file.

Release 0.2.0 kept the file in the hub's directory. It names one owner for each uncommitted file in each worktree. The
file is shared by all repositories, so it stays until it has expired. An "edit history" is today's record of who wrote
each uncommitted line in one repository. Start at `import_owners`.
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

    Each worktree is recorded in one transaction, so an interrupted import is repeated the next time. If the file or a
    worktree cannot be read, the lines count as the user's.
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
            saved_by_id = {worktree_id: saved for _, worktree_id, saved in json.load(file) if worktree_id}
        sessions = agent_names.sessions({"XDG_STATE_HOME": os.path.dirname(state)})
    except OSError, ValueError, TypeError:
        return
    ended_names = {_ENDED + session.id: session.name for session in sessions if session.id}
    for git_dir in checkout.all_git_dirs(common_dir):
        with suppress(CheckoutError), closing(GitObjects(common_dir)) as objects:
            worktree_id = f"wt:{checkout_ids.lookup(git_dir, 'worktree')}"
            root = os.path.realpath(checkout.work_tree(git_dir, {}))
            if worktree_id not in saved_by_id or not os.path.lexists(f"{root}/.git"):
                continue
            worktree = store.worktree(root, worktree_id)
            was_never_recorded = not worktree.synced_at
            if was_never_recorded:
                recorder = Recorder(store, worktree, WorkingTree(root, git_dir, objects))
                attribute = partial(_attribute, saved_by_id[worktree_id], saved_at, ended_names)
                recorder.record(touched=None, cause_of=attribute)


def _attribute(saved: Mapping[str, Any], saved_at: float, ended_names: Mapping[str, str], file: Reading) -> Cause:
    """Attribute a changed file to its saved owner. An empty `Cause` attributes it to the user.

    ``ended_names`` maps the saved form of an ended session to the session's name.
    """
    has_changed_since = file.changed_at > saved_at + _SAVED_WITHIN_S
    if has_changed_since:
        return Cause()
    try:
        owner = _saved_owner(saved, file)
    except LookupError, TypeError, ValueError, AttributeError:  # the saved data is damaged
        return Cause()
    agent = ended_names.get(owner, "") if owner.startswith(_ENDED) else owner
    return Cause(Writer((agent,))) if agent else Cause()


def _saved_owner(saved: Mapping[str, Any], file: Reading) -> str:
    owners = saved.get("owners", {})
    for path in (file.path, repo_paths.fold(file.path, case=True, compose=True)):
        if path in owners:
            return str(owners[path])
    # Files written by the most recent commands have no stored owner. Use the agent whose command was running when the
    # file changed.
    for agent, start, end, *_ in saved.get("commands", ()):
        if start <= file.changed_at <= end:
            return str(agent)
    return ""
