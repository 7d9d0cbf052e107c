"""An agent's `undo --force` needs the user's approval to remove the user's lines."""

from tests.changes.turns.clone import Clone, put


def test_a_forced_undo_asks_only_if_it_removes_the_users_lines(box, repo):
    clone = Clone(box)
    clone.turn(put(50, "AGENT"), "mv notes ideas")
    clone.turn("synapse-git undo --turn 1 --force -- long")
    assert clone.shown("--", "long") == ["+MINE"]

    clone.sh("printf 'first thought\\nsecond thought\\nthird thought\\n' >>ideas; synapse-git diff")
    clone.turn("cat ideas >>long && rm ideas")
    forced = "synapse-git undo --turn 3 --force -- long"
    clone.agent.event("UserPromptSubmit", prompt="take that back")
    refused = clone.agent.run(forced, check=False)
    assert "would discard the user's uncommitted edits in long" in str(refused.result).replace("\\'", "'")
    assert clone.agent.run(forced, check=False).result is None  # the user is asked, and declines
    assert "second thought" in clone.sh("cat long")

    clone.turn(forced, forced)  # the first attempt finds the lines, and the second one asks
    assert "second thought" not in clone.sh("cat long")
