"""One agent moves, wraps or indents code in which another has uncommitted lines."""

import pytest

from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan

LOAD = """\
def load(path):
    data = open(path).read()
    rows = data.splitlines()
    return rows


"""
REST = """\
def save(path, rows):
    out = open(path, "w")
    out.write("".join(rows))
    out.flush()
    out.close()


"""


@pytest.fixture
def repo(box):
    return Recorded(box, {"m.py": LOAD + REST})


def move_down(load):
    return {"m.py": REST + load}


def move_out(load):
    return {"m.py": REST, "loading.py": load}


def indent(load):
    first, *body = load.rstrip().splitlines(keepends=True)
    indented = "".join(f"    {line}" for line in body)
    return {"m.py": f"{first}    try:\n{indented}\n    finally: pass\n\n\n{REST}"}


@pytest.mark.parametrize("displace", [move_down, move_out])
@pytest.mark.parametrize(("old", "new"), [("open(path)", "open(path, 'rb')"), ("return rows", "return sorted(rows)")])
def test_an_edited_line_is_not_left_behind_when_its_code_moves(box, repo, displace, old, new):
    repo.edit("ana", "m.py", old, new)
    for path, text in displace(LOAD.replace(old, new)).items():
        box.write(path, text)
    repo.record("bob")
    written = repo.read("m.py")

    refused = box.synapse("commit", "-m", "x", "--of", "ana")
    assert refused.code == 1 and "bob" in refused.err
    assert repo.undo("ana", dry_run=True).left == []

    repo.synapse("commit", "-m", "x", "--of", "bob")
    assert {path: repo.git("show", f"HEAD:{path}") for path in displace(LOAD)} == displace(LOAD)
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert (repo.git("show", "HEAD:m.py"), repo.status()) == (written, [])


@pytest.mark.parametrize(("first", "second"), [("ana", "bob"), ("bob", "ana")])
def test_an_edit_and_an_indentation_are_committed_in_either_order(repo, first, second):
    old, new = "return rows", "return sorted(rows)"
    repo.edit("ana", "m.py", old, new)
    repo.write("bob", "m.py", indent(LOAD.replace(old, new))["m.py"])
    alone = {"ana": LOAD.replace(old, new) + REST, "bob": indent(LOAD)["m.py"]}
    repo.synapse("commit", "-m", "x", "--of", first)
    assert repo.git("show", "HEAD:m.py") == alone[first]
    repo.synapse("commit", "-m", "x", "--of", second)
    assert repo.status() == []


@pytest.mark.parametrize("displace", [move_down, move_out])
@pytest.mark.parametrize("is_last", [False, True])
def test_a_move_is_undone_whole_or_not_at_all(box, repo, displace, is_last):
    new = LOAD.replace("    return", "    rows.sort()\n    return")
    repo.write("ana", "m.py", new + REST)
    for path, text in {**displace(new), "notes.txt": "moved\n"}.items():
        box.write(path, text)
    repo.record("bob")
    if not is_last:
        repo.edit("cy", "m.py", "out.flush()", "out.flush(True)")
    before = repo.picture()

    outcome = repo.undo("bob")

    if is_last:
        assert repo.picture() == {"m.py": ((new + REST).encode(), False)}
        assert "+    rows.sort()" in repo.synapse("diff", "ana")
    else:
        assert outcome.refused and repo.picture() == before


WRAPPED = "def load(\n    path,\n    mode,\n):\n"


@pytest.mark.parametrize(
    ("old", "new", "is_separable"),
    [("    mode,\n", "    mode,\n    limit,\n", False), ("):\n    data", "):\n    check(path)\n    data", True)],
)
def test_a_line_inside_another_writers_brackets_depends_on_them(box, repo, old, new, is_separable):
    repo.edit("ana", "m.py", "def load(path):\n", WRAPPED)
    repo.edit("bob", "m.py", old, new)
    assert bool(repo.undo("ana", dry_run=True).left) != is_separable
    assert box.synapse("commit", "-m", "x", "--of", "bob").code == (0 if is_separable else 1)
    compile(repo.git("show", "HEAD:m.py"), "m.py", "exec")


