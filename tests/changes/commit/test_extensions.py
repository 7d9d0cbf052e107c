"""ben changes a line that ana has edited. His change is either an *extension* or a *correction* of hers.

An extension adds to her edit and keeps all its words. The check before an edit, the record of losses and `commit` must
agree on which of the two it is.
"""

import pytest

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines import extensions, line_owners
from synapse_git.history.lines.writers import Writer
from synapse_hub.guard.calls.intent import edit_preview
from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan

ANA, BEN, CY = (Writer((name,)) for name in ("ana", "ben", "cy"))

# Each row has HEAD's text, then ana's version, then ben's.
EXTENSIONS = [
    ("f(a);", "f(a, b);", "/*\n * Why.\n */\nf(a, b, c);"),
    ("f(a)", "f(a, b)", "f(a, b, a_much_longer_argument=g(1) + 2)"),
    ("f(a)", "f(a, b)", "f(a, c, b)"),
    ("f(a)", "f(a, b)", "f(not a, b)"),
    ("x = f(a)", "x = f(a, b)", "self.y = g(a, b)"),
    ("f(a)", "f(a, b='x')", 'f(\n    a,\n    b="x",\n    c=1,\n)'),
    ("f(a)", "f(\n    a,\n    b,\n)", "f(a, b, c)"),
    ('f(f"{a}", e=e)', 'f(\n    f"{a}",\n    e=e,\n    b=1,\n)', "f(\n    quoted(a),\n    e=e,\n    b=1,\n)"),
    ('f(f"{a}", e=e)', 'f(\n    f"{a}", e=e, b=1\n)', 'f(\n    f"{a} {c}", e=e, b=1\n)'),
    ("f(a, b)", "f(a)", "f(a, c)"),
    ("def f(a):", "def f(a, b: int | None = None):", "def f(a, b: int | None = None, *, c=0) -> list[int]:"),
    ("x = { a: 1 };", "x = { a: 1, b: [2] };", "x = {\n  a: 1,\n  b: [2],\n  c: 3,\n};"),
    ("f(\n    a,\n)", "f(\n    a,\n    b=g(1),\n)", "f(\n    a,\n    b=g(1), c=2,\n)"),
    ("f(a);", "f(a, b);", "if (c) {\n  f(a, b, c);\n}"),
    ("", "x = f(a)", "x = f(a)  # the reason"),
    ("return a", "return a, b", "return a, b, c"),
    ("all: a", "all: a b", "all: a b c"),
    ("FLAGS = -O2", "FLAGS = -O2 -g", "FLAGS = -O2 -g -Wall"),
    ('f"P({a})"', 'f"P({a}, {b})"', 'f"P({a}, {b}, {c})"'),
    ("", "Added the ``a`` parameter.", "Added the ``a`` and\n``b`` parameters."),
    ("", "# sorts by name", "# sorts by name and age"),
    ('<Row a="1" />', '<Row a="1" b={x} />', '<Row a="1" b={x} c={y} />'),
    ("| a |", "| a | b |", "| a | b | c |"),
]
CORRECTIONS = [
    ("", "run(a)", '"""\nrun(a, b)\n"""'),
    ("", "run(a);", "/*\nrun(a, b);\n*/"),
    ("", "DELETE FROM users", "DELETE FROM users WHERE expired"),
    ("", "DELETE FROM users;", "DELETE FROM users WHERE id = 1;"),
    ("f(a, verify=True)", "f(a)", "f(a, verify=bundle)"),
    ("", "if valid(a):", "if not valid(a):"),
    ("", "if (valid) {", "if (!valid) {"),
    ("", "if a:", "if a and b:"),
    ("", "if a < b:", "if a <= b:"),
    ("f(a)", "f(a, name)", "f(a, escape(name))"),
    ("f(a)", "f(a, name)", "f(a, name.strip())"),
    ("f(a)", "f(a, name)", "f(a, self.name)"),
    ("f(a)", "f(a, name)", "f(a, name[0])"),
    ("f(a)", "f(a, name)", "escape(f(a, name))"),
    ("f(a)", "f(a, name)", "await f(a, name)"),
    ("f(a)", "f(a, name)", "f(a)  # name"),
    ("f(a)", "f(a, name)", "f(a /*, name */)"),
    ("f(a)", "f(a, name)", "#f(a, name)"),
    ("f(a)", "f(a, name)", 'f(a, "name")'),
    ("f(a)", "f(a, name)", "f(a); g(name)"),
    ("f(a)", "f(a, b, c)", "f(a, c, b)"),
    ("f(a)", "f(a, 1)", "f(a, -1)"),
    ("f(a)", "f(a, 1)", "f(a, 1.5)"),
    ("", "x = size", "x = size // 2"),
    ("", "x = size", "x = size -1"),
    ("", "x = f(a", "x = f(a, b)"),
    ("", 'url = "/api"', 'url = "/api/v2"'),
    ("f(retries=2)", "f(retries=3)", "f(retries=5, timeout=3)"),
    ("f(a, debug=True)", "f(a)", "f(a, debug=True, c=1)"),
    ("f(a, x=1)", "f(a, x=2)", "f(a, x=1, c=2)"),
    ("f(a=False)", "f(a=1, b=False)", "f(a=1, b=True)"),
    ("", "name,", "escape(\n    name, 1\n),"),
    ("", "f(a, b)", "escape(\n    f(a, b, c)\n)"),
    ("f(a)", 'f(\n    a,\n    "hunter2",\n)', "f(\n    a,\n    KEY,\n)"),
    ("f(a)", "# f(a)", "f(a, b)"),
    ("", "This call is safe.", "This call is not safe."),
    ("", "x = 1  # key: hunter2", "x = 1, 2"),
    ("x = { a: 1 };", "x = { a: 1, b: [2] };", "x = {\n  a: 1,\n  b: [2, 3],\n};"),
    ("f(a)", "f(a, g(b))", "f(a, g(b, safe=True))"),
    ("rows.all().delete()", "rows.filter(old=True).delete()", "rows.filter(old=True, owner=user).delete()"),
    ("", "f(\n    a,\n)", "f(\n    a, owner=user,\n)"),
    ("policy = None", 'policy = "private, max-age=1"', 'policy = "private, max-age=1, no-store"'),
    ("return null;", "return <a href={url} />;", 'return <a href={url} rel="noopener" />;'),
]


