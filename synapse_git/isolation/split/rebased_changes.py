"""Apply a writer's change of a file to another commit than the one that it was made on."""

from __future__ import annotations

import stat

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index, line_ends
from synapse_git.changes.plumbing.scratch import scratch_directory
from synapse_git.changes.work.checkout_work import FileWork, Work
from synapse_git.repo import git


def content_on(commit: str, work: Work, file: FileWork, content: bytes | None) -> bytes | None:
    """What ``content``, a version of ``file`` in the worktree's form, becomes on ``commit``. Raises: CheckoutError.

    None if the two changes conflict. So does anything but two edits of a text file.
    """
    base, other = file.base, index.file_at(work.tree, commit, file.path)
    if not (base and other and content) or base.mode != other.mode or not stat.S_ISREG(base.mode):
        return None
    is_converted = bool(file.state.stored)
    versions = [content.replace(b"\r\n", b"\n") if is_converted else content]
    for entry in (base, other):
        version = work.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)
        if version is None:
            return None
        versions.append(version)
    with scratch_directory(work.tree) as folder:
        paths = [f"{folder}/{name}" for name in ("ours", "base", "theirs")]
        for path, version in zip(paths, versions, strict=True):
            with open(path, "wb") as scratch_file:
                scratch_file.write(version)
        try:
            merged = index.run(work.tree.root, ["merge-file", "--stdout", *paths], {})
        except git.GitFailed:  # a conflict, or a binary file
            return None
    return line_ends.candidates(merged, content, size=0)[0] if is_converted else merged
