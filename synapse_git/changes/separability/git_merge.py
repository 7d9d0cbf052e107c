"""Cross-check the result of leaving out some of a file's changes against Git's three-way merge.

We build the result from a record of who wrote each line. Git compares only texts, so it gives a second opinion.
"""

from collections.abc import Sequence

from synapse_git.changes.plumbing import file_merge
from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.uncommitted import json_commas
from synapse_git.history.lines import line_matching
from synapse_git.history.recording.checkout.working_tree import WorkingTree


def agrees(tree: WorkingTree, cut: Cut) -> bool | None:
    """Return whether Git gets the same result when it reverts the left-out changes, or None for a conflict.

    Raises: CheckoutError.
    """
    # Build three texts: a common start, that start with the left-out changes, and the whole current file. The
    # difference between `left_out` and `start` reverts the left-out changes. The merge below applies that difference to
    # `whole`.
    start, left_out, whole = [], [], []
    for line, is_kept in zip(cut.lines, cut.selection.kept, strict=True):
        is_present = not line.removed_by
        # A left-out change added this line, and it has been removed since.
        if line.added_by and not (is_kept or is_present or cut.stays(line.added_by)):
            is_in_start, is_in_left_out = False, cut.stays(line.removed_by)
        elif is_kept == is_present:
            is_in_start = is_in_left_out = not line.added_by
        else:
            # If one writer added the line and the other removed it, it belongs to the start, like a line of HEAD.
            is_in_start, is_in_left_out = is_kept, is_present
        if is_in_start:
            start.append(line.text)
        if is_in_left_out:
            left_out.append(line.text)
        if is_present:
            whole.append(line.text)

    def comparable(texts: Sequence[bytes]) -> bytes:
        # Ignore line endings and JSON's separating commas, which depend on the neighbouring lines.
        stripped = json_commas.stripped([*map(line_matching.without_end, texts)], cut.whole.content)
        return b"".join(text + b"\n" for text in stripped)

    merged = file_merge.merge(tree, base=comparable(left_out), ours=comparable(whole), theirs=comparable(start))
    if merged is None:
        return None
    return merged == comparable(line_matching.split(cut.content))
