"""Undo turns that are committed."""

import pytest

from synapse_git.changes.undo.request import LineRange
from tests.changes.recorded import Recorded, numbered

LATER = "echo LATER >>f"


def committed_turn(box, script, files=None):
    repo = Recorded(box, files or {"f": numbered(), "other": "other\n"})
    repo.begin_turn("ana")
    repo.run("ana", script)
    repo.run("ana", "git add -A; git commit -qm turn")
    return repo


def put(old, new, path="f"):
    """Return a shell command that replaces ``old`` with ``new`` at the start of a line in ``path``."""
    return f"perl -pi -e 's/^{old}\\b/{new}/' {path}"


def undo(repo, *paths, **options):
    return repo.undo("ana", *paths, turn=1, committed=True, **options)


# What the user does after the turn is committed. Each case has the file's final path and the user's script.
SINCE = {
    "amend": ("f", f"{LATER}; git commit -qa --amend -m amended"),
    "squash": ("f", f"{LATER}; git commit -qam later; git reset --soft HEAD~2; git commit -qm squashed"),
    "rebase onto a rename": (
        "g",
        f"git switch -qc up HEAD~; {LATER}; git mv f g; git commit -qam up; git switch -q -; git rebase -q up",
    ),
    "name used again": ("g", f"{LATER}; git mv f g; git commit -qam mv; echo stub >f; git add f; git commit -qm stub"),
    "uncommitted rename": ("g", f"{LATER}; mv f g"),
    "staged edit, detached": ("f", f"git switch -q --detach; {LATER}; git add f"),
}


@pytest.mark.parametrize(("path", "script"), SINCE.values(), ids=SINCE)
def test_undo_reverts_only_the_turn_and_leaves_refs_and_index_alone(box, path, script):
    repo = committed_turn(box, put("line 3", "BAD"))
    repo.run("you", script)
    before = repo.git("show-ref", "--head"), repo.git("ls-files", "--stage")
    assert not undo(repo).left
    assert repo.read(path) == numbered() + "LATER\n"
    assert (repo.git("show-ref", "--head"), repo.git("ls-files", "--stage")) == before
    assert not repo.box.synapse("diff", "ana").out.startswith("diff")
    assert undo(repo)[:2] == ([], [])


def test_undo_restores_names_and_modes_and_can_be_reversed(box):
    files = {"f": numbered(), "gone": "gone\n", "tool": "tool\n", "image": "\0old", "dos": "a\r\nb\r\n"}
    script = "mv f g; rm gone; chmod +x tool; printf '\\0new' >image; echo new >new; printf 'c\\r\\n' >>dos"
    repo = committed_turn(box, script, files | {".gitattributes": "dos eol=crlf"})
    repo.run("you", "echo LATER >>g; git commit -qam later")
    before = repo.picture()
    outcome = undo(repo)
    expected = files | {"f": numbered() + "LATER\n", ".gitattributes": "dos eol=crlf"}
    assert repo.picture() == {path: (text.encode(), False) for path, text in expected.items()}
    repo.synapse("recover", ".", "--undo", outcome.id)
    assert repo.picture() == before


@pytest.mark.parametrize("script", [put("BAD", "BAD but mended"), "echo more >>new", "git rm -q f"])
def test_the_whole_undo_is_refused_if_a_later_commit_builds_on_it(box, script):
    repo = committed_turn(box, f"{put('line 3', 'BAD')}; echo new >new; echo more >>other")
    repo.run("you", f"{script}; git commit -qam later")
    assert undo(repo).refused
    assert repo.status() == []


def test_undo_is_refused_if_a_later_commit_uses_the_turns_definition(box):
    repo = committed_turn(box, "echo 'rate = 3' >>a.py", {"a.py": "x = 1\n"})
    repo.run("you", "echo 'from a import rate' >b.py; git add .; git commit -qm later")
    assert [(left.path, left.why) for left in undo(repo).left] == [("b.py", "built_on")]
    assert undo(repo, force=True).done


def test_an_entry_next_to_a_later_one_is_undone_without_a_conflict(box):
    """Git itself would report a conflict for these adjacent lines."""
    repo = committed_turn(box, "echo '- second' >>log.md", {"log.md": "- first\n"})
    repo.run("you", "echo '- third' >>log.md; git commit -qam later")
    undo(repo)
    assert repo.read("log.md") == "- first\n- third\n"


def test_the_staged_rest_of_a_turn_is_undone_too(box):
    repo = committed_turn(box, put("line 3", "BAD"))
    repo.run("ana", f"{put('line 8', 'WORSE')}; echo new >new; git add .")
    undo(repo)
    assert (repo.read("f"), repo.status()) == (numbered(), [" M f"])


def test_undoing_several_turns_keeps_the_users_commit_and_rename_between_them(box):
    repo = committed_turn(box, put("line 3", "BAD"))
    repo.run("you", f"{LATER}; git mv f g; git commit -qam later")
    repo.begin_turn("ana")
    repo.edit("ana", "g", "BAD", "WORSE")
    repo.undo("ana", since=1, committed=True)
    assert repo.read("g") == numbered() + "LATER\n"


def test_one_hunk_of_a_committed_turn_can_be_undone(box):
    repo = committed_turn(box, f"{put('line 3', 'GOOD')}; {put('line 9', 'BAD')}")
    undo(repo, "f", lines=[LineRange("f", 9, 9)])
    assert repo.read("f") == numbered().replace("line 3", "GOOD")


def test_a_new_file_renamed_in_an_amend_is_recognised_as_committed(box):
    repo = committed_turn(box, "seq 100 110 >new")
    repo.run("you", "git mv new newer; git commit -q --amend -m amended")
    assert [left.why for left in repo.undo("ana", last=True).left] == ["committed"]
    undo(repo)
    assert repo.status() == [" D newer"]


