"""The directories of synapse-git itself, which lie in the checkout if a home directory is a repository.

They are never recorded: each copy of the history would be a change to copy.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

from synapse_git.base import hub_process, repo_paths
from synapse_git.history.storage import location


def beneath(root: str, env: Mapping[str, str]) -> frozenset[str]:
    """Those that lie in the checkout at ``root``, relative to it."""
    top = os.path.realpath(root).rstrip("/") + "/"
    places = map(os.path.realpath, (hub_process.state_dir(env), hub_process.data_dir(env), location.top(env)))
    inside = (place.removeprefix(top) for place in places if place.startswith(top))
    return frozenset(repo_paths.from_bytes(os.fsencode(path)) for path in inside)
