"""Test commits of code that Bob moves and Ana changes.

Bob's commit must be a pure move: the code at its new place, without Ana's changes. Her changes stay hers there.
"""

import textwrap

import pytest

from synapse_git.history.lines.writers import Cause, Writer
from tests.changes.commit.committing import check_commits, commit, committed
from tests.changes.recorded import Recorded
from tests.faults.scale import LONG

CODE = """\
class Letter:
    def send(self, desk):
        desk.stamp(
            self,
        )
        desk.close()


class Parcel:
    limit = 30
    fragile = False

    def send(self, desk):
        desk.weigh(self)
        desk.load(self.limit)
"""
REST = "class Van:\n" + "".join(f"    stop_{number} = {number}\n" for number in range(40))
CHANGES = {
    "equal lines": ("weigh(self)\n", "weigh(self)\n        desk.tape(\n            self,\n        )\n"),
    "an equal last line": ("load(self.limit)\n", "load(self.limit)\n        desk.close()\n"),
    "an edit": ("limit = 30", "limit = 25"),
    "the first line": ("class Letter:", "class Letter(dict):"),
    "a deletion": ("    fragile = False\n", ""),
    "no last line": ("        desk.load(self.limit)\n", ""),
}


def unmoved(code):
    return {"depot.py": f"{code}\n\n{REST}"}


def to_new_file(code):
    return {"depot.py": REST, "post.py": f'"""What is sent."""\n\n\n{code}'}


def down(code):
    return {"depot.py": f"{REST}\n\n{code}"}


def into_a_class(code):
    return {"depot.py": REST, "post.py": "class Post:\n" + textwrap.indent(code, "    ")}


def to_two_files(code):
    letter, parcel = code.split("\n\n\n")
    return {"depot.py": REST, "letter.py": letter + "\n", "parcel.py": parcel}


def by_script(repo, files):
    """Write all files in one step, as a script of Bob's would.

    The script names only `depot.py`, which it cuts from. For the other files, Bob is only the probable writer.
    """
    for path, text in files.items():
        repo.box.write(path, text)

    def cause_of(reading):
        return Cause(Writer(("bob",), "sure" if reading.path == "depot.py" else "probably"))

    repo.with_recorder(lambda recorder: recorder.record(None, cause_of))


def cut_first(repo, files):
    repo.write("bob", "depot.py", REST)
    for path, text in files.items():
        repo.write("bob", path, text)


def paste_first(repo, files):
    for path, text in reversed(files.items()):
        repo.write("bob", path, text)


def by_a_detour(repo, files):
    """Move the code to a temporary file first, and from there to its final place."""
    code = repo.read("depot.py").removesuffix(f"\n\n{REST}")
    by_script(repo, {"depot.py": REST, "draft.py": code})
    (repo.root / "draft.py").unlink()
    by_script(repo, files)


def combinations():
    """Yield each change with each destination, and rotate through the ways to move. With `LONG`, yield all triples."""
    places = [to_new_file, down, into_a_class, to_two_files]
    ways = [by_script, cut_first, paste_first, by_a_detour]
    for shift, change in enumerate(CHANGES):
        for number, place in enumerate(places):
            for way in ways if LONG else [ways[(number + shift) % len(ways)]]:
                yield change, place, way


@pytest.fixture
def repo(box):
    return Recorded(box, unmoved(CODE))


def change_code(repo, change, path="depot.py"):
    repo.edit("ana", path, *CHANGES[change])
    return CODE.replace(*CHANGES[change])


@pytest.mark.parametrize(("change", "place", "move"), list(combinations()))
def test_the_move_is_committed_without_an_earlier_change(repo, change, place, move):
    changed = change_code(repo, change)
    move(repo, place(changed))
    check_commits(repo, place(CODE), place(changed))


@pytest.mark.parametrize("change", ["an edit", "a deletion"])
def test_a_change_in_moved_code_needs_the_move_committed_first(repo, change):
    by_script(repo, to_new_file(CODE))
    changed = change_code(repo, change, "post.py")
    assert "needs that move" in commit(repo, "ana").err
    check_commits(repo, to_new_file(CODE), to_new_file(changed))


def test_commit_and_alone_name_the_line_that_needs_the_move(box, repo):
    by_script(repo, to_new_file(change_code(repo, "an equal last line")))
    for ended in (commit(repo, "ana"), box.synapse("alone", "--of", "ana", "--", "true")):
        assert "post.py:19: this change is in code that was moved from depot.py, and needs that move" in ended.err
        assert "post.py:1:" not in ended.err


