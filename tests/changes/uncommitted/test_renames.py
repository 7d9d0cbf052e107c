"""A file that one writer has renamed and another has edited, before or after that."""

import pytest

from synapse_git.changes.uncommitted import summary as work_summary
from tests.changes.recorded import Recorded, numbered
from tests.history.in_process import store_of

HEAD = numbered()
YOURS = HEAD.replace("line 2\n", "by hand\n")
ANAS = HEAD.replace("line 9\n", "by ana\n")


@pytest.fixture(params=["before", "after"])
def repo(box, request):
    made = Recorded(box, {"old": HEAD})
    if request.param == "before":
        made.edit("you", "old", "line 2\n", "by hand\n")
    made.run("ana", "git mv old new")
    if request.param == "after":
        made.edit("you", "new", "line 2\n", "by hand\n")
    made.edit("ana", "new", "line 9\n", "by ana\n")
    return made


def changed_lines(patch):
    return [line for line in patch.splitlines() if line.startswith(("+", "-"))]


def test_each_writer_keeps_their_lines_and_the_rename_is_committed_first(repo):
    assert changed_lines(repo.synapse("diff", "you")) == ["--- a/old", "+++ b/old", "-line 2", "+by hand"]
    assert changed_lines(repo.synapse("diff", "ana")) == ["--- a/old", "+++ b/new", "-line 9", "+by ana"]
    assert "--of ana --of you" in repo.box.synapse("commit", "-m", "x").err
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:new") == ANAS and repo.status() == [" M new"]
    assert changed_lines(repo.synapse("diff", "you")) == ["--- a/new", "+++ b/new", "-line 2", "+by hand"]


def test_undoing_the_rename_moves_the_users_lines_to_the_old_name(repo):
    files, owners = repo.picture(), repo.synapse("diff")
    assert repo.undo("ana").left == []
    assert repo.status() == [" M old"] and repo.read("old") == YOURS
    assert repo.synapse("diff", "ana") == ""
    repo.synapse("recover", "old", "new")
    assert (repo.picture(), repo.synapse("diff")) == (files, owners)


def test_undoing_the_edit_brings_back_the_line_that_it_replaced(repo):
    assert repo.undo("you").left == []
    assert repo.picture() == {"new": (ANAS.encode(), False)}
    repo.undo("ana")
    assert repo.status() == []


@pytest.mark.parametrize(
    "line",
    ["sed -i /^line.5/d new", "sed -i 's/line 5/other_name 5/' new", "sed -i 4,6d new", "sed -i 's/line 5/  &/' new"],
)
def test_a_command_owns_its_changes_to_committed_lines_of_a_renamed_file(repo, line):
    """The changes are not attributed to the writer of the rename, and do not count as a loss of anybody's work."""
    before = repo.read("new")
    repo.run("bob", line)
    assert "-line 5" in changed_lines(repo.synapse("diff", "bob"))
    assert "-line 5" not in changed_lines(repo.synapse("diff", "ana"))
    with store_of(repo.box.env, repo.root) as store:
        assert not any(stored.entry.victims for stored in store.entries())
    assert repo.undo("bob").left == []
    assert repo.read("new") == before


@pytest.mark.parametrize("action", ["undo", "commit"])
def test_a_deleted_line_survives_undoing_or_committing_the_rename(repo, action):
    repo.run("bob", "sed -i /^line.5/d new")
    if action == "undo":
        assert repo.undo("ana").left == []
        assert repo.read("old") == YOURS.replace("line 5\n", "")
    else:
        repo.synapse("commit", "-m", "rename", "--of", "ana")
        assert repo.git("show", "HEAD:new") == ANAS
    assert changed_lines(repo.synapse("diff", "bob"))[2:] == ["-line 5"]


def test_the_summary_for_status_counts_the_edits_and_not_the_moved_lines(repo):
    def counts():
        with store_of(repo.box.env, repo.root) as store:
            summaries = work_summary.by_writer(store, str(repo.root))
        return {name: [file[:3] for file in summary.files] for name, summary in summaries.items()}

    assert counts() == {"ana": [("new", 1, 1)], "you": [("new", 1, 1)]}
    repo.undo("you")
    assert counts() == {"ana": [("new", 1, 1)]}


@pytest.mark.parametrize("lines", [["mv old new"], ["mv old new; echo more >>new"], ["cp old new", "rm old"]])
def test_an_earlier_deletion_keeps_its_writer_after_the_rename_is_committed(box, lines):
    repo = Recorded(box, {"old": HEAD})
    repo.edit("bob", "old", "line 5\n", "")
    for line in lines:
        repo.run("ana", line)
    repo.edit("bob", "new", "line 9\n", "line 9\nby bob\n")
    repo.synapse("commit", "-m", "rename", "--of", "ana")
    assert changed_lines(repo.synapse("diff", "bob"))[2:] == ["-line 5", "+by bob"]


