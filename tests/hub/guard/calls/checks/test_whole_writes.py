"""A tool that writes or deletes a whole file gets the same verdict as ``>`` or ``rm``."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

PAGE = ".card {\n  color: black;\n  border-radius: 4px;\n}\n"
DARK = ".dark {\n  color: white;\n}\n"


@pytest.fixture
def agent(box, repo):
    agent = SimulatedAgent.started(box)
    agent.write("page.css", PAGE)
    return agent


@pytest.mark.parametrize(
    "by_hand", [PAGE.replace("4px", "12px"), PAGE + "/* keep me */\n", PAGE.replace("black", "navy")]
)
def test_a_whole_file_write_asks_before_dropping_the_users_change(box, repo, agent, by_hand):
    box.write("page.css", by_hand)
    asked = agent.write("page.css", PAGE + DARK, check=False)
    assert (asked.decision, "overwrite the user's uncommitted edits in page.css" in asked.refusal) == (
        "ask",
        True,
    )
    assert (repo / "page.css").read_text() == by_hand
    agent.write("page.css", DARK + by_hand.replace("\n", "\r\n").replace("  ", "\t").rstrip())


def test_a_write_asks_before_restoring_lines_the_user_removed(box, repo):
    agent = SimulatedAgent.started(box)
    committed = (repo / "src/a.py").read_text()
    box.write("src/a.py", "")
    assert agent.write("src/a.py", committed + "more = 1\n", check=False).decision == "ask"


@pytest.mark.parametrize("content", ["TOKEN=secret\n", "TOKEN=\0binary"])
def test_overwriting_the_users_ignored_or_binary_file_asks(box, repo, agent, content):
    box.write(".git/info/exclude", ".env\n")
    box.write(".env", content)
    assert agent.write(".env", "PORT=1\n", check=False).decision == "ask"
    agent.write(".env", "PORT=1\n", yes=True)
    box.done("synapse-git", "recover", ".env", "--force")
    assert (repo / ".env").read_text() == content


@pytest.mark.parametrize("section", ["Delete File: notes.txt", "Update File: src/a.py\n*** Move to: notes.txt"])
def test_a_patch_that_deletes_the_users_file_needs_approval(box, repo, section):
    codex = SimulatedAgent.started(box, program="codex")
    box.write("notes.txt", "call the bank\n")
    patch = f"*** Begin Patch\n*** {section}\n*** End Patch\n"
    assert "synapse-git allow" in codex.begin("apply_patch", {"command": patch}).refusal


def test_an_edit_quoting_the_users_line_is_allowed_and_recoverable(box, repo, agent):
    box.write("page.css", PAGE + "/* keep me */\n")
    assert "took away" not in agent.edit("page.css", "/* keep me */\n", "").text
    box.done("synapse-git", "recover", "page.css")
    assert "keep me" in (repo / "page.css").read_text()
