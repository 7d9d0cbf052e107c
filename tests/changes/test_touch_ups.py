"""A rename or a formatter that reaches another writer's lines: whose they are, and what `commit` and `undo` do."""

import random
import re
from itertools import compress

import pytest

from synapse_git.changes import separation
from synapse_git.changes.work import by
from synapse_git.history.lines import line_matching, line_owners, line_touch_ups
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.file_owners import Owned, Ownership
from tests.changes.recorded import Recorded


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("total = price(cart)", "total  =  price( cart );", True),
        ("total = price(cart)", "total = cost(cart)", True),
        ("var total = total_of(total)", "const sum = sum_of(sum)", True),
        ("    price,", "    cost,", True),
        ("total = price(cart)", "total = cost(order)", False),
        ("total = price(cart)", "total = price(cart, 2)", False),
        ("swap(left, right)", "swap(right, left)", False),
        ("retries = 3", "retries = 4", False),
        ("verify = True", "verify = False", False),
        ("print(total)", "return total", False),
        ("- login", "- logout", False),
        ("typing_extensions", "typing_inspect", False),
        ("    max_size: 3", "    size_limit: 3", True),
    ],
)
def test_a_touch_up_changes_only_layout_or_names(old, new, expected):
    assert line_touch_ups.is_touch_up(old.encode(), new.encode()) == expected


def written(lines, agent, text, *, exact=False):
    """Through the stored form, as the history does it."""
    writer, texts = Writer((agent,)), line_matching.split(text.encode())
    result = line_owners.write(lines, writer, texts, exact=exact)
    owned = Owned(line_owners.settle(result.lines, frozenset({writer})))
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


def test_a_touch_up_under_another_stays_until_that_is_undone():
    lines = written(written(written([], "ana", "x=old(a)\n"), "ben", "x=new(a)\n"), "cy", "x = new(a)\n")
    assert undone(lines, "ben").left == [(1, {Writer(("cy",))})]
    assert text_of(undone(undone(lines, "cy").lines, "ben").lines) == "x=old(a)\n"


def refactored(text):
    return re.sub(r"\bvar\b", "const", text).replace("helper", "tool")


@pytest.mark.parametrize("seed", range(25))
def test_each_writer_commits_alone_after_a_refactoring_across_the_others_lines(seed):
    """The oracle is a list of rows: HEAD's text, the text now, and who has written it."""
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

    waiting, done = choose.sample(["ana", "ben", "cy"], 3), []
    while waiting:
        assert "ben" not in waiting or not separation.prerequisites(lines, by("ben"))
        ready = [name for name in waiting if not separation.prerequisites(lines, by(name))]
        if not ready:  # each has nested a line under one of the other's
            assert sorted(waiting) == ["ana", "cy"]
            return
        assert not separation.rewriters(lines, by(ready[0]))
        head = [line.text for line in compress(lines, separation.to_commit(lines, by(ready[0])))]
        done.append(waiting.pop(waiting.index(ready[0])))
        assert b"".join(head).decode() == "".join(now if (owner or "ben") in done else old for old, now, owner in rows)
        lines = line_owners.rebase(lines, head)


def test_commit_says_whose_touch_up_it_has_and_undo_takes_it_out(box):
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    assert repo.undo("ben").left == []
    assert (repo.status(), repo.read("b.py")) == ([" M b.py"], "top\nx = old()\n")

    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    assert "with a touch-up by ben" in repo.synapse("commit", "-m", "x", "--of", "ana")
    assert (repo.status(), repo.git("show", "HEAD:b.py")) == ([" M a.py"], "top\nx = new()\n")


def test_diff_says_that_it_leaves_out_touch_ups(box):
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    bens, anas = (box.synapse("diff", agent) for agent in ("ben", "ana"))
    assert "b.py" not in bens.out and "Left out: renames" in bens.err
    assert "+x = new()" in anas.out and anas.err == ""


def test_undo_leaves_the_touch_ups_of_a_committed_rename(box):
    repo = Recorded(box, {"a.py": "def old(): pass\n", "b.py": "top\n"})
    repo.write("ana", "b.py", "top\nx = old()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py b.py")
    repo.git("commit", "-qm", "rename", "a.py")
    repo.record("you")
    repo.write("ben", "c.py", "later\n")
    repo.undo("ben")
    assert (repo.status(), repo.read("b.py")) == ([" M b.py"], "top\nx = new()\n")


def test_semicolons_leave_equal_closing_brackets_with_their_owners(box):
    committed, added = "describe(() => {\n  it(() => {\n    one()\n  })\n", "  it(() => {\n    two()\n  })\n"
    repo = Recorded(box, {"m.js": committed + "})\n"})
    repo.write("ana", "m.js", committed + added + "})\n")
    repo.write("ben", "m.js", repo.read("m.js").replace(")\n", ");\n"))
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:m.js") == committed + added.replace(")\n", ");\n") + "})\n"


def test_a_line_that_is_sorted_and_gets_another_declaration_keeps_its_owner(box):
    lines = [f"var {name} = require('{name}')\n" for name in ("path", "send", "etag", "fresh")]
    repo = Recorded(box, {"m.js": "".join(lines[:-1])})
    repo.write("ana", "m.js", "".join(lines))
    repo.write("ben", "m.js", "".join(sorted(lines)).replace("var", "const"))
    assert not repo.undo("ana").left
    assert repo.read("m.js") == "".join(sorted(lines[:-1])).replace("var", "const")


def test_diff_shows_a_replaced_refactored_line_as_commit_takes_it(box):
    repo = Recorded(box, {"m.js": "var a = 1\nvar parsed = parse(type)\n"})
    repo.write("ana", "m.js", repo.read("m.js").replace("var", "const"))
    repo.edit("ben", "m.js", "(type)", "(type.trim())")
    assert "-var parsed = parse(type)\n+const parsed = parse(type.trim())\n" in repo.synapse("diff", "ben")
    assert "const parsed" not in repo.synapse("diff", "ana")
    assert repo.synapse("diff").count("+1 -1") == 2


def test_equal_declarations_keep_their_owners_and_the_persons_keyword_is_the_persons(box):
    old, new = (f"function {name}() {{\n  var result = []\n  return result\n}}\n" for name in ("old", "added"))
    repo = Recorded(box, {"m.js": old})
    repo.write("ana", "m.js", old + new)
    repo.write("ben", "m.js", (old + new).replace("var", "const"))
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:m.js") == old + new.replace("var", "const")
    repo.edit("you", "m.js", "const", "let")
    assert "+  let result" in repo.synapse("diff", "you")