def test_the_committed_part_can_be_undone_after_a_plain_undo(box):
    repo = committed_turn(box, f"{put('line 3', 'BAD')}; echo new >new")
    repo.run("ana", f"{put('BAD', 'WORSE')}; echo more >>new")
    repo.run("you", LATER)
    assert {left.why for left in repo.undo("ana", last=True).left} == {"committed"}
    assert not undo(repo).left
    assert (repo.read("f"), repo.status()) == (numbered() + "LATER\n", [" M f", " D new"])


def test_a_refusal_names_the_users_uncommitted_edit(box):
    repo = committed_turn(box, put("line 3", "BAD"))
    repo.edit("you", "f", "BAD", "BAD but mended")
    assert [(left.line, left.writers) for left in undo(repo).left] == [(3, ["you"])]


def test_undo_refuses_to_restore_a_use_of_a_removed_name(box):
    repo = committed_turn(box, "echo 'import a' >b.py", {"a.py": "x = 1\nrate = 3\n", "b.py": "import a\na.rate\n"})
    repo.run("you", "echo 'x = 1' >a.py; git commit -qam later")
    assert undo(repo).refused


def test_undoing_a_line_edited_after_its_commit_becomes_the_users_change(box):
    repo = committed_turn(box, "echo 'f(1,2)' >>f")
    repo.edit("ana", "f", "1,2", "1, 2")
    undo(repo)
    assert "-f(1,2)" in repo.synapse("diff", "you")
    assert "f(1" not in repo.synapse("diff", "ana")


def test_a_turn_that_appends_before_and_after_its_commit_is_undone_whole(box):
    repo = committed_turn(box, "echo committed >>f")
    repo.run("ana", "echo uncommitted >>f")
    repo.edit("ben", "f", "line 3", "by ben")
    assert not undo(repo).left
    assert repo.read("f") == numbered().replace("line 3", "by ben")
    assert "-committed" in repo.synapse("diff", "you")
    assert "committed" not in repo.synapse("diff", "ben")


def test_the_users_draft_is_not_mistaken_for_the_turns_deleted_copy(box):
    repo = Recorded(box, {"other": "other\n"})
    repo.run("you", "seq 100 110 >draft")
    repo.begin_turn("ana")
    repo.run("ana", "cp draft new")
    repo.run("ana", "git add new; git commit -qm turn")
    repo.run("you", "git revert --no-edit HEAD; git add draft; git commit -qm draft")
    assert undo(repo)[:2] == ([], [])
    assert repo.status() == []


def test_a_plain_undo_reports_nothing_once_the_committed_turn_is_undone(box):
    repo = committed_turn(box, put("line 3", "BAD"))
    undo(repo)
    assert repo.undo("ana", last=True)[:2] == ([], [])


def test_the_whole_undo_is_refused_if_one_file_is_now_skip_worktree(box):
    repo = committed_turn(box, f"{put('line 3', 'BAD')}; echo more >>other")
    repo.run("you", "git update-index --skip-worktree f")
    assert undo(repo).refused
    assert repo.status() == []
    assert undo(repo, "other").done


def test_a_second_undo_leaves_the_users_equal_line(box):
    repo = committed_turn(box, "echo again >>f")
    repo.run("you", "echo again >>f")
    for _ in range(2):
        undo(repo, force=True)
        assert repo.read("f") == numbered() + "again\n"


def test_undoing_a_file_with_content_that_its_filter_strips_needs_force(box):
    repo = Recorded(box, {"f": numbered(), ".gitattributes": "f filter=strip\n"})
    repo.git("config", "filter.strip.clean", "grep -v OUTPUT")
    repo.begin_turn("ana")
    repo.run("ana", "echo BAD >>f; echo OUTPUT >>f")
    repo.run("ana", "git commit -qam turn")
    assert [place.why for place in undo(repo).left] == ["filtered"]
    undo(repo, force=True)
    assert repo.read("f") == numbered()


def test_a_committed_rename_of_an_untracked_file_is_not_half_undone(box):
    repo = Recorded(box, {"f": numbered()})
    repo.run("you", "echo 'a draft' >draft")
    repo.begin_turn("ana")
    repo.run("ana", "mv draft final")
    repo.run("ana", "git add final; git commit -qm turn")
    assert [place.why for place in repo.undo("ana", turn=1).left] == ["committed"]
    assert not repo.git("status", "--porcelain")


def test_undo_restores_a_directory_that_the_turn_replaced_with_a_file(box):
    repo = committed_turn(box, "rm -r d; mv f d", {"f": numbered(), "d/inner": "inner\n"})
    assert not undo(repo).left
    assert (repo.read("f"), repo.read("d/inner")) == (numbered(), "inner\n")


def test_undoing_a_rename_is_refused_if_the_file_was_since_deleted(box):
    repo = committed_turn(box, "mv f g")
    repo.run("you", "rm g")
    assert [(place.path, place.why) for place in undo(repo).left] == [("g", "built_on")]


def test_a_clean_merge_decides_which_of_several_equal_lines_are_undone(box):
    repo = committed_turn(
        box, r"printf 'task c\n  run it\ndone\n' >>f", {"f": "task a\n  run it\ndone\ntask b\n  run it\ndone\n"}
    )
    box.write("f", repo.read("f").replace("task b\n  run it\n", "task b\n"))
    repo.run("you", "git commit -qam later")
    assert not undo(repo).left
    assert repo.read("f") == "task a\n  run it\ndone\ntask b\ndone\n"
