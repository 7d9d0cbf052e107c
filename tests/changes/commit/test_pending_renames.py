"""ben's uncommitted rename also changes ana's uncommitted lines. Neither commit may contain half of the rename."""

import pytest

from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan

HEAD = {
    "rules.py": "def apply(value):\n    return value\n\n\ndef other(rule):\n    return rule\n",
    "main.py": "from rules import apply\n\nONE = apply(1)\n\nLAST = 0\n",
}
ANAS = {
    "main.py": "from rules import apply, other\n\nONE = apply(1) + 1\n\nLAST = 0\nTWO=other(apply(2))\n",
    "new.py": "import rules\n\nrules.apply(3)\n",
}


@pytest.fixture
def repo(box):
    repo = Recorded(box, HEAD)
    for path, text in ANAS.items():
        repo.write("ana", path, text)
    repo.run("ben", "perl -pi -e s/apply/rule/ *.py")
    return repo


def commit(repo, writer, *paths):
    """Commit, and return HEAD's files."""
    repo.synapse("commit", "-m", "x", "--of", writer, "--", *paths)
    repo.record("you")
    return {path: repo.git("show", f"HEAD:{path}") for path in repo.git("ls-files", "*.py").split()}


def renamed(files):
    return {path: text.replace("apply", "rule") for path, text in files.items()}


def test_the_writer_commits_the_old_name_and_the_renamer_the_new(repo):
    assert commit(repo, "ana") == HEAD | ANAS
    assert commit(repo, "ben") == renamed(HEAD | ANAS)


def test_a_reformatted_rename_stays_out_of_the_commit_and_undoable(repo):
    repo.edit("ben", "main.py", "TWO=", "TWO = ")
    assert commit(repo, "ana") == HEAD | ANAS
    assert (repo.undo("ben").left, repo.status()) == ([], [])


def test_a_committed_rename_is_applied_to_the_other_writers_commit(repo):
    """This holds although the renamer still has other uncommitted changes."""
    repo.write("ben", "notes.txt", "apply is called rule now\n")
    commit(repo, "ben", "rules.py")
    assert [part.blob.content for part in plan(repo, "ana").parts][-1] == renamed(ANAS)["new.py"].encode()
    assert commit(repo, "ben", "main.py") == renamed(HEAD)
    assert commit(repo, "ana") == renamed(HEAD | ANAS)


def test_a_line_using_the_new_name_depends_on_the_rename(repo):
    repo.edit("ana", "rules.py", "return rule\n", "return rule\n\n\nrule(4)\n")
    assert [(tie.path, tie.reason) for tie in plan(repo, "ana").ties] == [("rules.py", "name")]
    assert commit(repo, "ben") == renamed(HEAD)
    assert plan(repo, "ana").ties == []


def test_a_rename_only_within_the_writers_code_is_committed_with_it(box):
    repo = Recorded(box, {"a.py": "x = 1\n"})
    repo.write("ana", "a.py", "x = 1\ndef old(): ...\nold()\n")
    repo.run("ben", "perl -pi -e s/old/new/ a.py")
    repo.write("ana", "b.py", "from a import new\n")
    assert "with renames or formatting by ben" in repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_new_name_is_detected_in_dict_keys_and_unparsed_languages(box):
    repo = Recorded(box, {"a.rb": "def price; end\nprice\n\n", "a.py": "row = {'price': 1}\n\n"})
    repo.run("ben", "perl -pi -e s/price/cost/ a.*")
    repo.run("ana", """echo 'puts cost' >>a.rb; echo 'row["cost"]' >>a.py; echo 'cost = 1  # "cost"' >free.py""")
    assert [tie.place for tie in plan(repo, "ana").ties] == ["a.py:3", "a.rb:4"]


@pytest.mark.parametrize(
    "anas",
    [
        "old=1\nx = 2\ny = 3\nprint(old, 4)\n",
        "x = 2\ny = 3\nold = 1\nprint(\n    old,\n    4,\n)\n",
    ],
)
def test_renaming_a_joined_or_moved_line_belongs_to_the_renamer(box, anas):
    repo = Recorded(box, {"a.py": "old = 1\nx = 2\ny = 3\nprint(\n    old,\n    4,\n)\n"})
    repo.write("ana", "a.py", anas)
    repo.run("ben", "perl -pi -e s/old/new/ a.py")
    assert commit(repo, "ana") == {"a.py": anas}
    assert commit(repo, "ben") == {"a.py": anas.replace("old", "new")}


def test_deleting_a_renamed_line_is_separate_from_the_rename(box):
    repo = Recorded(box, {"a.py": "old = 1\nx = 2\nprint(old)\n"})
    repo.run("ben", "perl -pi -e s/old/new/ a.py")
    repo.edit("ana", "a.py", "print(new)\n", "")
    assert plan(repo, "ana").parts[0].blob.content == b"old = 1\nx = 2\n"
    assert commit(repo, "ben") == {"a.py": "new = 1\nx = 2\nprint(new)\n"}
    assert commit(repo, "ana") == {"a.py": "new = 1\nx = 2\n"}


def test_indirect_uses_of_the_new_name_depend_on_the_rename(box):
    """The new name is used as a keyword argument, an overriding method, a fixture or a property."""
    # Each file has its text in HEAD and ana's added line. `N` is replaced by a number that differs for each file.
    cases = {
        "init.py": ("class A:\n    def __init__(self, oldN): ...\ndef g(newN): ...", "A(newN=2)"),
        "field.py": ("class B(Model):\n    oldN: int\ndef g(newN): ...", "B(newN=2)"),
        "override.py": ("class C:\n    def oldN(self): ...\nC().oldN()", "class D(C):\n    def newN(self): ..."),
        "fixture.py": ("@fixture\ndef oldN(): ...\ndef test_a(oldN): ...", "def test_b(newN): ..."),
        "key.ts": ("interface O { oldN: 1 }\nlet f = (o: O, newN) => o.oldN;", "function g() { f({ newN: 1 }) }"),
    }
    head = {path: cases[path][0].replace("N", str(number)) + "\n\n" for number, path in enumerate(cases)}
    repo = Recorded(box, head | {"utils.js": "exports.older = 1;\n"})
    repo.run("ben", "perl -pi -e s/old/new/ *.*")
    for number, (path, (_, line)) in enumerate(cases.items()):
        box.write(path, repo.read(path) + line.replace("N", str(number)) + "\n")
    box.write("user.js", "var newer = require('./utils').newer;\n")
    repo.record("ana")
    assert {tie.path for tie in plan(repo, "ana").ties} == {*cases, "user.js"}


def test_a_name_renamed_twice_is_committed_as_originally_written(box):
    code = "def price(x):\n    return x\n\n\ndef one():\n    return price(1)\n"
    repo = Recorded(box, {"m.py": code})
    code += "\n\ndef two():\n    return price(2)\n"
    repo.write("ana", "m.py", code)
    for name in ("cost", "fee"):
        repo.write("bob", "m.py", code.replace("price", name))
    for writer, name in (("ana", "price"), ("bob", "fee")):
        repo.synapse("commit", "-m", writer, "--of", writer)
        assert repo.git("show", "HEAD:m.py") == code.replace("price", name)
