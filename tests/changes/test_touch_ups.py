"""A *touch-up* is a rename or reformatting of a line, which leaves an uncommitted line with its original owner.

These tests check who owns such lines, and what `diff`, `commit` and `undo` do with them.
"""

import random
import re

import pytest

from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import written_by
from synapse_git.history.lines import line_matching, line_owners, line_touch_ups, new_head
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.file_owners import Owned, Ownership
from tests.changes.recorded import Recorded

RENAMED = {(b"price", b"cost"), (b"total_of", b"sum_of"), (b"and", b"or")}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("total = price(cart)", "total  =  price( cart );", True),
        ("print('a, b')", 'print( "a, b" )', True),
        ("total = price(cart)", "total = cost(cart)", True),
        ("var total = total_of(cart)", "const total = sum_of(cart)", True),
        ("    price,", "    cost,", True),
        ("total = min(cart)", "total = max(cart)", False),
        ("since = start_time", "since = end_time", False),
        ("total = price(cart)", "total = cost(order)", False),
        ("total = price(cart)", "total = price(cart, 2)", False),
        ("swap(left, right)", "swap(right, left)", False),
        ("ok = a and b", "ok = a or b", False),
        ("', '.join(cells)", "';'.join(cells)", False),
        ("retries = 3", "retries = 4", False),
        ("verify = True", "verify = False", False),
    ],
)
def test_only_layout_changes_and_known_renames_are_touch_ups(old, new, expected):
    """A change of layout inside a string is not a touch-up."""
    assert line_touch_ups.is_touch_up(old.encode(), new.encode(), RENAMED.__contains__) == expected
    lines = written(written([], "ana", f"{old}\n"), "ben", f"{new}\n", is_rename=RENAMED.__contains__)
    assert (line_owners.owners(lines) == {Writer(("ana",))}) == expected


def written(lines, agent, text, *, exact=False, is_rename=lambda _: True):
    """Return ``lines`` after ``agent`` has written ``text``, passed through the history's stored form."""
    writer, texts = Writer((agent,)), line_matching.split(text.encode())
    result = line_owners.write(lines, writer, texts, exact=exact, judge_swap=lambda swap, _: is_rename(swap))
    owned = Owned(line_owners.assign_fresh(result.lines, frozenset({writer})))
    return Ownership.of(owned).with_text(texts).lines


def text_of(lines):
    return b"".join(line_owners.current(lines)).decode()


def undone(lines, agent):
    return separation.without(lines, lambda owners: owners - {Writer((agent,))})


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("def f(old):\n    return old\n", "def f(new):\n    return new\n"),
        ("x=f(a,b)\n", "x = f(a, b)\n"),
        ("x = f(a, b)\n", "x = f(\n    a,\n    b,\n)\n"),
        ("x = f(\n    a,\n    b,\n)\n", "x = f(a, b)\n"),
        ("x = f(a, b)\n", "x = g(\n    a, b\n)\n"),
    ],
)
def test_touched_up_lines_keep_their_owner_and_undo_restores_their_text(before, after):
    lines = written(line_owners.from_head([b"top\n", b"end\n"]), "ana", f"top\n{before}end\n")
    lines = written(lines, "ben", f"top\n{after}end\n")
    assert line_owners.owners(lines) == {Writer(("ana",))}
    assert text_of(undone(lines, "ben").lines) == f"top\n{before}end\n"
    assert text_of(undone(lines, "ana").lines) == "top\nend\n"


def test_a_touch_up_cannot_be_undone_before_a_later_one(box):
    repo = Recorded(box, {"a": "top\n"})
    for agent, text in (("ana", "x=old(old)\n"), ("ben", "x=new(new)\n"), ("cy", "x = new(new)\n")):
        repo.write(agent, "a", f"top\n{text}")
    assert [(place.why, place.writers) for place in repo.undo("ben").left] == [("built_on", ["cy"])]
    assert repo.undo("cy").left == repo.undo("ben").left == []
    assert repo.read("a") == "top\nx=old(old)\n"


