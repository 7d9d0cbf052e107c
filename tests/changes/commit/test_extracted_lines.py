"""Bob extracts one or two lines that Ana has changed into a helper function."""

import pytest

from tests.changes.commit.committing import check_commits, commit, committed
from tests.changes.recorded import Recorded

LINE = "    total = total * 25;\n"
CALL = "    scale(order);\n"
SEND = f"function send(total) {{\n    weigh(total);\n{LINE}    load(total);\n    return total;\n}}\n"
HELPER = f"\nfunction scale(total) {{\n{LINE}}}\n"
CUT = SEND.replace(LINE, CALL)
# The ways in which Bob extracts the line. Each is a list of writes, and each write maps paths to their new text.
EXTRACTIONS = {
    "one write": [{"m.js": CUT + HELPER}],
    "cut first": [{"m.js": CUT}, {"m.js": CUT + HELPER}],
    "paste first": [{"m.js": SEND + HELPER}, {"m.js": CUT + HELPER}],
    "an arrow in another file": [{"m.js": CUT, "h.js": f"export const scale = (total) => {{\n{LINE}}};\n"}],
    "a method": [{"h.js": f"class H {{\n    static scale(total) {{\n    {LINE}    }}\n}}\n"}, {"m.js": CUT}],
    "two lines": [
        {"m.js": CUT.replace("    load(total);\n", "")},
        {"h.js": HELPER.replace("}", "    load(total);\n}")},
    ],
}


def edited(box, code=SEND):
    repo = Recorded(box, {"m.js": code.replace("25", "30")})
    repo.write("ana", "m.js", code)
    return repo


def write(repo, files, *, by_script=True):
    for path, text in files.items():
        repo.box.write(path, text)
    repo.record("bob", None if by_script else list(files))


@pytest.mark.parametrize(("way", "by_script"), [*((way, True) for way in EXTRACTIONS), ("paste first", False)])
def test_the_helper_is_committed_with_the_line_from_before_the_edit(box, way, by_script):
    repo = edited(box)
    both = {}
    for files in EXTRACTIONS[way]:
        write(repo, files, by_script=by_script)
        both |= files
    assert "needs that move" in commit(repo, "ana").err
    check_commits(repo, {path: text.replace("25", "30") for path, text in both.items()}, both)


@pytest.mark.parametrize(("writer", "left"), [("ana", CUT + HELPER.replace("25", "30")), ("bob", SEND)])
def test_either_turn_can_be_undone(box, writer, left):
    repo = edited(box)
    repo.begin_turn("bob")
    write(repo, {"m.js": CUT + HELPER})
    repo.undo(writer, last=writer == "bob")
    assert repo.read("m.js") == left


def test_an_identical_line_in_an_uncalled_function_is_not_an_extraction(box):
    repo = edited(box)
    repo.write("bob", "h.js", HELPER.replace("scale", "other"))
    repo.write("bob", "m.js", CUT)
    assert "h.js" not in repo.synapse("diff", "ana")


@pytest.mark.parametrize("helper", [HELPER.replace("total =", "return"), HELPER.replace("total", "n")])
def test_a_line_reworded_during_extraction_blocks_both_separate_commits(box, helper):
    repo = edited(box)
    write(repo, {"m.js": CUT + helper})
    for writer in ("ana", "bob"):
        assert "m.js:3: a changed line seems to have been extracted into scale" in commit(repo, writer).err


def test_extraction_into_a_committed_function_blocks_both_separate_commits(box):
    helper = HELPER.replace("}", "    check();\n}")
    repo = edited(box, SEND + helper.replace(LINE, ""))
    write(repo, {"m.js": CUT + helper})
    for writer in ("ana", "bob"):
        assert "extracted into scale" in commit(repo, writer).err


def test_a_deletion_beside_an_extracted_line_is_committed_by_itself(box):
    rest = "".join(f"stop({number});\n" for number in range(9))
    repo = Recorded(box, {"m.js": SEND + rest})
    deleted = "    load(total);\n"
    repo.edit("ana", "m.js", deleted, "")
    pure = CUT + rest + HELPER.replace("}", "    return total;\n}")
    both = {"m.js": pure.replace(deleted, "")}
    write(repo, both)
    check_commits(repo, {"m.js": pure}, both)


def test_a_helper_is_not_committed_empty(box):
    repo = Recorded(box, {"m.js": SEND.replace(LINE, "")})
    repo.write("ana", "m.js", SEND)
    write(repo, {"m.js": CUT + HELPER})
    assert "the new function scale would be empty" in commit(repo, "bob").err


def test_a_function_written_empty_can_be_committed_empty(box):
    repo = Recorded(box, {"m.js": SEND})
    stub = {"m.js": SEND + HELPER.replace(LINE, "")}
    write(repo, stub)
    repo.write("ana", "m.js", SEND + HELPER)
    assert (commit(repo, "bob").code, committed(repo)) == (0, stub)


def test_an_extracted_new_line_cannot_be_committed_before_the_helper(box):
    code = "def send(t):\n    weigh(t)\n    load(t)\n    return t\n"
    repo = Recorded(box, {"m.py": code})
    repo.edit("ana", "m.py", "    load", "    t = t + 2\n    load")
    cut = repo.read("m.py").replace("t + 2", "up(t)")
    write(repo, {"m.py": cut})
    write(repo, {"m.py": cut + "\n\ndef up(t):\n    t = t + 2\n    return t\n"})
    assert "build on uncommitted ones of bob" in commit(repo, "ana").err
