"""Tests that undo keeps the user's edit of a file that the agent copied earlier in a still running call."""

import pytest

from tests.hub.watch.watching import owners
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until_files_are_newer


@pytest.mark.parametrize(
    "command",
    [
        "cp old/rows.txt new/rows.txt",
        "cp -R old/. new",
        "install -m 644 old/rows.txt new",
        "cat old/rows.txt >new/rows.txt",
        "git show HEAD:old/rows.txt >new/rows.txt",
    ],
)
def test_undo_keeps_a_save_into_the_copy(box, repo, command):
    rows = "".join(f"row {number}\n" for number in range(9))
    box.write("old/rows.txt", rows)
    box.done("sh", "-c", "git add . && git commit -qm rows && mkdir new")
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt="start from that file")
    with agent.calling("Bash", command=f"{command} && pytest -q"):
        box.done("sh", "-c", command)
        assert owners(box) == {"new/rows.txt": [agent.name]}
        until_files_are_newer(box)
        copy = box.write("new/rows.txt", f"{rows}typed by hand\n")
    agent.event("Stop")
    assert "may be your edit" in box.synapse("undo", "--last").text
    assert "typed by hand" in copy.read_text()
