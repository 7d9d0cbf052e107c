"""Find out who wrote a file's staged version, and whether it has text that exists nowhere else.

Functions may raise `CheckoutError`.
"""

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.uncommitted import worktree_files
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.repo.git_objects import GITLINK, TreeEntry


def writers_of(work: CheckoutChanges, path: str, staged: TreeEntry) -> set[Writer]:
    """Return the writers whose recorded changes ever left the file with the content that is staged."""
    if (blob := worktree_files.checked_out(work.tree, {path: staged}).get(path)) is None:
        return set()
    entries = (stored.entry for stored in work.store.entries_of(work.worktree, path) if stored.entry.after.blob)
    return {entry.writer for entry in entries if has_content(TreeEntry(0, entry.after.blob), blob.content)}


def has_more(work: CheckoutChanges, file: FileWork, staged: TreeEntry, kept: bytes) -> bool:
    """Return true if the staged version has lines that are not in HEAD, in the present file, or in ``kept``."""
    if staged.mode == GITLINK:
        return False
    content = work.tree.objects.read(staged.id, HISTORY_MAX_FILE_BYTES)
    original = file.renamed_from.file.base if file.renamed_from else file.base
    at_head = work.tree.objects.read(original.id, HISTORY_MAX_FILE_BYTES) if original else None
    elsewhere = {*line_matching.split(text or b"") for text in (at_head, file.content, kept)}
    return content is None or not elsewhere.issuperset(line_matching.split(content))
