"""The directories in a checkout that hold a version control tool's own data. They are never recorded.

Those of synapse-git lie there if a home directory is a repository: each copy of the history would be a change to copy.
jj rewrites its files at every command, and none of that is anybody's work.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

from synapse_git.base import hub_process, repo_paths
from synapse_git.history.storage import location

JJ = ".jj"


def beneath(root: str, env: Mapping[str, str]) -> frozenset[str]:
    """Those of the checkout at ``root``, relative to it. They need not exist."""
    top = os.path.realpath(root).rstrip("/") + "/"
    places = map(os.path.realpath, (hub_process.state_dir(env), hub_process.data_dir(env), location.base_folder(env)))
    inside = (place.removeprefix(top) for place in places if place.startswith(top))
    return frozenset(repo_paths.from_bytes(os.fsencode(path)) for path in inside) | {JJ}
