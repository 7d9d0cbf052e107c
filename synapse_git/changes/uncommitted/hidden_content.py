"""Find files with content that Git would not store, such as a notebook whose outputs a clean filter strips."""

from collections.abc import Collection

from synapse_git.base.files import open_file
from synapse_git.changes.plumbing import filters, index
from synapse_git.changes.uncommitted import worktree_files
from synapse_git.history.recording.checkout.working_tree import WorkingTree


def lossy_paths(tree: WorkingTree, paths: Collection[str]) -> set[str]:
    """Return the paths whose content would not survive being staged and checked out again. Raises: CheckoutError."""
    contents = {path: read(tree, path) for path in filters.may_lose_content(tree.root, paths)}
    present = {path: content for path, content in contents.items() if content is not None}
    if not present:
        return set()
    with index.private_copy(tree) as private:
        # Remove the index entries first. With their cached stat data, Git would not read the files again.
        private.put(dict.fromkeys(present))
        private.add(present)
        again = worktree_files.checked_out(tree, private.entries(present))
    return {path for path, content in present.items() if _with_lf(content) != _with_lf(again[path].content or b"")}


def read(tree: WorkingTree, path: str) -> bytes | None:
    """Return the file's content, or None if there is no readable regular file at ``path``."""
    try:
        with open_file(tree.full(path)) as file:
            return file.read()
    except OSError:
        return None


def _with_lf(content: bytes) -> bytes:
    return content.replace(b"\r\n", b"\n")
