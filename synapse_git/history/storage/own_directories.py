"""List the directories in a checkout that hold a version control tool's own data, and are never recorded.

If the home directory is a repository, synapse-git's own directories are inside the checkout. Each copy that the history
stores would then be another change to record. Jujutsu rewrites the files in ``.jj`` at every command, and those changes
are nobody's work.
"""

import os
from collections.abc import Mapping

from synapse_git.base import hub_process, repo_paths
from synapse_git.history.storage import location

JJ = ".jj"


def beneath(root: str, env: Mapping[str, str]) -> frozenset[str]:
    """Return the tools' directories in the checkout at ``root``, relative to ``root``. They need not exist."""
    top = os.path.realpath(root).rstrip("/") + "/"
    folders = map(os.path.realpath, (hub_process.state_dir(env), hub_process.data_dir(env), location.base_folder(env)))
    inside = (folder.removeprefix(top) for folder in folders if folder.startswith(top))
    return frozenset(repo_paths.from_bytes(os.fsencode(path)) for path in inside) | {JJ}