@pytest.mark.parametrize("renames_first", [False, True])
def test_a_rename_stays_whole_across_another_writers_edit(box, renames_first):
    """ben's rename and ana's edit change the same committed line, in either order."""
    head = {"prices.py": "def net(x):\n    return x\n", "main.py": "import prices\n\nprint(prices.net(1))\n"}
    repo = Recorded(box, head)
    steps = [
        lambda: repo.edit("ana", "main.py", "(1))", "(1) + 2)"),
        lambda: repo.run("ben", "sed -i s/net/amount/ prices.py main.py"),
    ]
    for step in steps[::-1] if renames_first else steps:
        step()
    if renames_first:
        assert "amount" in box.synapse("commit", "-m", "x", "--of", "ana").err
    assert repo.undo("ana").left == []
    assert repo.read("main.py") == head["main.py"].replace("net", "amount")
    repo.synapse("recover", "main.py")
    repo.synapse("commit", "-m", "x", "--of", "ben")
    assert repo.git("show", "HEAD:main.py") == head["main.py"].replace("net", "amount")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_a_replacement_repeated_across_edits_counts_as_a_rename(box):
    """ben replaces "old" in two separate edits, which is a rename. His single change of "min" is not."""
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\ny = min(x)\n")
    for path, old, new in (("a.py", "old", "new"), ("b.py", "old", "new"), ("b.py", "min", "max")):
        repo.edit("ben", path, old, new)
    assert "+x = new()" in repo.synapse("diff", "ana") and "+y = max(x)" in repo.synapse("diff", "ben")


def test_an_outdated_copy_that_reverts_a_fix_is_not_a_rename(box):
    repo = Recorded(box, {"a.py": "top\n"})
    outdated = "top\nx = max(a, b)\ny = max(c, d)\n"
    repo.write("ana", "a.py", outdated)
    repo.write("ana", "a.py", outdated.replace("max", "min"))
    repo.write("ben", "a.py", outdated)
    assert "+x = max(a, b)" in repo.synapse("diff", "ben")


def refactored(text):
    return re.sub(r"\bvar\b", "const", text).replace("helper", "tool")


@pytest.mark.parametrize("seed", range(25))
def test_each_writer_commits_separately_after_a_refactoring_of_all_lines(seed):
    """The expected result comes from ``rows``. Each row has a line's text in HEAD, its current text, and its writer."""
    choose = random.Random(seed)

    def statement(name):
        return choose.choice(["var {0};", "var {0} = helper({0});", "helper({0}, 1);", "{0}.run();"]).format(name)

    rows = [[text, text, ""] for number in range(14) for text in [f"{'  ' * (number % 3)}{statement(f'h{number}')}\n"]]
    lines = line_owners.from_head([row[0].encode() for row in rows])
    refactoring_at = choose.randrange(1, 7)
    for step in range(7):
        agent, at = choose.choice(["ana", "cy"]), choose.randrange(len(rows))
        if step == refactoring_at:
            agent, earlier = "ben", text_of(lines)
            rows = [[head, refactored(text), owner] for head, text, owner in rows]
            rows[at:at] = [["", "\n", "ben"]] if seed % 2 and at and not rows[at - 1][2] and not rows[at][2] else []
        elif choose.random() < 0.5 and not rows[at][2]:
            rows[at][1:] = rows[at][1].replace(";", f" + {step};"), agent
        else:
            rows.insert(at, ["", f"    {statement(f'{agent}{step}')}\n", agent])
        lines = written(lines, agent, "".join(row[1] for row in rows), exact=agent != "ben")
        if agent == "ben":
            assert text_of(undone(lines, "ben").lines) == earlier

    done = []
    for name in ["ben", *choose.sample(["ana", "cy"], 2)]:
        head = separation.to_commit(lines, written_by(name)).texts
        done.append(name)
        # ben's commit has the whole rename. In an edited row, the change of keyword may come with either commit.
        expected = [now if (owner or "ben") in done else refactored(old) for old, now, owner in rows]
        assert b"".join(head).decode().replace("var", "const") == "".join(expected).replace("var", "const")
        lines = new_head.rebase(lines, head)
    assert b"".join(head).decode() == text_of(lines)


