"""Test what `undo` offers when something stands in its way.

In a terminal, it asks one question that covers all obstacles. Otherwise it prints a command, which must work.
"""


def test_undo_asks_before_skipping_a_turn_that_only_answered(talk):
    talk.three_turns()
    talk.turn("why so?")
    assert 'Undo turn 3 of claude-1 ("third wish"), in a?' in talk.answering("", "undo")
    assert talk.changed() == ["ONE", "TWO", "THREE"]
    talk.answering("y", "undo")
    assert talk.changed() == ["ONE", "TWO"]


def test_undoing_a_committed_turn_needs_one_confirmation(box, talk):
    talk.three_turns()
    talk.turn("commit it", "git commit -qam work")
    assert "as an uncommitted change?" in talk.answering("yes", "undo")
    talk.follow(talk.press("undo", code=1))
    assert talk.changed() == ["ONE"]
    assert "THREE" in box.done("git", "show", "HEAD:a")


def test_a_commit_hooks_formatting_is_not_a_separate_turn_to_undo(box, talk):
    box.write(".git/hooks/pre-commit", "#!/bin/sh\ntr \\' '\"' <a >.git/a; cp .git/a a; git add a\n").chmod(0o755)
    talk.turn("name it", ("a", "line 2", "name = 'x'"))
    talk.turn("commit it", "git add a && git commit -qm work")
    assert talk.changed() == ['name = "x"']
    talk.answering("y", "undo")
    assert talk.changed() == []


def test_the_users_correction_is_undone_only_as_the_question_showed_it(talk):
    """An agent cannot undo the correction. After a redo, the correction is the user's again."""
    talk.turn("limit", ("a", "line 2", "size = 10"))
    talk.save("a", "size = 10", "size = 25")
    talk.save("a", "line 20", "MINE")
    shown = talk.answering("y", "undo", meanwhile=lambda: talk.save("a", "size = 25", "size = 30"))
    assert "a:2 | size = 25" in shown and "MINE" not in shown
    assert "the user can run" in talk.turn("undo that", "synapse-git undo").text
    assert talk.turn("do it", "synapse-git undo --with-corrections").code == 1
    assert talk.changed() == ["size = 30", "MINE"]
    talk.answering("y", "undo")
    assert talk.changed() == ["MINE"]
    talk.press("redo")
    assert "+size = 30" in talk.press("diff", "you")


def test_undo_offers_to_include_dependent_turns_or_ask_the_agent(talk):
    """A later turn that does not depend on the undone one is kept."""
    talk.turn("limit", ("a", "line 2", "size = 10"))
    talk.turn("unrelated", ("a", "line 20", "OTHER"))
    talk.turn("raise it", ("a", "size = 10", "size = 20"), ("sub/b", "line 2", "half = 10"))
    talk.turn("mend it", ("sub/b", "half = 10", "half = 11"))
    talk.by_hand("git commit -qam work")
    said = talk.press("undo", "1", "--committed", code=1)
    assert said.count("synapse-git ") == 2 and "--force" not in said
    assert '"raise it", "mend it"' in talk.answering("a", "undo", "1")
    assert 'Take out the changes of turn 1 of claude-1 ("limit")' in talk.agent.heard_by_next_call()
    assert talk.changed() == ["size = 20", "OTHER"]
    talk.follow(said)
    assert (talk.changed(), talk.changed("sub/b")) == (["OTHER"], [])
    talk.press("redo")
    talk.answering("y", "undo", "1")
    assert (talk.changed(), talk.changed("sub/b")) == (["OTHER"], [])


def test_several_turns_form_one_undo_that_is_repeatable_after_a_redo(talk):
    talk.three_turns()
    talk.press("undo", "--turn", "3", "--turn", "1")
    assert talk.changed() == ["TWO"]
    talk.save("a", "line 10", "MINE")
    talk.press("redo")
    assert "turns 1 and 3" in talk.press("undo", "1", "3")
    assert talk.changed() == ["MINE", "TWO"]


def test_the_question_warns_if_more_than_the_named_line_is_undone(talk):
    talk.turn("module", r"printf 'def total():\n    tax = 10\n    return tax\n' >cart.py")
    talk.save("cart.py", "    tax = 10", "    tax = 19")
    shown = talk.answering("n", "undo", "--", "cart.py:2")
    assert "It would delete cart.py" in shown and "the turn's other changes and your corrections" in shown


def test_a_range_of_turns_is_undone_and_redone_by_number(talk):
    """Undoing a committed range asks first. The question hides the prompts if `showTask` is off."""
    talk.three_turns()
    talk.press("undo", "1-2")
    assert talk.changed() == ["THREE"]
    talk.press("redo", "2")
    assert talk.changed() == ["TWO", "THREE"]
    talk.press("redo", "1")
    talk.by_hand("git commit -qam work; git config synapse.guard.showTask false")
    assert "wish" not in talk.answering("y", "undo", "2-")
    assert talk.changed() == ["ONE"]


def test_a_confirmation_does_not_cover_changes_made_during_the_question(talk):
    talk.box.write("tidy.sh", "perl -pi -e 's/line 5/size = 10/' a\n")
    talk.by_hand("git add . && git commit -qm script")
    talk.turn("tidy up", "sh tidy.sh a")
    talk.answering("y", "undo", "--last", meanwhile=lambda: talk.turn("next", ("sub/b", "line 2", "half = 5")))
    assert (talk.changed(), talk.changed("sub/b")) == (["size = 10"], ["half = 5"])
    talk.turn("why so?")
    talk.answering("y", "undo", "--with-corrections", meanwhile=lambda: talk.save("sub/b", "half = 5", "half = 6"))
    assert talk.changed("sub/b") == ["half = 6"]
