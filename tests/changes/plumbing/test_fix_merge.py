"""Test merging a formatter's fixes into a file that also has a neighbour's change, which the formatter never saw."""

import pytest

from synapse_git.changes.plumbing import fix_merge

# Each case has the base, the file with the neighbour's change, the formatted base, and the expected result. A bar ends
# a line. In `COMPLETE` all fixes can be applied, and in `INCOMPLETE` some cannot.
COMPLETE = {
    "right below": ("f( a )|", "f( a )|NEW|", "f(|  a,|)|", "f(|  a,|)|NEW|"),
    "right above": ("f( a )|", "NEW|f( a )|", "f(a)|", "NEW|f(a)|"),
    "between two fixes": ("f( a )|g( b )|", "f( a )|NEW|g( b )|", "f(|  a|)|g(b)|", "f(|  a|)|NEW|g(b)|"),
    "beside a deletion": ("a |b|c|", "a |c|", "a|b|c|", "a|c|"),
    "the same fix": ("a |b|", "a|b|NEW|", "a|b|", "a|b|NEW|"),
    "a wrapped heading": ("def f(a):| b|", "def f(a):| b| NEW|", "def f(| a|):| b|", "def f(| a|):| b| NEW|"),
    "two insertions": ("a|b|", "a|NEW|b|", "a||b|", "a||NEW|b|"),
}
INCOMPLETE = {
    "one line": ("a |b |", "a |NEW|", "a|b|", "a|NEW|"),
    "half of a move": ("c|a|b|", "c NEW|a|b|", "a|b|c|", "c NEW|a|b|"),
    "a new indentation": ("if x:| a| b|", "if x:| a| NEW| b|", "if x:|    a|    b|", "if x:| a| NEW| b|"),
    "joined lines": ("f(|a,|b)|", "f(|a,|NEW,|b)|", "f(a, b)|", "f(|a,|NEW,|b)|"),
    "an indented block": (
        "def f():| if x:|  a|",
        "def f():| if x:|  a|  NEW|",
        "def f():|  if x:|    a|",
        "def f():| if x:|  a|  NEW|",
    ),
    "a moved block": ("b:| x|a:| y| z|", "b:| x| NEW|a:| y| z|", "a:| y| z|b:| x|", "b:| x| NEW|a:| y| z|"),
    "binary": ("\0|a |", "NEW|\0|a |", "\0|a|", "NEW|\0|a |"),
}


@pytest.mark.parametrize("name", [*COMPLETE, *INCOMPLETE])
def test_merging_fixes_always_keeps_the_neighbours_change(name):
    base, current, fixed, result = (text.replace("|", "\n").encode() for text in (COMPLETE | INCOMPLETE)[name])
    assert fix_merge.merge(base=base, current=current, fixed=fixed) == (result, name in COMPLETE)
