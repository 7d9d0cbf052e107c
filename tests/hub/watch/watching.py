"""Helpers that ask the hub what it has seen in a worktree."""

import os
import time

from synapse_git.base import repo_paths
from synapse_git.client import hub_client
from synapse_git.history.lines.writers import names
from tests.history.in_process import store_of
from tests.support.waiting import settle


def worktree(box, cwd=None):
    """Return the worktree's entry in ``status --json``."""
    root = os.fspath(cwd or box.cwd)
    (found,) = (one for one in box.synapse("status", "--json").json()["worktrees"] if one["root"] == root)
    return found


def _listed(box, cwd):
    listed = hub_client.query(box.env, "/v2/worktrees").document["worktrees"]
    return next(one for one in listed if one["root"] == os.fspath(cwd or box.cwd))


def is_live(box, cwd=None):
    return _listed(box, cwd)["watch"]["state"] == "live"


def foreign_edits(box, cwd=None):
    """Return the writer of each path that was edited by somebody other than its holder, or '' if unknown."""
    edits = _listed(box, cwd)["foreign_edits"]
    return {repo_paths.from_wire(path): edit["agent"] for edit in edits for path in edit["paths"]}


def settled(box, cwd=None):
    """Wait until the hub has judged all earlier changes, and return `foreign_edits`.

    To show that edits are reported at all, this writes a marker file into src. So somebody must hold src, and must not
    be alone in the worktree.
    """
    marker = f"src/marker-{time.monotonic_ns()}"
    box.write(marker, f"{marker}\n", cwd=cwd)
    settle(box)
    assert marker in foreign_edits(box, cwd)
    return {path: by for path, by in foreign_edits(box, cwd).items() if "marker" not in path}


def recorded(box, cwd=None):
    """Have the hub bring the history up to date."""
    assert hub_client.query(box.env, "/v2/history", root=os.fspath(cwd or box.cwd)).document["recording"]


def owners(box, root=None):
    """Return the names of the writers who have uncommitted changes in each file, by path."""
    recorded(box)
    with store_of(box.env, box.cwd) as store:
        states = store.files(store.worktree(str(root or box.cwd)).id)
        return {path: names(state.ownership.owners) for path, state in states.items()}


def lost(box, cwd=None):
    """Return the lost files that `recover` lists, by path."""
    return {one["path"]: one for one in box.synapse("recover", "--json", cwd=cwd).json()["lost"]}
