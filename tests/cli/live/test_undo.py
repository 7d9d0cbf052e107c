"""Undoing one change from the live view's diff."""

from tests.simulated_agent.agent import SimulatedAgent
from tests.support.live_terminal import live_view

PATH = "pages/[id] x.txt"
BASE = "".join(f"line {number}\n" for number in range(1, 13))


def test_undoing_one_change_follows_it_when_its_line_moves(box, repo):
    """If the file is edited after the preview, the undo is refused. The next preview has the new line number."""
    file = box.write(PATH, BASE)
    box.done("sh", "-c", "git add . && git commit -qm page")
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt="two changes")
    agent.edit(PATH, "line 5\n", "unwanted\n")
    agent.edit(PATH, "line 3\n", "good\n")
    agent.event("Stop")
    with live_view(box, COLUMNS="200", LINES="40") as type_until:
        type_until("", "Turn 1")
        type_until("\t", "+unwanted")
        type_until("\t\t", "m comment")
        type_until("jjju", "or all of turn 1 (a)?")
        type_until("c\n", ":5? [y/N]")
        file.write_text("mine\nmine too\n" + file.read_text())
        type_until("y\n", "edited meanwhile")
        type_until("u", "(a)?")
        type_until("a\n", "Undo turn 1? [y/N]")
        type_until("\nu", "(a)?")
        type_until("c\n", ":7? [y/N]")
        type_until("y\n", "Press Enter")
    assert file.read_text() == "mine\nmine too\n" + BASE.replace("line 3", "good")
    assert "(partly undone)" in box.done("synapse-git", "turns")


def test_the_z_keys_undo_and_redo_turns(box, repo, claude):
    """For a committed turn, the view asks whether to undo it as an uncommitted change."""
    agent = claude("first")
    for line in ("one", "two"):
        agent.event("UserPromptSubmit", prompt=line)
        agent.append("src/a.py", line)
        if line == "one":
            agent.run("git commit -qam one")
        agent.event("Stop")
    with live_view(box, COLUMNS="200", LINES="40") as type_until:
        type_until("", "Turn 2")
        type_until("z", "Undo turn 2? [y/N]")
        type_until("y\n", "Press Enter")
        type_until("\nz", "as an uncommitted change? [y/N]")
        type_until("y\n", "Press Enter")
        assert (repo / "src/a.py").read_text() == "a = 1\n"
        type_until("\n", "q quit")
        type_until("Z", "Redid turn 1")
    assert (repo / "src/a.py").read_text() == "a = 1\none\n"
