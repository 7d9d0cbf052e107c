"""Test what an undo leaves alone: ignored files, and the user's current directory."""

import pytest


def test_a_new_ignored_file_is_kept_and_reported(talk):
    talk.turn("mail", "echo KEY= >.env", ("a", "line 2", "NEW"))
    assert "Git ignores stay: .env" in talk.press("undo")
    assert talk.changed(".env") == ["KEY="]


@pytest.mark.parametrize(("rule", "is_by_agent"), [("*.ini", False), ("conf/", True)])
def test_a_file_that_loses_its_ignore_rule_becomes_the_users(box, talk, rule, is_by_agent):
    talk.turn("mail", f"echo '{rule}' >>.gitignore", "mkdir conf; echo KEY=1 >conf/key.ini")
    said = talk.turn("back", "synapse-git undo").text if is_by_agent else talk.press("undo")
    assert "no longer ignores conf" in said and "ignores stay" not in said
    assert "+KEY=1" in talk.press("diff", "you")
    assert "(undone)" in talk.press("turns")
    talk.turn("next", ("a", "line 2", "NEW"), "synapse-git commit -m next")
    assert box.done("git", "status", "--porcelain") == "?? conf/\n"


def test_a_user_edit_survives_in_a_file_ignored_after_its_creation(talk):
    talk.turn("mail", "echo KEY= >key.ini", "echo key.ini >>.gitignore")
    talk.save("key.ini", "KEY=", "KEY=mine")
    assert "key.ini" in talk.box.synapse("undo").text
    assert talk.changed("key.ini") == ["KEY=mine"]


def test_the_current_directory_is_not_removed(talk):
    talk.turn("move", "mkdir -p site/deep; echo x >site/deep/x; rm sub/b")
    talk.press("undo", cwd=talk.root / "site")
    assert list((talk.root / "site").iterdir()) == []
    talk.press("redo", cwd=talk.root / "sub")
    assert list((talk.root / "sub").iterdir()) == []
