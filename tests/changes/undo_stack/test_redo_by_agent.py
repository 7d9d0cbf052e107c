"""An agent's `redo` needs approval to remove lines that the user's `undo` gave back to the user."""


def test_an_agents_redo_asks_only_if_it_removes_the_users_lines(talk):
    talk.save("a", "line 10", "my own line")
    talk.turn("beside it", ("a", "line 20", "NEW"))
    talk.press("undo")
    assert talk.turn("bring it back", "synapse-git redo 1").code == 0

    talk.turn("over it", ("a", "my own line", "something else entirely"))
    talk.press("undo")
    redo = "synapse-git redo 3"
    refused = talk.turn("go on", redo, ends=False)
    assert talk.changed() == ["my own line", "NEW"]
    assert "redo would discard the user's uncommitted edits in a" in refused.text
    talk.agent.run(redo, yes=True)
    assert talk.changed() == ["something else entirely", "NEW"]
