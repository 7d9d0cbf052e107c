"""Undo some added lines, and keep the rest of their hunk."""

import pytest

from synapse_git.base.errors import UsageError
from tests.changes.recorded import Recorded, numbered

VIEW = "function view(options) {\n  this.root = options.root;\n}\n"
LOG = "  console.log('view');\n"


def only_hunk(box, old, new):
    repo = Recorded(box, {"view.js": old})
    repo.begin_turn("ana")
    repo.write("ana", "view.js", new)
    (hunk,) = repo.undo("ana", turn=1, lists_changes=True).changes
    return repo, hunk


@pytest.mark.parametrize(
    ("body", "end"),
    [
        (f"  this.root = options.root;\n  this.timeout = 5;\n{LOG}", "\n"),
        (f"  this.root = options.root;\n{LOG}  this.timeout = 5;\n", "\r\n"),
        (f"  this.root = options.root || '.';\n{LOG}", "\n"),
        (f"{LOG}  this.root = options.root || '.';\n", "\n"),
    ],
    ids=["below an addition", "above an addition", "below an edit", "above an edit"],
)
def test_one_added_line_can_be_undone_before_the_rest(box, body, end):
    new = VIEW.replace("  this.root = options.root;\n", body)
    repo, hunk = only_hunk(box, VIEW.replace("\n", end), new.replace("\n", end))
    number = new.splitlines(keepends=True).index(LOG) + 1
    assert not repo.undo("ana", turn=1, changes=[hunk.part(number, number).id]).left
    assert repo.read("view.js") == new.replace(LOG, "").replace("\n", end)
    assert not repo.undo("ana", turn=1).left
    assert repo.read("view.js") == VIEW.replace("\n", end)


def test_a_line_that_the_rest_of_its_hunk_needs_is_not_undone(box):
    new = f"{VIEW}const limit = 5;\nif (limit) {{\n  view();\n}}\n"
    repo, hunk = only_hunk(box, VIEW, new)
    for number in (4, 5, 7):
        assert repo.undo("ana", turn=1, changes=[hunk.part(number, number).id]).refused, number
    with pytest.raises(UsageError):
        repo.undo("ana", turn=1, changes=[f"{hunk.id}:3-4"])
    assert repo.read("view.js") == new


def test_moved_and_edited_lines_are_not_offered_alone(box):
    repo = Recorded(box, {"a": numbered(30)})
    repo.begin_turn("ana")
    moved = numbered(30).removeprefix(numbered(8)) + numbered(8)
    repo.write("ana", "a", moved.replace("line 20", "other\ntext"))
    assert [hunk.added for hunk in repo.undo("ana", turn=1, lists_changes=True).changes] == [(), (), ()]


def test_undo_asks_whether_the_line_or_the_whole_hunk_is_meant(talk):
    talk.turn("add three", ("a", "line 5", "line 5\nONE\nTWO\nTHREE"), ("sub/b", "line 2", "OTHER"))
    shown = talk.answering("", "undo", "--", "a:7")
    assert "larger change, from turn 1" in shown
    assert "add three" in shown and "+THREE" in shown and "Undo only a:7?" in shown
    assert talk.changed() == ["ONE", "TWO", "THREE"]
    talk.answering("y", "undo", "--", "a:7")
    assert talk.changed() == ["ONE", "THREE"]
    talk.answering("w", "undo", "--", "a:7")
    assert talk.changed() == []
    talk.press("redo")
    talk.by_hand("git commit -qam work")
    assert "This is committed" in talk.answering("y", "undo", "--", "a:6")
    assert talk.changed() == ["THREE"]


def test_one_of_two_functions_can_be_undone_after_formatting(talk):
    talk.by_hand("echo 'var res = {};' >r.js && git add r.js && git commit -qm res")
    written = "\nres.empty = function() { return 204 }\n\nres.made = function() { return 201 }"
    empty, made = "\nres.empty = function () {\n  return 204;\n};\n", "res.made = function () {\n  return 201;\n};"
    talk.turn("add helpers", ("r.js", "{};", f"{{}};\n{written}"))
    talk.turn("format", ("r.js", written, f"{empty}\n{made}"))
    assert "add helpers" in talk.answering("y", "undo", "--", "r.js:7-9")
    assert (talk.root / "r.js").read_text() == f"var res = {{}};\n{empty}\n"


def test_patch_splits_into_paragraphs_and_then_lines(talk):
    talk.turn("add four", ("a", "line 5", "line 5\nONE\nTWO\n\nTHREE\nFOUR"))
    assert "(3/3)" in talk.press("undo", "-p", stdin=b"s\ns\nn\ny\ny\n")
    assert talk.changed() == ["ONE"]


def test_the_question_about_doubtful_changes_shows_the_turn_and_lines(talk):
    talk.box.write("tidy.sh", "perl -pi -e 's/line 5/FIVE/' a\n")
    talk.by_hand("git add . && git commit -qm script")
    talk.turn("tidy up", "sh tidy.sh a")
    question = talk.answering("y", "undo", "--", "a:5").partition("[y/N]")[0]
    assert "tidy up" in question and "+FIVE" in question and "If you saved" in question
    assert talk.changed() == []


@pytest.mark.parametrize("later", ["nothing", "edit", "commit"])
def test_one_line_of_a_new_file_is_offered(talk, later):
    talk.turn("add a view", ends=False)
    talk.agent.write("view.js", VIEW.replace("{\n", f"{{\n{LOG}"))
    talk.agent.event("Stop")
    expected = VIEW
    if later == "edit":
        talk.turn("default", ("view.js", "options.root;", "options.root || '.';"))
        expected = VIEW.replace("options.root;", "options.root || '.';")
    elif later == "commit":
        talk.by_hand("git add . && git commit -qm view")
    talk.press("undo", "--", "view.js:2", code=1)
    assert "Undo only view.js:2?" in talk.answering("y", "undo", "--", "view.js:2")
    assert (talk.root / "view.js").read_text() == expected
    talk.press("redo", "1")
    assert LOG in (talk.root / "view.js").read_text()