def in_file(text):
    return f"top\n{text}\nbottom\n".replace("\n\n", "\n").encode()


def written(head, *versions):
    """Apply ``versions`` to ``head`` as ana, ben and cy in turn. Return the lines, and what the last write undid."""
    lines = line_owners.from_head(in_file(head).splitlines(True))
    for writer, text in zip((ANA, BEN, CY), versions, strict=False):
        lines, undone = line_owners.write(lines, writer, in_file(text).splitlines(True))
        lines = line_owners.assign_fresh(lines, frozenset({writer}))
    return lines, undone


def harmed(lines, writer, text):
    """Return the other writers whose lines would be harmed if ``writer`` changed the file to ``text``."""
    touched = edit_preview.touched(lines, writer, in_file(text), lambda *_: False)
    return {*line.owners for line in touched} - {writer}


@pytest.mark.parametrize(("head", "first", "second"), EXTENSIONS)
def test_an_extension_is_allowed_and_keeps_the_earlier_version_committable(head, first, second):
    assert not harmed(written(head, first)[0], BEN, second)
    lines, undone = written(head, first, second)
    assert not undone
    assert b"".join(line_owners.with_only(lines, ANA.overlaps)) == in_file(first)
    assert extensions.committable(lines) == {at for at, line in enumerate(lines) if line.added_by and line.removed_by}


@pytest.mark.parametrize(("head", "first", "second"), CORRECTIONS)
def test_a_correction_is_refused_and_makes_the_earlier_version_uncommittable(head, first, second):
    assert harmed(written(head, first)[0], BEN, second) == {ANA}
    assert not extensions.committable(written(head, first, second)[0])


def test_each_writers_words_stay_protected_in_the_extended_line():
    lines, _ = written("f(a)", "f(a, b=1)", "f(a, b=1, c=2)")
    assert harmed(lines, BEN, "f(a, c=2)") == harmed(lines, CY, "f(a, b=3, c=2)") == {ANA}
    assert harmed(lines, ANA, "f(a, b=1)") == {BEN}
    assert harmed(lines, CY, "") == {ANA, BEN}
    assert harmed(lines, ANA, "f(a, b=3, c=2)") == harmed(lines, BEN, "f(a, b=1, c=3)") == set()


def test_versions_with_a_secret_are_uncommittable_once_it_is_corrected():
    """ana writes the secret, ben extends her line, and cy replaces the secret."""
    lines, _ = written("f(a)", 'f(a, key="hunter2")', 'f(a, key="hunter2", c=2)', "f(a, key=KEY, c=2)")
    assert not extensions.committable(lines)


