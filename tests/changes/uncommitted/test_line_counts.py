"""The numbers of added and removed lines that `turns` shows."""

import random

from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import REGULAR, Blob
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo.git_objects import GitObjects

# Some of these lines are a prefix or a suffix of others.
LINES = (b"a\n", b"ab\n", b"b\n", b"bab\n", b"\n", b"a\r\n")


def counted(box, pairs):
    root = box.init()
    tree = WorkingTree(str(root), f"{root}/.git", GitObjects(f"{root}/.git"))
    several = [{"file": (Blob(REGULAR, old), Blob(REGULAR, new))} for old, new in pairs]
    return [(file.status, file.added, file.removed) for (file,) in patches.stats(tree, several)]


def lines_in_common(old, new):
    """The length of their longest common subsequence."""
    row = [0] * (len(new) + 1)
    for line in old:
        above, row = row, [0]
        for at, other in enumerate(new):
            row.append(above[at] + 1 if line == other else max(row[at], above[at + 1]))
    return row[-1]


def test_line_counts_match_the_shortest_diff(box):
    chance = random.Random(1)

    def some_lines():
        return b"".join(chance.choices(LINES, k=chance.randint(0, 3)))

    pairs = []
    while len(pairs) < 500:
        start, end = some_lines(), some_lines()
        old, new = (start + some_lines() + end + chance.choice((b"", b"", b"a")) for _ in range(2))
        pairs += [(old, new)] * (old != new)
    expected = []
    for pair in pairs:
        old, new = (content.splitlines(keepends=True) for content in pair)
        common = lines_in_common(old, new)
        expected.append(("modified", len(new) - common, len(old) - common))
    assert counted(box, pairs) == expected


def test_a_binary_file_counts_no_lines_even_if_only_text_changed(box):
    assert counted(box, [(b"\0\nold\n", b"\0\nnew\n")]) == [("modified", 0, 0)]