def test_a_rewritten_line_keeps_its_earlier_text_through_a_rename(box):
    repo = Recorded(box, {"old": HEAD})
    repo.edit("ana", "old", "line 5\n", "send(a)\n")
    repo.edit("bob", "old", "send(a)", "send(a, 2)")
    repo.run("cy", "mv old new")
    assert repo.undo("bob").left == []
    assert repo.picture() == {"new": (HEAD.replace("line 5", "send(a)").encode(), False)}


def test_an_edit_can_be_undone_after_an_immediately_committed_rename(box):
    repo = Recorded(box, {"old": numbered()})
    repo.edit("ana", "old", "line 5\n", "five\n")
    repo.run("you", "git mv old new && git commit -qm move")
    assert repo.undo("ana").left == []
    assert (repo.read("new"), repo.status()) == (numbered(), [])


@pytest.mark.parametrize(
    ("deleter", "deleted", "is_edited_before"),
    [("you", "line 5\n", False), ("you", "line 5\n", True), ("you", "}\n", False), ("bob", "line 5\n", False)],
)
def test_a_deletion_between_two_renames_survives_their_undo(box, deleter, deleted, is_edited_before):
    repo = Recorded(box, {"old": HEAD.replace("line 6\n", "}\n")})
    if is_edited_before:
        repo.edit("you", "old", "line 2\n", "by hand\n")
    expected = repo.read("old").replace(deleted, "")
    repo.run("ana", "mv old between")
    repo.edit("ana", "between", "line 9\n", "by ana\n")
    repo.edit(deleter, "between", deleted, "")
    repo.run("ana", "mv between new")
    assert repo.undo("ana").left == []
    assert repo.picture() == {"old": (expected.encode(), False)}


@pytest.mark.parametrize(("deleted", "name"), [("extra\n", "new"), ("extra\n", "old"), ("line 5\n", "old")])
def test_a_deletion_without_a_line_owner_survives_undoing_two_renames(box, deleted, name):
    repo = Recorded(box, {"old": HEAD})
    repo.write("you", "old", YOURS + "extra\n")
    expected = repo.read("old").replace(deleted, "")
    repo.run("ana", "mv old between")
    repo.edit("ana", "between", "line 9\n", "by ana\n")
    repo.edit("you", "between", deleted, "")
    repo.run("ana", f"mv between {name}")
    assert repo.undo("ana").left == []
    assert repo.picture() == {"old": (expected.encode(), False)}


@pytest.mark.parametrize("moves", [["git mv old new", "git mv other old"], ["mv old new; mv other old"]])
def test_a_replaced_line_stays_the_editors_change_when_the_old_name_is_reused(box, moves):
    other = "cart = load(user)\ntotal = price(cart)\nprint(total)\n"
    repo = Recorded(box, {"old": HEAD, "other": other})
    for move in moves:
        repo.run("ana", move)
    repo.run("you", "perl -pi -e 's/^line 2$/by hand/' new")
    assert "+line 2" in changed_lines(repo.synapse("diff", "ana"))
    assert repo.undo("you").left == []
    assert (repo.read("new"), repo.read("old")) == (HEAD, other)


@pytest.mark.parametrize(
    "moves",
    [
        ["git mv old new", "git mv other old"],
        ["mv old new; mv other old"],
        ["mv old new", "echo stub >old"],
        ["tail -n 6 old >new; perl -ni -e 'print if $. < 7' old"],
    ],
)
@pytest.mark.parametrize("replacement", ["by bob\n", ""])
def test_the_patch_of_an_edit_in_moved_lines_removes_the_line_where_head_has_it(box, moves, replacement):
    head = "".join(f"step_{number} = run({number})\ncheck()\n" for number in range(6))
    repo = Recorded(box, {"old": head, "other": "cart = load(user)\ntotal = price(cart)\nprint(total)\n"})
    for move in moves:
        repo.run("ana", move)
    edit = ("run(4)\ncheck()\n", f"run(4)\n{replacement}")
    repo.edit("bob", "new", *edit)
    box.write("../bob.patch", repo.synapse("diff", "bob"))
    repo.git("clone", "-q", ".", "../clone")
    repo.git("-C", "../clone", "apply", "../bob.patch")
    assert (repo.root.parent / "clone/old").read_text() == head.replace(edit[0], "run(4)\n")


def test_removing_a_new_line_beside_moved_lines_leaves_the_old_name_out_of_the_patch(box):
    repo = Recorded(box, {"old": HEAD})
    repo.run("ana", "mv old new; echo extra >>new; echo stub >old")
    repo.edit("bob", "new", "extra\n", "by bob\n")
    assert changed_lines(repo.synapse("diff", "bob")) == ["--- /dev/null", "+++ b/new", "+by bob"]
