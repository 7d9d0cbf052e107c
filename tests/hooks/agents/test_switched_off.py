"""`agents status` and `doctor` report whether the agent really runs the hooks, not only that they exist."""

import json
import os

import pytest

from synapse_git.agents.programs import claude, qwen
from synapse_hooks.agents import agent_settings

PLUGIN = {"enabledPlugins": {"synapse-git@synapse-git": True}}


def standing(box, name):
    (found,) = box.synapse("agents", "status", name, "--user", "--json").json()["agents"]
    return found["state"], found["detail"]


@pytest.fixture
def project(box):
    box.cwd = box.init()
    return box.cwd


@pytest.mark.parametrize(
    ("name", "file", "text", "named"),
    [
        ("claude", ".claude/settings.json", '\ufeff{"disableAllHooks": true}', "disableAllHooks is true"),
        ("copilot", ".github/copilot/settings.json", '{"disableAllHooks": true}', "disableAllHooks is true"),
        ("gemini", ".gemini/settings.json", '{"hooksConfig": {"enabled": false}} // quiet', "hooksConfig.enabled"),
        ("gemini", ".gemini/settings.json", '{"hooksConfig": {"disabled": ["synapse-git BeforeTool"]}}', "disabled"),
        ("codex", ".codex/config.toml", "[features]\nhooks = false\n", "features.hooks is false"),
    ],
)
def test_a_setting_that_switches_hooks_off_is_named(box, project, name, file, text, named):
    box.done("synapse-git", "agents", "install", name, "--user")
    path = box.write(file, text)
    state, detail = standing(box, name)
    assert state == "off"
    assert named in detail and str(path) in detail


def standing_in_checkout(box, name):
    rows = box.synapse("agents", "status", name, "--json").json()["agents"]
    (found,) = [row for row in rows if row["scope"] == "checkout"]
    return found["state"], found["detail"]


def test_qwen_codes_project_hooks_are_off_until_they_are_approved(box, project):
    assert "they do not run yet" in box.done("synapse-git", "agents", "install", "qwen")
    assert "until you approve them" in standing_in_checkout(box, "qwen")[1]
    for root, status, state in [
        (project.parent, "approved", "off"),
        (project, "rejected", "off"),
        (project, "approved", "installed"),
    ]:
        box.write(".qwen/hookApprovals.json", json.dumps({str(root): {"hash": "1", "status": status}}), cwd=box.home)
        assert standing_in_checkout(box, "qwen")[0] == state


def test_qwen_code_needs_no_approval_once_the_user_has_the_hooks(box, project):
    box.done("synapse-git", "agents", "install", "qwen")
    advice = standing_in_checkout(box, "qwen")[1].rpartition(": ")[2]
    box.done(*advice.split())
    assert standing(box, "qwen") == standing_in_checkout(box, "qwen") == ("installed", "")


def test_qwen_code_needs_no_approval_if_it_asks_about_folders(box, project):
    box.write(".qwen/settings.json", '{"security": {"folderTrust": {"enabled": true}}}', cwd=box.home)
    box.done("synapse-git", "agents", "install", "qwen")
    assert standing_in_checkout(box, "qwen") == ("installed", "")


def test_an_approval_in_qwen_code_does_not_hold_back_updates_of_the_users_hooks(box, project):
    box.write(".qwen/hookApprovals.json", json.dumps({str(project): {"status": "approved"}}), cwd=box.home)
    users_file = os.path.realpath(qwen.PROGRAM.users(box.env))
    assert not agent_settings.may_be_trusted(qwen.PROGRAM, users_file, box.env)
    assert agent_settings.may_be_trusted(qwen.PROGRAM, f"{project}/.qwen/settings.json", box.env)


def test_the_claude_setting_with_the_highest_precedence_counts(box, project, monkeypatch, tmp_path):
    managed = (f"{tmp_path}/managed-settings.json",)
    monkeypatch.setattr(claude, "PROGRAM", claude.PROGRAM._replace(managed_settings=managed))
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.write(".claude/settings.json", '{"disableAllHooks": true}')
    box.write(".claude/settings.local.json", '{"disableAllHooks": false}')
    assert standing(box, "claude") == ("installed", "")
    (tmp_path / "managed-settings.json").write_text('{"allowManagedHooksOnly": true}')
    assert "allowManagedHooksOnly" in standing(box, "claude")[1]


@pytest.mark.parametrize(
    ("name", "text", "named"),
    [
        ("claude", "// mine\n", "comments"),
        ("claude", '\ufeff{"url": "http://x/,}"}', ""),
        ("gemini", "// mine\n", ""),
        ("gemini", '\ufeff{"a": 1,}', "the byte order mark, trailing commas"),
    ],
)
def test_a_file_that_the_agent_cannot_parse_is_named(box, project, name, text, named):
    box.write(f".{name}/settings.json", text, cwd=box.home)
    said = box.done("synapse-git", "agents", "install", name, "--user")
    assert ("ignores the whole file" in said) == bool(named)
    state, detail = standing(box, name)
    assert (state, detail.rpartition(": ")[2]) == ("off" if named else "installed", named)


def test_doctor_recognizes_and_repairs_the_claude_plugin(box, repo):
    box.done("synapse-git", "agents", "plugin-path")
    settings = box.write(".claude/settings.json", json.dumps(PLUGIN), cwd=box.home)
    assert standing(box, "claude") == ("installed", "as a plugin")

    (box.home / ".local/share/synapse-git/agent-hook").unlink()
    said = box.done("synapse-git", "doctor", "--fix")
    assert "fixed: the hooks of claude" in said and "ok    Claude Code: hooks installed" in said
    assert json.loads(settings.read_text()) == PLUGIN

    settings.write_text(json.dumps(PLUGIN | {"disableAllHooks": True}))
    looked = box.synapse("doctor")
    assert looked.code == 1 and "disableAllHooks is true" in looked.out
