"""An edit history that an earlier release wrote keeps its line owners, turns and saved copies after an upgrade."""

import pytest

from tests.faults.scale import variants
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.releases import RELEASES, Installation

WITH_A_HISTORY = RELEASES[RELEASES.index("5cc1299") :]


@pytest.mark.parametrize("release", variants(WITH_A_HISTORY, short=["5cc1299", RELEASES[-1]]))
def test_line_owners_turns_and_copies_survive_the_upgrade(box, tmp_path, release):
    program = Installation(tmp_path / "program", release)
    program.activate(box)
    box.cwd = box.init()
    box.done("sh", "-c", "synapse-git install && synapse-git agents install claude --user")
    notes = box.write("notes.txt", "by the person\n")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    for number in ("first", "second"):
        agent.event("UserPromptSubmit", prompt=f"write the {number} line")
        agent.append("src/new.py", f"{number} line")
        agent.event("Stop")
    agent.run_script("rm notes.txt")
    before = box.synapse("diff", "--json").json()["writers"]
    box.stop_hub()
    program.upgrade()

    assert [writer["writer"] for writer in before] == ["claude-1"]
    assert box.synapse("diff", "--json").json()["writers"] == before
    first_turn = box.done("synapse-git", "diff", "claude-1", "--turn", "1")
    assert "+first line" in first_turn and "second line" not in first_turn
    box.done("synapse-git", "recover", "notes.txt")
    assert notes.read_text() == "by the person\n"
    box.done("synapse-git", "undo", "claude-1", "--turn", "2", "--", "src")
    assert (box.cwd / "src/new.py").read_text() == "first line\n"


def test_an_undo_by_a_release_without_redo_can_be_redone(box, tmp_path):
    program = Installation(tmp_path / "program", "65604d2")
    program.activate(box)
    box.cwd = box.init()
    box.done("sh", "-c", "synapse-git install && synapse-git agents install claude --user")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    agent.event("UserPromptSubmit", prompt="write a line")
    agent.append("src/new.py", "a line")
    agent.event("Stop")
    box.done("synapse-git", "undo", "--last")
    box.stop_hub()
    program.upgrade()

    assert "write a line" in box.done("synapse-git", "redo")
    assert "+a line" in box.done("synapse-git", "diff", "claude-1")
