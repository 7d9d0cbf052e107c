"""Measure and cut text in a terminal's cells."""

import pytest

from synapse_git.cli.common import columns

CODER = "👩\u200d💻"


@pytest.mark.parametrize(("text", "cells"), [("plain", 5), ("日本", 4), ("e\u0301", 1), (CODER, 2), ("❤\ufe0f", 2)])
def test_text_is_padded_by_its_width_in_cells(text, cells):
    assert columns.padded(text, 6) == text + " " * (6 - cells)


@pytest.mark.parametrize(
    ("text", "width", "start", "end"),
    [
        ("abcdef", 4, "abc…", "…def"),
        ("abcdef", 1, "…", "…"),
        ("日本語", 4, "日…", "…語"),
        (CODER * 3, 5, f"{CODER * 2}…", f"…{CODER * 2}"),
        ("e\u0301" * 4, 2, "e\u0301…", "…e\u0301"),
    ],
)
def test_a_cut_keeps_each_character_whole(text, width, start, end):
    assert columns.cut(text, width) == start
    assert columns.cut(text, width, keep_end=True) == end
