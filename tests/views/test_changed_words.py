"""Which words of a patch are marked as changed."""

import pytest

from synapse_git.views import changed_words

HEADER = "diff --git a/file b/file\n--- a/file\n+++ b/file\n@@ -1 +1 @@\n"


@pytest.mark.parametrize(
    ("hunk", "marked"),
    [
        ("-total = price * 2\n+total = price * 3", ["2", "3"]),
        ("-call(first)\n+# a new comment\n+call(first, second)", [", second"]),
        ("-keep all of this one two\n\\ No newline at end of file\n+keep all of this 1 2", ["one two", "1 2"]),
        ("-return x\r\n+    return x\r", ["    "]),
        ("--- 😀 comment one\n+-- 😀 comment two", ["one", "two"]),
        ("-                return\n+                break", []),
        ("-total = 1\n same\n+total = 2", []),
        pytest.param("-" + "a," * 50_000 + "\n+" + "a;" * 50_000, [], id="minified"),
    ],
)
def test_only_the_differing_words_of_similar_lines_are_marked(hunk, marked):
    patch = f"{HEADER}{hunk}\n" * 2
    lines = patch.split("\n")
    found = sorted(changed_words.find(patch).items())
    assert [lines[at][1:][start:end] for at, ranges in found for start, end in ranges] == marked * 2
