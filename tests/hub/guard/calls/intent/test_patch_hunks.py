"""The preview of a patch changes the lines that Codex changes, and no others."""

import pytest

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import Writer
from synapse_hub.guard.calls.intent import edit_preview


def previewed(lines, body):
    patch = f"*** Begin Patch\n*** Update File: a\n{body}*** End Patch\n"
    return edit_preview.result(lines, edit_preview.steps(patch, "a".__eq__))


# Each case has the file's content, the patch's hunks and the expected content. "|" stands for a line end.
CASES = {
    "only the first place": ("x|a|x|", "@@|-x|+y|", "y|a|x|"),
    "no header": ("x|a|x|", "-x|+y|", "y|a|x|"),
    "whole lines": ("max|x|", "@@|-x|+y|", "max|y|"),
    "context": ("x|a|x|", "@@| a|-x|+y|", "x|a|y|"),
    "anchor": ("x|def a|b|x|x|", "@@ def a|-x|+y|", "x|def a|b|y|x|"),
    "below the anchor": ("x|x|", "@@ x|-x|+y|", "x|y|"),
    "indented anchor": ("x|  def a|x|", "@@ def a|-x|+y|", "x|  def a|y|"),
    "exact anchor first": ("  a|x|a|x|", "@@ a|-x|+y|", "  a|x|a|y|"),
    "two anchors": ("f|x|B|x|f|x|", "@@ B|@@ f|-x|+y|", "f|x|B|x|f|y|"),
    "hunks in order": ("x|a|x|x|", "@@|-a|+b|@@|-x|+y|", "x|b|y|x|"),
    "never in its own output": ("a|x|", "@@|-a|+x|+x|@@|-x|+y|", "x|x|y|"),
    "end of file": ("x|x|", "@@|-x|+y|*** End of File|", "x|y|"),
    "end of file for one hunk": ("x|x|x|", "@@|-x|+y|@@|-x|+z|*** End of File||", "y|x|z|"),
    "pure addition": ("a|b|", "@@ a|+y|", "a|b|y|"),
    "additions around a change": ("a|b|", "@@|+y|@@|-a|+c|@@|+z|", "c|b|y|z|"),
    "empty file": ("", "@@|+y|", "y|"),
    "no final line end": ("x|a", "@@| a|+y|", "x|a|y|"),
    "empty last line": ("x|a|x|", "@@| a|-x|+y||", "x|a|y|"),
    "empty line of context": ("x|x||", "@@|-x|+y||", "x|y||"),
    "exact before loose": ("x | x|x|", "@@|-x|+y|", "x | x|y|"),
    "trailing before leading blanks": (" x|x\t|", "@@|-x|+y|", " x|y|"),
    "indentation": ("  x|\tx|", "@@|-x|+y|", "y|\tx|"),
    "typography": ("a\u00a0\u2014 \u2018b\u2019|" * 2, "@@|-a - 'b'|+y|", "y|a\u00a0\u2014 \u2018b\u2019|"),
    "loose context stays": ("  a\u2014 |x|", "@@| a-|-x|+y|", "  a\u2014 |y|"),
    "form feed": ("a\fx|x|", "@@|-x|+y|", "a\fx|y|"),
    "a second section starts at the top": ("x|a|x|", "-a|+b|*** Update File: a|-x|+y|", "y|b|x|"),
    "another tool may ignore a missing anchor": ("x|a|x|", "@@ -1 +1 @@|-x|+y|", "y|a|y|"),
}


@pytest.mark.parametrize("end", ["\n", "\r\n"])
@pytest.mark.parametrize("case", CASES)
def test_a_hunk_goes_where_codex_puts_it(case, end):
    before, body, after = CASES[case]
    lines = line_owners.from_head(line_matching.split(before.replace("|", end).encode()))
    assert previewed(lines, body.replace("|", "\n")).decode() == after.replace("|", end if before else "\n")


@pytest.mark.parametrize(("anchor", "is_touched"), [("", False), ("def tax():", False), ("def rebate():", True)])
def test_a_patch_touches_another_agents_identical_line_only_if_anchored_there(anchor, is_touched):
    ana, stub = Writer(("ana",)), b"    raise NotImplementedError\n"
    committed = [b"def tax():\n", stub, b"def fee():\n", b"    return 0\n"]
    written = line_owners.write(line_owners.from_head(committed), ana, [*committed, b"def rebate():\n", stub])
    lines = line_owners.assign_fresh(written.lines, frozenset({ana}))
    content = previewed(lines, f"@@ {anchor}\n-{stub.decode()}+    return 5\n")
    assert bool(edit_preview.touched(lines, Writer(("ben",)), content, lambda *_: False)) == is_touched


def test_adding_a_final_newline_does_not_touch_another_agents_line():
    ana = Writer(("ana",))
    written = line_owners.write(line_owners.from_head([b"first\n"]), ana, [b"first\n", b"theirs"])
    lines = line_owners.assign_fresh(written.lines, frozenset({ana}))
    content = previewed(lines, "@@\n-first\n+changed\n")
    assert edit_preview.touched(lines, Writer(("ben",)), content, lambda *_: False) == []
