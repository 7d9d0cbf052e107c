"""An agent's `redo` does not take away what the person's `undo` gave back to them, unless they say yes."""


def test_it_asks_only_where_it_removes_your_lines(talk):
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
