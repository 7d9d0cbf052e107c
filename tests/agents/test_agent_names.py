"""How sessions of coding agents get their names, such as claude-1.

A name is short and unique, and does not depend on which process asks for it first.
"""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from synapse_git.agents import agent_names
from synapse_git.agents.actor import OVER, Actor
from synapse_git.agents.known_actors import KnownActors
from synapse_git.base.errors import SynapseError


@pytest.fixture
def env(tmp_path: Path) -> dict[str, str]:
    """An account without any session."""
    return {"XDG_STATE_HOME": str(tmp_path)}


def test_a_session_gets_the_lowest_free_number(env: dict[str, str]) -> None:
    """Each agent program has its own numbers. A session keeps its number, and a freed number is reused."""
    names = [agent_names.name_of("claude", session, env) for session in ("a", "b", "c", "b")]
    assert names == ["claude-1", "claude-2", "claude-3", "claude-2"]
    assert agent_names.name_of("codex", "a", env) == "codex-1"
    agent_names.forget_session("claude-2", env)
    assert agent_names.name_of("claude", "d", env) == "claude-2"


def test_concurrent_processes_agree_on_session_names(env: dict[str, str]) -> None:
    """Each session gets one name, and no two sessions share a name."""
    ask = (
        "import sys; from synapse_git.agents.agent_names import name_of; "
        "print(name_of('claude', sys.argv[1], {'XDG_STATE_HOME': sys.argv[2]}))"
    )

    def name(session: str) -> tuple[str, str]:
        command = [sys.executable, "-c", ask, session, env["XDG_STATE_HOME"]]
        return session, subprocess.check_output(command, text=True).strip()

    with ThreadPoolExecutor(8) as threads:
        found = set(threads.map(name, [str(number % 4) for number in range(16)]))
    assert sorted(called for _, called in found) == [f"claude-{number}" for number in range(1, 5)]


def test_sessions_get_distinct_names_without_a_writable_state_directory(tmp_path: Path) -> None:
    """The fallback names are longer than numbered ones."""
    (tmp_path / "file").touch()
    env = {"XDG_STATE_HOME": str(tmp_path / "file")}
    one, two = (agent_names.of_agent("claude", session, env) for session in ("a", "b"))
    assert one != two and one.startswith("claude-") and agent_names.is_session(one)


def test_a_shells_session_is_found_through_its_ancestor_process(env: dict[str, str]) -> None:
    """If a process has several sessions, the latest wins. A session that ended or whose PID was reused is skipped."""
    process = agent_names.process_of(os.getpid())
    assert process[0] > 0
    for session in ("a", "b"):
        name = agent_names.name_of("cursor", session, env)
        agent_names.keep_session(Actor(name, session, *process), env)
    assert agent_names.session_around(env, os.getpid()) == "cursor-2"
    assert agent_names.who(None, env, pid=os.getpid()) == "cursor-2"
    agent_names.keep_session(Actor("cursor-2", "b", process[0], "another"), env)
    assert agent_names.session_around(env, os.getpid()) == "cursor-1"
    agent_names.keep_session(Actor("cursor-1", "a", OVER), env)
    assert agent_names.session_around(env, os.getpid()) == ""


def test_a_nested_agent_gets_its_own_name(env: dict[str, str]) -> None:
    """The inner agent inherits the session variable of the agent that started it, which must not decide its name."""
    process = agent_names.process_of(os.getpid())
    inherited = {**env, "CLAUDE_CODE_SESSION_ID": "outer"}
    assert agent_names.who(None, inherited, pid=os.getpid()) == "claude-1"
    for harness, variable in (("codex", "CODEX_SESSION_ID"), ("copilot", "")):
        name = agent_names.name_of(harness, "inner", env)
        agent_names.keep_session(Actor(name, "inner", *process), env)
        inner = {**inherited, **({variable: "inner"} if variable else {})}
        assert agent_names.who(None, inner, pid=os.getpid()) == f"{harness}-1"


def test_only_generated_names_are_sessions(env):
    generated = ["claude-1", "codex-12/0a1b2c", "gemini-0a1b2c3d", "cursor-unidentified"]
    chosen = ["claude-backend", "codex-2nd", "mcp-server/x", "claude-", "claude", "ana-1"]
    assert [name for name in generated + chosen if agent_names.is_session(name)] == generated
    assert KnownActors(env).not_ended(generated + chosen) == chosen


def test_an_ide_terminal_is_not_mistaken_for_an_agent(env):
    terminal = {**env, "CLAUDECODE": "1"}
    assert not agent_names.by_agent(terminal)
    assert agent_names.by_agent({**terminal, "CLAUDE_CODE_CHILD_SESSION": "1"})
    assert agent_names.by_agent({**terminal, "CLAUDE_CODE_SESSION_ID": "s1"})


def test_claims_stay_yours_when_the_host_name_changes(box, monkeypatch):
    box.cwd = box.init()
    box.done("synapse-git", "claim", "src/a.py", "-t", "t")
    (before,) = box.synapse("status", "--json").json()["claims"]
    real = os.uname()
    assert before["owner"].endswith(f"@{real.nodename}")
    monkeypatch.setattr(os, "uname", lambda: os.uname_result((real[0], "dhcp-17.hotel.example", *real[2:])))
    box.done("synapse-git", "release", "-t", "t")
    assert box.synapse("status", "--json").json()["claims"] == []


def test_older_session_files_are_read_and_newer_formats_refused(env, tmp_path):
    """Files without a format marker are read, and unknown fields are ignored. A newer format is left unchanged."""
    folder = tmp_path / "synapse-git/sessions"
    folder.mkdir(parents=True)
    (folder / "claude-1").write_text('{"id": "a", "pid": 0, "start": "", "places": ["/r"], "made": [], "mood": 1}')
    assert [agent_names.name_of("claude", session, env) for session in "ab"] == ["claude-1", "claude-2"]
    assert (folder / ".format").read_text() == "1\n"

    (folder / ".format").write_text("2\n")
    before = {path: path.read_bytes() for path in folder.iterdir()}
    for attempt in (
        lambda: agent_names.of_agent("claude", "c", env),
        lambda: agent_names.forget_session("claude-1", env),
    ):
        with pytest.raises(SynapseError, match=r"have format 2.*Install the newer"):
            attempt()
    assert {path: path.read_bytes() for path in folder.iterdir()} == before
