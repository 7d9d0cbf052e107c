"""Remember that a commit was pushed to a remote branch, for longer than Git does.

After a push without ``-u``, Git's only trace is the remote-tracking ref. That ref and its reflog go when the branch is
deleted from the remote, so a withdrawn branch then looks as if it had never been pushed.

A mark is an empty file. The ``pre-push`` hook makes it, and so cannot know whether the push will succeed.
"""

import hashlib
import os
from contextlib import suppress
from pathlib import Path

from synapse_git.repo.remotes import RemoteBranch

FOLDER = "synapse/pushed-1"


def path(common_dir: str, branch: RemoteBranch, commit: str) -> Path:
    """Return the mark's path. It exists if a push tried to create ``branch`` at ``commit``, or to delete it there."""
    name = hashlib.sha256(os.fsencode(f"{branch.short} {commit}")).hexdigest()
    return Path(common_dir, FOLDER, name)


def add(common_dir: str, branch: RemoteBranch, commit: str) -> None:
    """Mark ``commit`` as pushed to ``branch``. A failure to write the mark must not stop the push."""
    mark = path(common_dir, branch, commit)
    with suppress(OSError):
        mark.parent.mkdir(parents=True, exist_ok=True)
        mark.touch(exist_ok=False)
