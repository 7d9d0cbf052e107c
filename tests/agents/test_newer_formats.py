"""State files about agents that a newer release wrote are left unchanged, and the error names the file."""

import json
import os
from pathlib import Path

import pytest

from synapse_git.agents import agent_tasks, pending_calls, running_calls, unchecked_calls
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.agents.pending_calls import PendingCall
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import hub_process
from synapse_git.base.versioned_files import NewerFile
from synapse_hooks import refresh
from synapse_hooks.agents.configuration import Configuration

NEWER = '{"format": 2, "shape": "unknown"}'


def from_a_newer_release(folder, pattern="*"):
    """Overwrite the only matching file with a newer format, make it old enough to expire, and return its path."""
    (path,) = Path(folder).glob(pattern)
    path.write_text(NEWER)
    os.utime(path, (1, 1))
    return path


def test_a_newer_task_is_neither_replaced_nor_deleted(box):
    agent_tasks.put(box.env, "claude-1", AgentTask("old"))
    path = from_a_newer_release(f"{hub_process.state_dir(box.env)}/tasks")
    agent_tasks.put(box.env, "claude-1", AgentTask("new"))
    agent_tasks.put(box.env, "claude-2", AgentTask("other"))
    agent_tasks.forget(box.env, "claude-1")
    agent_tasks.expire(box.env, [])
    assert path.read_text() == NEWER
    assert agent_tasks.of(box.env, "claude-1") is None
    assert agent_tasks.of(box.env, "claude-2").task == "other"
    assert f"{path} has format 2" in agent_tasks.refusals(box.env)[0]


def test_a_newer_pending_call_cannot_be_approved_but_others_can(box):
    call, other = (PendingCall("claude-1", "one", "/", command) for command in ("rm a", "rm b"))
    pending_calls.put(box.env, call)
    path = from_a_newer_release(f"{hub_process.state_dir(box.env)}/pending-calls")
    with pytest.raises(NewerFile):
        pending_calls.put(box.env, call)
    assert not pending_calls.remove(box.env, call)
    refused = box.synapse("allow")
    assert refused.code == 4
    assert f"{path} has format 2" in refused.err
    pending_calls.put(box.env, other)
    assert "$ rm b" in box.done("synapse-git", "allow")
    assert path.read_text() == NEWER


def test_newer_running_calls_block_reset_and_commit_and_status_warns(box, repo, claude):
    session, state = claude("one"), hub_process.state_dir(box.env)
    running_calls.put(box.env, "claude-1", [RunningCall("claude-1", "", "", "", "true", 0.0)])
    unchecked_calls.record(box.env, str(repo), "a reason")
    paths = [from_a_newer_release(f"{state}/running-calls"), from_a_newer_release(state, "unchecked-calls.json")]
    box.write("src/a.py", "by hand\n")
    assert f"{paths[0]} has format 2" in session.run("git reset --hard", check=False).refusal
    assert session.run("git commit -qam all", check=False).status
    session.exit()
    warnings = "\n".join(box.synapse("status", "--json").json()["warnings"])
    for path in paths:
        assert f"{path} has format 2" in warnings
        assert path.read_text() == NEWER


def test_settings_record_is_refused_only_if_its_format_is_newer(box, capfd):
    """A record without a format marker is still read."""
    settings = box.write(".claude/settings.json", "{ }", cwd=box.home)
    configuration = Configuration("claude", str(settings), box.env)
    configuration.install()
    (record,) = box.home.glob(".local/share/synapse-git/agents/*.record")
    installed, fields = settings.read_text(), json.loads(record.read_text())
    assert fields.pop("format") == 1

    record.write_text(NEWER)
    for change in (configuration.install, configuration.uninstall):
        with pytest.raises(NewerFile):
            change()
    refresh.refresh([], box.env)
    assert f"{record} has format 2" in capfd.readouterr().out
    assert (record.read_text(), settings.read_text()) == (NEWER, installed)

    record.write_text(json.dumps(fields))
    configuration.uninstall()
    assert settings.read_text() == "{ }"
