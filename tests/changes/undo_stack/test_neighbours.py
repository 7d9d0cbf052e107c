"""Test undoing a turn whose lines are only adjacent to those of later turns, in a file without a parser.

The turn can be undone alone, once the user has seen its patch.
"""

import re

import pytest


@pytest.mark.parametrize(
    ("path", "entry", "is_committed"),
    [("site.css", "\n.{} {{\n  top: 0;\n}}\n", False), ("jobs.yml", "{}:\n  run: make\n", True)],
)
def test_undoing_only_the_earlier_turn_is_offered_with_its_patch(box, talk, path, entry, is_committed):
    base, night, sort = map(entry.format, ("base", "night", "sort"))
    box.write(path, base)
    talk.by_hand("git add . && git commit -qm base")
    talk.turn("night", (path, base[:-1], base + night[:-1]))
    talk.turn("sort", (path, night[:-1], night + sort[:-1]))
    if is_committed:
        talk.by_hand("git commit -qam both")
    (preview,) = re.findall(r"synapse-git .* --force --dry-run", talk.press("undo", "1", code=1))
    assert re.search(r"-\.?night", talk.press(*preview.split()[1:]))
    assert re.search(r"-\.?night", talk.answering("o", "undo", "1"))
    assert (talk.root / path).read_text() == base + sort


def test_force_is_not_offered_if_a_later_turn_rewrote_the_lines(box, talk):
    box.write("jobs.yml", "a: 1\n")
    talk.by_hand("git add . && git commit -qm base")
    talk.turn("add", ("jobs.yml", "a: 1", "a: 1\nlimit: 10"))
    talk.turn("raise", ("jobs.yml", "limit: 10", "limit: 20"))
    assert "--force" not in talk.press("undo", "1", code=1)
