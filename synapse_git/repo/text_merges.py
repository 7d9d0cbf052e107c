"""Merge three versions of a text with ``git merge-file``, outside any repository."""

import os

from synapse_git.base import scratch_folders
from synapse_git.repo import git


def clean_merge(*, ours: bytes, base: bytes, theirs: bytes) -> bytes | None:
    """Return the merged text, or None if Git reports a conflict or cannot merge them. Raises: OSError, GitTimeout."""
    texts = {"ours": ours, "base": base, "theirs": theirs}
    with scratch_folders.temporary(texts) as scratch:
        status, merged, _ = git.ask(["-C", scratch, "merge-file", "--stdout", "-q", *texts], git.scrubbed(os.environ))
    return None if status else merged
