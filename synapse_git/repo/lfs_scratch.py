"""Keep Git LFS from storing the files that we only look at.

Git LFS copies every file that it cleans into ``.git/lfs``, even for ``git hash-object`` or ``git status``. We look at
each save, so every saved version would stay there. `git.GitProcess` therefore uses a temporary `store` for each call
that `only_looks`. A caller needs its own only for a call that usually stores, such as ``git add`` on a trial index.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
lazy import shutil

from synapse_git.base import layout
from synapse_git.repo import git_calls


def only_looks(words: Sequence[str]) -> bool:
    """Return true if Git only compares or hashes files. So never use ``hash-object -w`` to stage a filtered file.

    >>> only_looks(["-C", "shop", "status"]), only_looks(["add", "--", "status"])
    (True, False)
    """
    call = git_calls.split(words)
    return call.verb == "hash-object" or git_calls.only_compares(call)


@contextmanager
def store(directory: str, env: Mapping[str, str]) -> Iterator[tuple[str, ...]]:
    """Yield options that give Git LFS a temporary store, and delete it afterwards. They go before Git's subcommand.

    ``directory`` and ``env`` are those of the Git process.
    """
    if git_dir := env.get("GIT_DIR"):
        git_dir = os.path.abspath(os.path.join(directory, git_dir))
    elif root := layout.root_around(os.path.realpath(directory)):
        git_dir = layout.git_dir_of(root)
    else:
        yield ()
        return
    # Git LFS creates the folder only if it runs. If we are killed, it deletes old files below `lfs/tmp` by itself.
    folder = f"{layout.common_dir(git_dir)}/lfs/tmp/synapse-{os.urandom(8).hex()}"
    try:
        yield "-c", f"lfs.storage={folder}"
    finally:
        if os.path.isdir(folder):
            shutil.rmtree(folder, ignore_errors=True)
