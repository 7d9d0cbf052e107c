"""Tests for what `status` and `check` say about files that an agent has edited but not explicitly claimed."""

from tests.support import shop
from tests.support.reviewing import start_agent


def test_status_lists_edited_files_and_check_mentions_their_other_lines(box):
    """`status` names the first few files. `check` says that other lines may be edited, until the file is claimed."""
    shop.create(box)
    agent = start_agent(box)
    agent.event("UserPromptSubmit", prompt="Write the notes")
    for number in range(5):
        agent.write(f"note{number}.txt")
    box.write("mine.txt")

    (line,) = [line for line in box.synapse("status").out.splitlines() if line.startswith("changed by")]
    assert line == f"changed by {agent.name}: note4.txt, note3.txt, note2.txt and 2 more"

    edited = box.synapse("check", "note0.txt", agent="bob")
    assert edited.code == 1 and "other lines may be edited" in edited.out
    agent.run("synapse-git claim note0.txt")
    reserved = box.synapse("check", "note0.txt", agent="bob")
    assert reserved.code == 1 and "other lines" not in reserved.out
