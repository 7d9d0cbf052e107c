"""A commit reports other writers' lines that it leaves out from the middle of an agent's own lines."""

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

NOTES = "first by ana\n\nsecond by ana\n"


@pytest.fixture
def shared(box):
    made = Recorded(box, {"my notes": numbered()})
    made.edit("ana", "my notes", "line 2\n", f"line 2\n{NOTES}")
    return made


def test_enclosed_line_is_quoted_with_a_command_that_adds_it(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    first, second = (SimulatedAgent.started(box, route=OwnProcess) for _ in range(2))
    first.write("my notes", NOTES)
    with second.calling("Bash", command="./generate"):
        box.write("my notes", NOTES.replace("\n", "\nin the middle\n", 1))
    for agent in (first, second):
        agent.event("Stop")

    told = box.synapse("commit", "-qm", "notes", "--of", first.name)
    assert told.code == 0 and "my notes:2: in the middle" in told.err, told.text
    assert box.done("git", "show", "HEAD:my notes") == NOTES

    box.done("sh", "-c", told.err[told.err.index("synapse-git adopt") :].splitlines()[0])
    assert "in the middle" in box.done("git", "show", "HEAD:my notes")
    assert box.done("git", "log", "--format=%s").count("notes") == 1


def test_json_lists_the_enclosed_line(box, shared):
    shared.edit("ben", "my notes", "first by ana\n", "first by ana\nin the middle\n")
    answer = box.synapse("commit", "-m", "notes", "--of", "ana", "--json").json()
    assert answer["enclosed"] == [{"path": "my notes", "line": 4, "writers": ["ben"]}]


def test_lines_with_a_known_writer_get_one_message_for_all_files(box, shared):
    shared.run("ana", "cp 'my notes' other")
    for path in ("my notes", "other"):
        shared.edit("ben", path, "first by ana\n", "first by ana\nin the middle\n")
    told = box.synapse("commit", "-qm", "notes", "--of", "ana").text
    about_ben = [line for line in told.splitlines() if "ben" in line]
    assert about_ben == ["my notes, other were partly committed: the changes by ben stay uncommitted."]


def test_a_line_at_the_edge_of_the_agents_block_is_not_named(box, shared):
    shared.edit("ben", "my notes", "second by ana\n", "second by ana\nbelow\n")
    told = box.synapse("commit", "-qm", "notes", "--of", "ana", "--json")
    assert told.code == 0 and "enclosed" not in told.json()
