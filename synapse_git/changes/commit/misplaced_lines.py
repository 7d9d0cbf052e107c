"""Repair a file in which a hook has put the others' lines back in the wrong place.

lint-staged and lefthook restore hidden lines by their line numbers, which a formatter may have shifted.
"""

from __future__ import annotations

from collections import Counter

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import fix_merge, index, line_ends
from synapse_git.changes.work.checkout_work import FileWork
from synapse_git.history.lines import line_matching
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import replacing
from synapse_git.history.storage.replacing import NewFile, Replacer


def repair(tree: WorkingTree, file: FileWork, planned: bytes, commit: str) -> None:
    """Reorder a partly committed file, if it has just the expected lines. ``file``: as it was before the hook.

    Raises: CheckoutError, OSError.
    """
    entry = index.file_at(tree, commit, file.path)
    if not entry or has_content(entry, planned) or file.content is None:
        return
    committed = tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES) or b""
    expected, is_complete = fix_merge.merge(base=planned, current=file.content, fixed=committed)
    full = tree.full(file.path)
    standing = replacing.snapshot(full)
    found = files.read(full, standing.size + 1)
    if file.state.stored:
        expected = line_ends.candidates(expected, found, standing.size)[0]
    has_same_lines = Counter(line_matching.split(found)) == Counter(line_matching.split(expected))
    if is_complete and has_same_lines and found != expected:
        with Replacer(tree.git_dir) as replacer:
            replacer.replace(full, standing, NewFile(standing.mode, expected))
