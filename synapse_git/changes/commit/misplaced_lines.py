"""Detect that a pre-commit hook has restored uncommitted lines at the wrong position in a file.

lint-staged and lefthook hide unstaged lines while they run, and then restore them by line number. If a formatter has
shifted the code meanwhile, the lines end up in the wrong place. In a partial commit, the unstaged lines belong to other
agents or the user.
"""

from collections import Counter

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.uncommitted.checkout_work import FileWork
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.recording.checkout.working_tree import WorkingTree


def has_any(tree: WorkingTree, file: FileWork, chosen: Chosen) -> bool:
    """Return true if a line added by somebody other than the ``chosen`` writers has moved among the other lines.

    ``file`` describes the file as it was before the hook ran.
    """
    current_content = files.read_or_empty(tree.full(file.path), HISTORY_MAX_FILE_BYTES)
    before = [text.strip() for text in (file.content or b"").splitlines()]
    after = [text.strip() for text in current_content.splitlines()]
    counts_before, counts_after = Counter(before), Counter(after)
    # Compare positions only among the lines that the hook has neither added nor removed.
    kept = {text for text in before if text and counts_before[text] == counts_after[text]}
    added = (line for line in file.owned.lines or () if line.added_by)
    others_lines = {line.text.strip() for line in added if not any(map(chosen, line.added_by))}

    def rows_of_others_lines(texts: list[bytes]) -> list[int]:
        return [row for row, text in enumerate(filter(kept.__contains__, texts)) if text in others_lines]

    return rows_of_others_lines(before) != rows_of_others_lines(after)
