"""Git's three-way merge of one file's content."""

import os

from synapse_git.base import content_kinds
from synapse_git.changes.plumbing.scratch import scratch_directory
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import git

# Up to this value, the exit status of `git merge-file` is the number of conflicts.
_MAX_CONFLICTS = 127


def merge(tree: WorkingTree, *, base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """Return the content with both sides' changes, or None for a conflict or binary content. Raises: CheckoutError."""
    if any(map(content_kinds.is_binary_to_git, (base, ours, theirs))):
        return None
    return _run(tree, base, ours, theirs)


def merge_preferring_ours(tree: WorkingTree, *, base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """Merge like `merge`, but resolve each conflict in favour of ``ours``.

    Return None if a version has a NUL anywhere. Raises: CheckoutError.
    """
    if not all(map(content_kinds.is_text, (base, ours, theirs))):
        return None
    return _run(tree, base, ours, theirs, "--ours")


def _run(tree: WorkingTree, base: bytes, ours: bytes, theirs: bytes, *options: str) -> bytes | None:
    with scratch_directory(tree) as folder:
        versions = {f"{folder}/ours": ours, f"{folder}/base": base, f"{folder}/theirs": theirs}
        for path, content in versions.items():
            with open(path, "wb") as file:
                file.write(content)
        arguments = ["-C", tree.root, "merge-file", "--stdout", *options, *versions]
        status, merged, errors = git.ask(arguments, git.scrubbed(os.environ))
    if not 0 <= status <= _MAX_CONFLICTS:
        raise git.GitFailed(f"git merge-file failed: {errors}")
    return None if status else merged