NESTED = (
    "def pay(items):\n    for item in items:\n        if item.ok:\n            book(item)\n\n            ship(item)\n"
)
FLAT = NESTED.replace("if item.ok:", "if not item.ok:\n                continue").replace(" " * 12, " " * 8)


@pytest.mark.parametrize("dedents_first", [False, True])
def test_a_line_in_dedented_code_is_not_put_outside_its_block(box, dedents_first):
    repo = Recorded(box, {"m.py": NESTED})
    repo.write(*(("bob", "m.py", FLAT) if dedents_first else ("ana", "m.py", NESTED + "            charge(item)\n")))
    repo.write("ana" if dedents_first else "bob", "m.py", FLAT + "        charge(item)\n")

    if dedents_first:
        assert "build on uncommitted ones of bob" in box.synapse("commit", "-m", "x", "--of", "ana").err
    else:
        assert plan(repo, "ana").parts[0].blob.content.decode() == NESTED + "            charge(item)\n"
    assert repo.undo("bob", dry_run=True).refused == dedents_first

    repo.synapse("commit", "-m", "x", "--of", "bob")
    assert repo.git("show", "HEAD:m.py") == FLAT
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_a_line_above_dedented_code_is_independent(box):
    repo = Recorded(box, {"m.py": NESTED})
    repo.write("bob", "m.py", FLAT)
    repo.edit("ana", "m.py", "        if", "        log(item)\n        if")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:m.py") == NESTED.replace("        if", "        log(item)\n        if")


def test_coincidentally_equal_lines_and_top_level_siblings_are_independent(box):
    code = (
        "def find(x):\n    if x:\n        return None\n    stop()\n\n\ndef get(x):\n    check(x)\n    raise KeyError\n"
    )
    repo = Recorded(box, {"m.py": code, "list.md": "- one\n  - two\n"})
    repo.write(
        "ana", "m.py", code.replace("        return None", "        pass").replace("raise KeyError", "return None")
    )
    repo.edit("bob", "m.py", "    return None", "    log(x)\n    return None")
    repo.write("ana", "list.md", "- one\n- two\n")
    repo.write("bob", "list.md", "- one\n- two\n- three\n")
    repo.synapse("commit", "-m", "x", "--of", "bob")


@pytest.mark.parametrize(
    "versions",
    [
        ("list = [\n  a\n]\n", "list = [\n  a,\n  b\n]\n", "list = [\n  a,\n  b,\n  c\n]\n"),
        ("app\n  .use(a);\n", "app\n  .use(a)\n  .use(b);\n", "app\n  .use(a)\n  .use(b)\n  .use(c);\n"),
    ],
)
def test_a_list_entry_depends_on_the_writer_who_extended_the_list(box, versions):
    repo = Recorded(box, {"m.js": versions[0]})
    repo.write("ana", "m.js", versions[1])
    repo.write("bob", "m.js", versions[2])
    assert "build on uncommitted ones of ana" in box.synapse("commit", "-m", "x", "--of", "bob").err
    assert "builds on changes by ana" in box.synapse("diff", "bob").err
    assert "note:" not in box.synapse("diff", "ana").err
    assert repo.undo("ana").left
    for name in ("ana", "bob"):
        repo.synapse("commit", "-m", "x", "--of", name)
    assert repo.git("show", "HEAD:m.js") == versions[2]


def test_documented_functions_at_the_same_place_are_independent(box):
    old, first, second = (
        f"/**\n * The {name}.\n */\nfunction {name}() {{\n  run()\n}}\n\n" for name in ("old", "a", "b")
    )
    repo = Recorded(box, {"m.js": old})
    repo.write("ana", "m.js", first + old)
    repo.write("bob", "m.js", first + second + old)
    repo.synapse("commit", "-m", "x", "--of", "bob")
    assert repo.git("show", "HEAD:m.js") == second + old


def test_a_chained_call_after_a_closing_bracket_depends_on_the_chain(box):
    repo = Recorded(box, {"m.js": "start()\n"})
    repo.write("ana", "m.js", "start()\nfetch(url, {\n  method: 'GET',\n})\n  .then(check)\n")
    repo.edit("bob", "m.js", "  .then", "  .then(refresh)\n  .then")
    assert "build on uncommitted ones of ana" in box.synapse("commit", "-m", "x", "--of", "bob").err
