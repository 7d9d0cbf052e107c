"""Notice that a hook in the checkout has put the others' lines back in the wrong place.

lint-staged and lefthook restore hidden lines by their line numbers, which a formatter may have shifted.
"""

from __future__ import annotations

from collections import Counter

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.uncommitted.checkout_work import FileWork
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.recording.checkout.working_tree import WorkingTree


def has_any(tree: WorkingTree, file: FileWork, chosen: Chosen) -> bool:
    """Has another writer's line moved among the lines that are still there? ``file``: as it was before the hook."""
    try:
        found = files.read(tree.full(file.path), HISTORY_MAX_FILE_BYTES)
    except OSError:
        return False
    before = [text.strip() for text in (file.content or b"").splitlines()]
    after = [text.strip() for text in found.splitlines()]
    counts_before, counts_after = Counter(before), Counter(after)
    kept = {text for text in before if text and counts_before[text] == counts_after[text]}
    added = (line for line in file.owned.lines or () if line.added_by)
    theirs = {line.text.strip() for line in added if not any(map(chosen, line.added_by))}

    def rows_of_theirs(texts: list[bytes]) -> list[int]:
        return [row for row, text in enumerate(filter(kept.__contains__, texts)) if text in theirs]

    return rows_of_theirs(before) != rows_of_theirs(after)
