"""Give the lines of a file in a form in which an undo can compare versions, and can notice lines that have moved.

The "code" of a file is its lines without their layout, and only those that have a letter or digit.

A `FileWork` is a file with uncommitted changes, and knows which writer (an agent or the user) added or removed each
line. One writer is being undone. The function ``others_among`` gets a set of writers, and returns it without that one.
"""

from collections import Counter

from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.model import hunks
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import count_code


def code_of(content: bytes | None) -> Counter[bytes]:
    r"""Count the lines that have a letter or digit, ignoring their layout.

    >>> code_of(b"x = 1\n\n    x=1\n}\n")
    Counter({b'x=1': 2})
    """
    return count_code(line_matching.split(content or b""))


def undone_by_lines(file: FileWork | None, others_among: OwnerFilter) -> Blob | None:
    """Return the file with the writer's changes taken out line by line, or None if that is not possible."""
    if file is None or file.divisible_lines is None:
        return None
    undone = hunks.remainder(file.divisible_lines, others_among)
    return Blob(file.mode, undone.content)


def others_code(file: FileWork | None, others_among: OwnerFilter) -> set[bytes]:
    """Return the code that the other writers have added to the file, as it would be after the undo."""
    if file is None or not file.owned.lines:
        return set()
    undone = hunks.remainder(file.owned.lines, others_among)
    added_texts = (line.text for line in undone.lines if line.added_by and not line.removed_by)
    return set(count_code(added_texts))