def test_a_committed_deletion_does_not_come_back_with_the_move(repo):
    changed = change_code(repo, "a deletion")
    by_script(repo, to_new_file(changed))
    assert (commit(repo, "ana").code, committed(repo)) == (0, unmoved(changed))
    assert (commit(repo, "bob").code, committed(repo)) == (0, to_new_file(changed))


@pytest.mark.parametrize("change", ["equal lines", "an edit", "a deletion"])
def test_undoing_the_change_leaves_the_pure_move(repo, change):
    by_script(repo, to_new_file(change_code(repo, change)))
    assert repo.undo("ana").left == []
    assert {path: repo.read(path) for path in repo.picture()} == to_new_file(CODE)


@pytest.mark.parametrize("by_undo", [False, True])
def test_a_reverted_move_leaves_the_mover_nothing_to_commit(repo, by_undo):
    changed = change_code(repo, "an edit")
    repo.begin_turn("bob")
    by_script(repo, to_new_file(changed))
    if by_undo:
        repo.undo("bob", last=True)
    else:
        (repo.root / "post.py").unlink()
        by_script(repo, unmoved(changed))
    assert "nothing to commit" in commit(repo, "bob").err
    assert (commit(repo, "ana").code, repo.status()) == (0, [])


def test_a_move_by_the_user_is_committed_without_an_agents_change(box, repo):
    changed = change_code(repo, "equal lines")
    for path, text in to_new_file(changed).items():
        box.write(path, text)
    repo.record("you")
    check_commits(repo, to_new_file(CODE), to_new_file(changed), mover="you")


def test_a_move_is_refused_if_the_moved_code_lacks_an_import(box):
    """Ana deletes `import os` and its only use. Without her change, the code that Bob moves would still use `os`."""
    code = CODE.replace("fragile = False", "folder = os.sep")
    repo = Recorded(box, unmoved(f"import os\n\n\n{code}"))
    changed = code.replace("    folder = os.sep\n", "")
    repo.write("ana", "depot.py", unmoved(changed)["depot.py"])
    by_script(repo, to_new_file(changed))
    assert "the moved code uses os, which this file lacks" in commit(repo, "bob").err
    assert (commit(repo, "ana").code, commit(repo, "bob").code, repo.status()) == (0, 0, [])


def test_a_line_after_an_extracted_call_needs_the_extraction_first(box):
    repo = Recorded(box, {"m.py": "def send():\n    weigh()\n    stamp()\n    load()\n"})
    repo.edit("bob", "m.py", "    stamp()", "    finish()\n\n\ndef finish():\n    stamp()")
    repo.edit("ana", "m.py", "    finish()\n", "    finish()\n    report()\n")
    assert "build on uncommitted ones of bob" in commit(repo, "ana").err
    assert (commit(repo, "bob").code, commit(repo, "ana").code, repo.status()) == (0, 0, [])


def test_an_edit_is_not_mistaken_for_a_similar_line_further_down(box):
    code = CODE.replace("        desk.close()", "        if order < 0:\n            desk.close()")
    repo = Recorded(box, unmoved(code))
    changed = code.replace("order < 0", "0 >= order") + "        if order < 1:\n            desk.open()\n"
    repo.write("ana", "depot.py", unmoved(changed)["depot.py"])
    by_script(repo, to_new_file(changed))
    check_commits(repo, to_new_file(code), to_new_file(changed))


def test_splitting_and_deleting_a_file_is_a_pure_move(box):
    repo = Recorded(box, {"depot.py": CODE})
    pure, both = to_two_files(CODE), to_two_files(change_code(repo, "an edit"))
    del pure["depot.py"], both["depot.py"]
    (repo.root / "depot.py").unlink()
    by_script(repo, both)
    check_commits(repo, pure, both)


@pytest.mark.parametrize(
    ("extension", "code", "prefix"),
    [
        ("py", "def limit():\n    return 30\n", ""),
        ("py", "def limit():\r\n    check()\r\n    return 30\r\n", ""),
        ("js", "function limit() {\n  return 30;\n}\n", "export "),
        ("rs", "fn limit() -> u8 {\n    30\n}\n", "pub "),
        ("rb", "def limit\n  30\nend\n", ""),
    ],
)
def test_a_short_functions_move_is_recognised_in_each_language(box, extension, code, prefix):
    old, new = f"old.{extension}", f"new.{extension}"
    rest = code.replace("limit", "count").replace("30", "1")
    repo = Recorded(box, {old: f"{rest}\n{code}"})
    repo.edit("ana", old, "30", "25")
    both = {old: rest, new: prefix + code.replace("30", "25")}
    by_script(repo, both)
    check_commits(repo, {old: rest, new: prefix + code}, both)
