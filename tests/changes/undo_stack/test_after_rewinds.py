"""Changes made between two prompts belong to no turn, even if they are, or look like, the agent's own rewind."""


def test_undo_changes_nothing_after_a_rewind_over_two_turns(box, talk):
    talk.three_turns()
    text = (talk.root / "a").read_text()
    box.write("a", text.replace("TWO", "line 15").replace("THREE", "line 25"))
    said = talk.press("undo", code=1)
    assert "rewind" in said and talk.changed() == ["ONE"]
    talk.follow(said)
    assert talk.changed() == []


def test_a_file_that_the_user_deleted_stays_deleted(talk):
    talk.turn("one", ("a", "line 5", "ONE"))
    talk.turn("notes", "echo notes >notes")
    talk.turn("three", ("a", "line 25", "THREE"))
    talk.by_hand("rm notes")
    assert "notes" not in talk.press("diff", "3")
    talk.press("undo")
    assert talk.changed() == ["ONE"] and not (talk.root / "notes").exists()


def test_a_file_that_the_user_renamed_keeps_its_new_name(talk):
    talk.turn("one", ("a", "line 5", "ONE"))
    talk.turn("notes", "seq -f 'line n%g' 20 >notes")
    talk.turn("three", ("notes", "line n5", "THREE"))
    talk.by_hand("mv notes plan")
    talk.press("undo")
    assert talk.changed("plan") == [] and not (talk.root / "notes").exists()
