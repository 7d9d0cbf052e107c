"""Find files that have more than Git would store of them, such as a notebook whose outputs a clean filter strips."""

from __future__ import annotations

from collections.abc import Collection

from synapse_git.base.files import open_file
from synapse_git.changes.plumbing import filters, index
from synapse_git.changes.uncommitted import worktree_files
from synapse_git.history.recording.checkout.working_tree import WorkingTree


def lossy_paths(tree: WorkingTree, paths: Collection[str]) -> set[str]:
    """Those of ``paths`` that staging and checking out again would not give back. Raises: CheckoutError."""
    contents = {path: read(tree, path) for path in filters.with_clean_filter(tree.root, paths)}
    present = {path: content for path, content in contents.items() if content is not None}
    if not present:
        return set()
    with index.private_copy(tree) as private:
        private.put(dict.fromkeys(present))  # with cached stat data, Git would not read them
        private.add(present)
        again = worktree_files.checked_out(tree, private.entries(present))
    return {path for path, content in present.items() if _with_lf(content) != _with_lf(again[path].content or b"")}


def read(tree: WorkingTree, path: str) -> bytes | None:
    """None unless there is a readable regular file."""
    try:
        with open_file(tree.full(path)) as file:
            return file.read()
    except OSError:
        return None


def _with_lf(content: bytes) -> bytes:
    return content.replace(b"\r\n", b"\n")
