"""The positions of a patch's syntax colours."""

import pytest

from synapse_git.views import syntax_colours


def coloured(patch):
    lines, found = patch.split("\n"), []
    for at, ranges in sorted(syntax_colours.find(patch).items()):
        found += [(lines[at][1:][start:end], kind) for start, end, kind in ranges if kind != "string"]
    return found


def test_old_and_new_lines_are_coloured_separately_by_file_type(box, monkeypatch):
    monkeypatch.setattr(syntax_colours, "_TIMEOUT_S", 60)
    box.cwd = box.init()
    box.write('a "ü".py', '\nx = """\n')
    box.write("gone now.sql", "-- a/note.txt\nSELECT")
    box.done("sh", "-c", "git add . && git commit -qm old && rm gone*")
    box.write('a "ü".py', '\nx = "😀" or 12\r\n' + "1," * 999)
    box.write("notes.unknown", "if 1\n")
    assert coloured(box.done("sh", "-c", "git add -A && git diff --cached")) == [
        ("or", "keyword"),
        ("12", "number"),
        ("-- a/note.txt", "comment"),
        ("SELECT", "keyword"),
    ]


@pytest.mark.slow
def test_a_patch_is_not_coloured_after_a_timeout(monkeypatch):
    monkeypatch.setattr(syntax_colours, "_TIMEOUT_S", 0.001)
    assert coloured("+++ b/slow.py\n@@ -0,0 +1 @@\n+pass\n") == []
