"""Tests that prompts, messages and secrets do not reach agents and projects that they were not meant for."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

KEY = "shopkey_" + "4fQ7zL2mX9cV5bN8rT1yW6dK3"


@pytest.fixture
def elsewhere(box, repo):
    """The checkout of an unrelated project on the same machine."""
    root = box.cwd.parent / "elsewhere"
    box.done("git", "init", "-q", str(root))
    box.done("synapse-git", "-C", str(root), "install")
    return root


def at_work(box, prompt, cwd=None):
    agent = SimulatedAgent.started(box, cwd)
    agent.event("UserPromptSubmit", prompt=prompt)
    agent.write(f"{agent.name}.py")
    return agent


def test_a_token_in_a_prompt_or_an_answer_is_not_stored(box, repo):
    ana = at_work(box, f"Use {KEY} to fix the upload. {'More words. ' * 300} The password is hunter22. Do not push")
    ana.event("Stop", last_assistant_message=f"It works with {KEY}")
    assert "Use *** to fix the upload" in box.synapse("turns").out
    assert "It works with ***" in box.synapse("diff", "--new").out
    stored = b"".join(path.read_bytes() for path in box.home.rglob("*") if path.is_file())
    assert b"Do not push" in stored and KEY[:20].encode() not in stored and b"hunter22" not in stored


def test_a_broadcast_reaches_only_its_project(box, elsewhere):
    near, far = at_work(box, "work"), at_work(box, "work", elsewhere)
    box.synapse("send", "Acme has cancelled")
    assert "Acme" in near.heard_by_next_call() and "Acme" in box.synapse("inbox", "--agent", "ben").out
    for command in ("inbox", "log", "log --all", "status", "ack"):
        text = far.run(f"synapse-git {command}").text
        assert "Acme" not in text and "unread" not in text


def test_a_broadcast_from_outside_a_checkout_reaches_the_whole_machine(box, elsewhere):
    agents = at_work(box, "work"), at_work(box, "work", elsewhere)
    box.synapse("-C", str(box.home), "send", "Reboot at noon")
    assert all("Reboot at noon" in agent.heard_by_next_call() for agent in agents)


def test_the_user_reads_the_broadcasts_of_all_projects(box, elsewhere):
    box.synapse("send", "--agent", "ana", "Schema changed")
    assert "Schema changed" in box.synapse("-C", str(elsewhere), "inbox").out


def test_a_direct_message_crosses_projects_but_stays_out_of_their_logs(box, elsewhere):
    far = at_work(box, "work", elsewhere)
    box.synapse("send", "--to", "ben", "Acme has cancelled")
    box.synapse("send", "--to", far.name, "The library is released")
    assert "library is released" in far.heard_by_next_call()
    for options in ("", "--all", "--json", "--json --limit 50"):
        assert "Acme" not in far.run(f"synapse-git log {options}").text
        assert "Acme" in box.synapse("log", *options.split()).out


@pytest.mark.parametrize("options", ["--all", "--all --json", "--all -v", "-C /"])
def test_an_agents_status_has_no_prompts_of_other_projects(box, elsewhere, options):
    at_work(box, "Cancel Acme", elsewhere).event("Stop", last_assistant_message="Acme is cancelled")
    asker = at_work(box, "Fix footer")
    text = asker.run(f"synapse-git status {options}").text
    assert "elsewhere" in text and "Acme" not in text
    assert "Fix footer" in text or options == "-C /"
    assert "Acme" in box.synapse("status", *options.split()).out


@pytest.mark.parametrize("options", ["", "--json", "-- .", "-- ':!other.py'", "--branch", "--last"])
def test_diff_shows_an_agent_no_untracked_secret(box, repo, options):
    agent = at_work(box, "work")
    agent.write("api/.env", "PASSWORD=glacier\n")
    agent.write(".env.example", "PASSWORD=sample\n")
    text = agent.run(f"synapse-git diff {options}").text
    assert "glacier" not in text and "api/.env" in text and "PASSWORD=sample" in text
    assert "glacier" in box.synapse("diff").out


def test_diff_shows_an_agent_a_secret_that_it_names_or_that_git_tracks(box, repo):
    agent = at_work(box, "work")
    box.write(".env", "PASSWORD=glacier\n")
    assert "glacier" in agent.run("synapse-git diff -- .env").text
    assert ".env" in agent.run("synapse-git diff --stat").result.out
    box.done("git", "add", ".env")
    assert "glacier" in agent.run("synapse-git diff").text


def test_an_undos_preview_shows_no_untracked_secret(box, repo):
    agent = at_work(box, "work")
    box.write(".env", "PASSWORD=glacier\n")
    box.write("notes.txt", "ask the bank\n")
    text = agent.run("synapse-git undo --dry-run you").text
    assert "ask the bank" in text and ".env" in text and "glacier" not in text


def test_a_lock_names_only_its_program(box, repo):
    shown = box.synapse("with", "db", "--", "sh", "-c", "synapse-git status --json # glacier").json()
    assert [claim["note"] for claim in shown["claims"]] == ["sh"]


def test_a_claims_note_is_masked(box, repo):
    box.done("synapse-git", "claim", "src", "--note", f"try {KEY} with PASSWORD=sunshine")
    assert "try *** with PASSWORD=***" in box.done("synapse-git", "status", "--json")