HISTORIES = {
    "wrapped": ["f(a)\n", "f(a, b)\n", "f(\n    a,\n    b,\n    c,\n)\n"],
    "exploded": ["f(\n    a, b\n)\n", "f(\n    a, b, c\n)\n", "f(\n    a,\n    b,\n    c,\n    d,\n)\n"],
    "a line of HEAD is back": ["f(\n    a,\n)\n", "f(\n    a, b,\n)\n", "f(\n    a,\n    b,\n    c,\n)\n"],
    "joined and wrapped again": ["f(\n    a,\n)\n", "f(a, b)\n", "f(\n    a,\n    b,\n    c,\n)\n"],
    "indented": ["f(a)\n", "f(a, b)\nif b:\n    g()\n", "with c:\n    f(a, b, c)\n    if b:\n        g()\n"],
    "no final newline": ["f(a)", "f(a, b)", "f(a, b, c)\ng()\n"],
    "CRLF": ["f(a)\r\n", "f(a, b)\r\n", "f(\r\n    a, b, c\r\n)\r\n"],
}


@pytest.mark.parametrize("name", HISTORIES)
@pytest.mark.parametrize("commits", [False, True])
def test_undoing_an_extension_restores_the_first_writers_text(box, name, commits):
    """This also holds after the first writer has committed, when the remaining change belongs to the second."""
    head, first, second = HISTORIES[name]
    repo = Recorded(box, {"m.py": head})
    repo.write("ana", "m.py", first)
    repo.write("ben", "m.py", second)
    if commits:
        repo.synapse("commit", "-m", "x", "--of", "ana")
        repo.record("you")
        assert repo.with_recorder(lambda recorder: CheckoutChanges.of(recorder).file("m.py").owners) == {BEN}
    assert not repo.undo("ben").left
    assert repo.read("m.py") == first
    if not commits:
        assert not repo.undo("ana").left
    assert repo.status() == []


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param(["if c:\n    f(a, a)\n", "if c:\n    f(a, a, c)\n"], id="indented, then extended"),
        pytest.param(["f(z, z)\n", "f(z, z, c)\n"], id="renamed, then extended"),
        pytest.param(["if c:\n    f(\n        a, a\n    )\n"], id="indented and wrapped"),
    ],
)
def test_undoing_the_later_writer_also_reverts_their_touch_ups(box, steps):
    repo = Recorded(box, {"m.py": "f(a)\n"})
    repo.write("ana", "m.py", "f(a, a)\n")
    for text in steps:
        repo.write("ben", "m.py", text)
    repo.write("cy", "m.py", steps[-1] + "\n\nlast = 1\n")
    assert not repo.undo("ben").left
    assert repo.read("m.py") == "f(a, a)\n\n\nlast = 1\n"


def test_a_writer_may_extend_a_line_that_another_has_extended():
    lines, _ = written("f(a)", "f(\n    a, b\n)", "f(\n    a, b, c\n)")
    assert not harmed(lines, ANA, "f(\n    a, b, c, d\n)")


def test_a_line_depends_on_the_call_another_writer_wrapped_around_it(box):
    repo = Recorded(box, {"m.py": "a = 1\n"})
    repo.write("ana", "m.py", "a = 1\nshow(a)\n")
    repo.write("ben", "m.py", "a = 1\nescape(\n    show(a)\n)\n")
    assert plan(repo, "ana").others == {BEN}


def test_an_extended_edit_cannot_be_undone_before_its_extension(box):
    repo = Recorded(box, {"m.py": "f(a)\n"})
    repo.write("ana", "m.py", "f(a, b)\n")
    repo.write("ben", "m.py", "f(a, b, c)\n")
    assert plan(repo, "ben").others == {ANA}
    assert repo.undo("ana").left
    assert repo.read("m.py") == "f(a, b, c)\n"


def test_lines_are_committed_once_after_a_neighbouring_block_moves(box):
    first, second = "Pass several files\nif the editor can\n", "priority: how urgent\nlow or high\nor left out\n"
    repo = Recorded(box, {"m.txt": "top\nbottom\n"})
    repo.write("ana", "m.txt", f"top\n{first}bottom\n")
    repo.write("ben", "m.txt", f"top\n{second}{first}bottom\n")
    repo.write("ben", "m.txt", f"top\n{first}{second}bottom\n")
    repo.write("cy", "m.txt", f"top\n{first}{second}escape: quote it\nbottom\n")
    for writer, text in (("ana", first), ("ben", first + second)):
        repo.synapse("commit", "-m", "x", "--of", writer)
        repo.record("you")
        assert repo.git("show", "HEAD:m.txt").strip() == f"top\n{text}bottom"


def test_commit_does_not_mention_formatting_that_it_leaves_out(box):
    repo = Recorded(box, {"m.py": "f(a)\n"})
    repo.write("ana", "m.py", "f(a, b)\n")
    repo.write("ben", "m.py", "f(\n    a,\n    b,\n    c,\n)\n")
    assert "formatting" not in repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:m.py").strip() == "f(a, b)"
