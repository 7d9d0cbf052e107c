"""Tests that both agents are notified when one rewrites the other's uncommitted lines.

The notice is repeated if the rewrite is undone and then made again.
"""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

FILE = "src/long.py"
REWROTE = f"rewrote uncommitted lines of claude-1 in {FILE}"
WAS_REWRITTEN = f"claude-2 has rewritten uncommitted lines of yours in {FILE}"


@pytest.fixture
def pair(box, repo):
    """Two agents. The second has rewritten one of the idle first agent's two lines, and both were notified."""
    box.write(FILE, "".join(f"line({number})\n" for number in range(1, 13)))
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "agents", "install", "claude")
    owner, other = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    owner.edit(FILE, "line(2)\n", "line(2)\nsend(body)\n")
    owner.edit(FILE, "line(6)\n", "line(6)\nclose(socket)\n")
    owner.event("Stop")
    other.event("UserPromptSubmit", prompt="Use the queue")
    assert REWROTE in other.edit(FILE, "send(body)", "queue.put(message)").told
    assert WAS_REWRITTEN in owner.heard_by_next_call()
    owner.event("Stop")
    return owner, other


@pytest.mark.parametrize("new_text", ["queue.put(message)", "post(letter)"])
def test_a_line_that_is_rewritten_again_after_an_undo_is_reported_again(box, pair, new_text):
    owner, other = pair
    other.event("Stop")
    box.done("synapse-git", "undo", "claude-2", "--last")
    other.event("UserPromptSubmit", prompt="Try again")

    assert REWROTE in other.edit(FILE, "send(body)", new_text).told
    assert WAS_REWRITTEN in owner.heard_by_next_call()
    assert "rewrote" not in other.edit(FILE, "line(10)", "log(done)").told


def test_further_edits_are_not_reported_while_the_first_rewrite_stands(pair):
    owner, other = pair
    for old, new in (("queue.put(message)", "post(letter)"), ("line(10)", "log(done)"), ("close(socket)", "stop = 1")):
        assert "rewrote" not in other.edit(FILE, old, new).told
    assert "has rewritten" not in owner.heard_by_next_call()


def test_an_undo_of_another_change_does_not_repeat_the_report(box, pair):
    _, other = pair
    other.event("Stop")
    other.play_turn("Log it", [f"echo 'log(done)' >> {FILE}"])
    box.done("synapse-git", "undo", "claude-2", "--last")
    other.event("UserPromptSubmit", prompt="Go on")

    assert "rewrote" not in other.edit(FILE, "line(10)", "log(done)").told


def test_an_equal_line_elsewhere_does_not_repeat_the_report(pair):
    owner, other = pair
    owner.play_turn("Send again", [f"echo 'send(body)' >> {FILE}"])
    other.edit(FILE, "line(4)", "log(start)")

    assert "rewrote" not in other.edit(FILE, "line(9)", "log(done)").told
