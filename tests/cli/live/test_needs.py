"""Tests for the live view's "Needs you" list, and for the keys that review, commit and undo turns."""

import json

from tests.support.live_terminal import live_view
from tests.support.waiting import until


def test_unseen_turns_are_shown_until_they_are_marked_as_seen(box, claude):
    """The "Needs you" list is above the worktrees. `v` marks one agent's turns as seen, and `V` marks all."""
    first, second = claude("first"), claude("second")
    for agent, path, prompt in ((first, "old.py", "Begin"), (first, "new.py", "Go on"), (second, "other.py", "Help")):
        agent.event("UserPromptSubmit", prompt=prompt)
        agent.write(path, f"in {path}\n")
        agent.event("Stop", last_assistant_message=f"I wrote {path}")

    def unseen():
        agents = json.loads(box.done("synapse-git", "status", "--json"))["agents"]
        return {agent["name"]: agent["unseen"] for agent in agents}

    with live_view(box, LINES="30") as type_until:
        frame = type_until("", "+in new.py").rpartition("\x1b[H")[2]
        assert frame.index("I wrote new.py") < frame.index("WORKTREE")
        assert "New, 1 unseen turn" in frame and "old.py" not in frame.split("Changes by")[1]
        type_until("", "Turn 2")  # the list of turns loads apart from the diff
        type_until("u", "Undo turn 2?")
        type_until("\n", "Nothing was changed")
        type_until("v", "+in old.py")
        assert unseen() == {first.name: 0, second.name: 1}
        type_until("V", "quit")
        until(lambda: not any(unseen().values()))


def test_the_c_key_commits_only_the_selected_turn(box, claude):
    agent = claude("first")
    for path in ("one.txt", "two.txt"):
        agent.event("UserPromptSubmit", prompt=f"Write {path}")
        agent.write(path, f"in {path}\n")
    with live_view(box, LINES="30") as type_until:
        type_until("", "Turn 1")
        type_until("\tjj", "▶ Turn 1")
        type_until("c", "Commit turn 1?")
        type_until("y\n", "Message")
        type_until("first\n", "Press Enter")
    assert box.done("git", "show", "--format=", "--name-only").split() == ["one.txt"]


def test_undo_asks_about_a_later_turn_that_depends_on_it(box, claude):
    agent = claude("first")
    for path, text in (("tax.py", "def rate():\n    return 1\n"), ("bill.py", "from tax import rate\n")):
        agent.event("UserPromptSubmit", prompt=f"Write {path}")
        agent.write(path, text)
    with live_view(box, LINES="30") as type_until:
        type_until("", "Turn 1")
        type_until("\tjj", "▶ Turn 1")
        shown = type_until("u", "[y/a/N]")
        type_until("\n", "Press Enter")
    assert "bill.py:1 | from tax import rate" in shown and (box.cwd / "tax.py").exists()


def test_an_undo_is_previewed_cancelled_and_done_without_leaving_the_view(box, claude):
    claude("first").write("long.txt", "".join(f"line {number}\n" for number in range(30)))
    with live_view(box, COLUMNS="80", LINES="24") as type_until:
        shown = type_until("", "+line 1")
        shown += type_until("u", "more lines") + type_until("", "[y/N]")
        shown += type_until("\x1b[6~" * 3, "-line 29")
        shown += type_until("y\x1b", "Cancelled")
        assert (box.cwd / "long.txt").exists()
        shown += type_until("u", "[y/N]") + type_until("y\n", "Press Enter")
    assert "synapse-git redo" in shown and "\x1b[?1049l" not in shown
    assert not (box.cwd / "long.txt").exists()
