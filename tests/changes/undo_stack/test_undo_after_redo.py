"""After a redo, an undo does what it did the first time."""

import pytest


@pytest.mark.parametrize("commits", [False, True])
def test_undo_is_repeatable_when_a_turn_reverts_the_previous_one(talk, commits):
    talk.turn("first wish", ("a", "line 5", "ONE"))
    if commits:
        talk.turn("commit it", "git commit -qam one")
    talk.turn("try another", ("a", "ONE", "TWO"))
    talk.turn("no, solve it elsewhere", ("a", "TWO", "ONE"), ("sub/b", "line 5", "THREE"))
    if commits:
        talk.turn("commit it", "git commit -qam three")
    states = [["ONE", "THREE"], ["TWO"], ["ONE"], []]

    for _ in range(2):
        for state in states[1:]:
            said = talk.press("undo", "--committed")
            assert talk.changed("a") + talk.changed("sub/b") == state, said
        for state in reversed(states[:-1]):
            said = talk.press("redo")
            assert talk.changed("a") + talk.changed("sub/b") == state, said


@pytest.mark.parametrize("words", [[], ["--last"]])
def test_undo_is_repeatable_when_a_turn_continued_after_its_commit(talk, words):
    talk.turn("a wish", ("a", "line 5", "ONE"), "git commit -qam one", ("a", "line 15", "TWO"))

    for _ in range(2):
        said = talk.box.synapse("undo", *words).text
        assert talk.changed() == ["ONE"], said
        talk.press("redo")
        assert talk.changed() == ["ONE", "TWO"]