def test_undo_reverts_a_rename_and_commit_reports_leaving_it_out(box):
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    assert repo.undo("ben").left == []
    assert (repo.status(), repo.read("b.py")) == ([" M b.py"], "top\nx = old()\n")

    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    assert "before the uncommitted rename by ben" in repo.synapse("commit", "-m", "x", "--of", "ana")
    assert (repo.status(), repo.git("show", "HEAD:b.py")) == ([" M a.py", " M b.py"], "top\nx = old()\n")


def test_diff_says_that_it_leaves_out_touch_ups(box):
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    bens, anas = (box.synapse("diff", agent) for agent in ("ben", "ana"))
    assert "b.py" not in bens.out and "Left out: renames" in bens.err
    assert "+x = new()" in anas.out and anas.err == ""


def test_commands_explain_that_added_semicolons_belong_to_the_lines_owner(box):
    repo = Recorded(box, {"m.js": "one();\n"})
    repo.write("ana", "m.js", "one();\ntwo()\n")
    repo.write("ben", "m.js", "one();\ntwo();\n")
    for command in ("diff ben", "commit -m x --of ben", "alone --of ben -- true"):
        assert "by ben in m.js count as changes by ana, who added" in box.synapse(*command.split()).err


def test_undo_leaves_the_touch_ups_of_a_committed_rename(box):
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    repo.git("commit", "-qm", "rename", "a.py")
    repo.record("you")
    repo.write("ben", "c.py", "later\n")
    repo.undo("ben")
    assert (repo.status(), repo.read("b.py")) == ([" M b.py"], "top\nx = new()\n")


def test_adding_semicolons_keeps_the_owners_of_identical_closing_brackets(box):
    committed, added = "describe(() => {\n  it(() => {\n    one()\n  })\n", "  it(() => {\n    two()\n  })\n"
    repo = Recorded(box, {"m.js": committed + "})\n"})
    repo.write("ana", "m.js", committed + added + "})\n")
    repo.write("ben", "m.js", repo.read("m.js").replace(")\n", ");\n"))
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:m.js") == committed + added.replace(")\n", ");\n") + "})\n"


def test_a_line_keeps_its_owner_when_sorted_and_made_const(box):
    lines = [f"var {name} = require('{name}')\n" for name in ("path", "send", "etag", "fresh")]
    repo = Recorded(box, {"m.js": "".join(lines[:-1])})
    repo.write("ana", "m.js", "".join(lines))
    repo.write("ben", "m.js", "".join(sorted(lines)).replace("var", "const"))
    assert not repo.undo("ana").left
    assert repo.read("m.js") == "".join(sorted(lines[:-1])).replace("var", "const")


def test_diff_gives_a_refactored_line_to_the_writer_who_edited_it(box):
    repo = Recorded(box, {"m.js": "var a = 1\nvar parsed = parse(type)\n"})
    repo.write("ana", "m.js", repo.read("m.js").replace("var", "const"))
    repo.edit("ben", "m.js", "(type)", "(type.trim())")
    assert "-var parsed = parse(type)\n+const parsed = parse(type.trim())\n" in repo.synapse("diff", "ben")
    assert "const parsed" not in repo.synapse("diff", "ana")
    assert repo.synapse("diff").count("+1 -1") == 2


def test_keyword_changes_keep_the_owner_unless_the_user_makes_them(box):
    """The committed function and ana's function have identical declarations, which must not be confused."""
    old, new = (f"function {name}() {{\n  var result = []\n  return result\n}}\n" for name in ("old", "added"))
    repo = Recorded(box, {"m.js": old})
    repo.write("ana", "m.js", old + new)
    repo.write("ben", "m.js", (old + new).replace("var", "const"))
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:m.js") == old + new.replace("var", "const")
    repo.edit("you", "m.js", "const", "let")
    assert "+  let result" in repo.synapse("diff", "you")
