"""Warn when a commit adds a numbered file, such as a migration, whose number is already taken.

This happens, for example, if a pull has brought ``0007_users.sql`` while an agent was writing ``0007_orders.sql``.
"""

import posixpath
from collections import defaultdict
from collections.abc import Iterator, Sequence

from synapse_git.base import repo_paths
from synapse_git.changes.commit.committing import Part
from synapse_git.merging import numbered_files
from synapse_git.repo.git_objects import GitObjects


def notes(objects: GitObjects, commit: str, parts: Sequence[Part]) -> Iterator[str]:
    """Yield at most one warning for each directory. ``commit`` was made of ``parts``. Raises: CheckoutError."""
    changes_in = defaultdict[str, dict[str, str]](dict)
    for part in parts:
        path = part.file.path
        # Only added ("A") and deleted ("D") files matter. An added file has no `base` (its entry in HEAD), and a
        # deleted file has no mode.
        if numbered_files.is_numbered(path) and not (part.file.base and part.blob.mode):
            changes_in[posixpath.dirname(path)][path] = "A" if part.blob.mode else "D"
    for directory, changes in changes_in.items():
        paths = {posixpath.join(directory, name) for name in objects.directory(commit, directory)}
        existing = dict.fromkeys(paths - changes.keys(), "A")
        clashes = numbered_files.taken_twice(changes, existing)
        # If older files already share numbers, these may not be sequence numbers. Then warn only in a directory of
        # migrations.
        if clashes and ("migrat" in directory.lower() or not numbered_files.share_numbers(existing)):
            new, old = map(repo_paths.show, clashes[0])
            yield f"note: {new} has the same number as {old}. If their order matters, renumber it or merge the two."
