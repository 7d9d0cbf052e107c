"""Clean up after a `commit` or `undo` that was killed while it held Git's ``index.lock``.

The command's watchdog process runs this module as ``python -m … ROOT GIT_DIR TOKEN``. TOKEN is the random string in the
names of the killed command's temporary files.
"""

import sys
import time
from contextlib import closing

from synapse_git.changes.plumbing import index, index_lock
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import checkout
from synapse_git.repo.git_objects import GitObjects

_COMMIT_POLL_S = 0.1
# A dying process may release its lock just after its watchdog has started.
_DEATH_PATIENCE_S = 2.0


def main(root: str, git_dir: str, token: str) -> None:
    # A `git commit` that the killed command has started may still be running.
    while index_lock.is_committing(token):
        time.sleep(_COMMIT_POLL_S)
    with closing(GitObjects(checkout.shared(git_dir))) as objects:
        tree = WorkingTree(root, git_dir, objects)
        index.repair(tree, _DEATH_PATIENCE_S)
        index.remove_temporary_files(tree, token)


if __name__ == "__main__":
    main(*sys.argv[1:])
