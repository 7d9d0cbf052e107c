"""Into which file hooks go, and whether the agent runs them there."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from tests.hooks.agents.codex_trust import TRUSTED
from tests.support.box import Box


@pytest.mark.parametrize("name", ["claude", "codex", "copilot"])
def test_hooks_are_for_their_user_alone_unless_asked_otherwise(box: Box, repo: Path, name: str) -> None:
    """Git passes over the file, and knows nothing of it once they are out again."""
    excluded = (repo / ".git/info/exclude").read_text()
    for _ in range(2):
        box.done("synapse-git", "agents", "install", name)
        assert box.done("git", "status", "--porcelain") == ""
    box.done("synapse-git", "agents", "uninstall", name)
    assert (repo / ".git/info/exclude").read_text() == excluded
    box.done("synapse-git", "agents", "install", name, "--project")
    assert box.done("git", "status", "--porcelain") != ""
    box.done("synapse-git", "agents", "install", name)  # what everybody has is enough
    assert (repo / ".git/info/exclude").read_text() == excluded


def test_hooks_for_claude_count_in_all_worktrees(box: Box, repo: Path) -> None:
    """It reads the file of the main checkout there. Taken out anywhere, they are out, and Git is told nothing more."""
    excluded = (repo / ".git/info/exclude").read_text()
    box.done("git", "worktree", "add", "-q", "../side")
    box.done("synapse-git", "agents", "install", "claude")
    side = repo.parent / "side"
    assert "installed  " in box.done("synapse-git", "agents", "status", "claude", cwd=side)
    assert "is unchanged" in box.done("synapse-git", "agents", "install", "claude", cwd=side)
    box.done("synapse-git", "agents", "uninstall", "claude", cwd=side)
    assert (repo / ".git/info/exclude").read_text() == excluded and not (repo / ".claude").exists()


def test_codex_is_seen_to_skip_what_nobody_has_trusted(box: Box, repo: Path) -> None:
    """The definition that its users have trusted stays as it is: else all of them would have to trust it again."""
    assert "type /hooks and trust them" in box.done("synapse-git", "agents", "install", "codex")

    def state() -> str:
        (found,) = box.synapse("agents", "status", "codex", "--project", "--json").json()["agents"]
        return str(found["state"])

    assert state() == "off"
    states = [
        f'[hooks.state."{repo}/.codex/hooks.json:{entry}:0"]\ntrusted_hash = "sha256:{known}"\n'
        for entry, known in TRUSTED.items()
    ]
    trust = box.write(".codex/config.toml", "\n".join(states), cwd=box.home)
    assert state() == "installed"
    trust.write_text("\n".join(states[:-1]))  # as after an upgrade that has added the last one
    assert state() == "installed"
    trust.write_text("\n".join(states[1:]))
    assert state() == "off"


def test_an_entry_that_a_release_adds_moves_none_that_codex_trusts(box: Box, repo: Path) -> None:
    """Trust goes by position, also for the user's own entry behind ours."""
    box.done("synapse-git", "agents", "install", "codex")
    file = repo / ".codex/hooks.json"
    settings = json.loads(file.read_text())
    added = settings["hooks"].pop("UserPromptSubmit")
    settings["hooks"]["Stop"].append({"hooks": [{"type": "command", "command": "say done"}]})
    file.write_text(json.dumps(settings))
    box.done("synapse-git", "agents", "install", "codex")
    assert json.loads(file.read_text())["hooks"] == settings["hooks"] | {"UserPromptSubmit": added}
    box.done("synapse-git", "agents", "uninstall", "codex")
    assert json.loads(file.read_text())["hooks"] == {"Stop": settings["hooks"]["Stop"][1:]}


def test_a_command_is_one_for_every_shell(box: Box, repo: Path) -> None:
    """Codex and Cursor take the user's shell, whose language may be another."""
    for name in ("codex", "cursor"):
        said = json.loads(box.done("synapse-git", "agents", "print", name))["hooks"]
        lines = re.findall('"command": "([^\\n]*)",?', json.dumps(said))
        assert all(line.startswith("sh -c '") for line in lines)


def test_a_plugin_for_claude_code_has_the_same_hooks(box: Box, repo: Path) -> None:
    """And a skill. It keeps working when hooks elsewhere are taken out."""
    top = Path(box.done("synapse-git", "agents", "plugin-path").strip())
    assert json.loads((top / ".claude-plugin/plugin.json").read_text())["name"] == "synapse-git"
    printed = json.loads(box.done("synapse-git", "agents", "print", "claude"))
    assert json.loads((top / "hooks/hooks.json").read_text()) == printed
    skill = (top / "skills/working-beside-others/SKILL.md").read_text()
    assert skill.startswith("---\nname: working-beside-others\n") and "synapse-git claim PATH" in skill
    box.done("synapse-git", "agents", "install", "claude")
    box.done("synapse-git", "agents", "uninstall", "claude")
    assert (box.home / ".local/share/synapse-git/agent-hook").exists()


def test_hooks_for_all_projects_are_not_missing_in_one(box: Box, repo: Path) -> None:
    """`agents status` names the place where they are."""
    assert "missing" in box.done("synapse-git", "agents", "status", "claude").split()
    box.done("synapse-git", "agents", "install", "claude", "--user")
    said = box.done("synapse-git", "agents", "status", "claude").split()
    assert "installed" in said and "missing" not in said


def test_the_version_that_qwen_code_adds_does_not_keep_our_file(box):
    box.done("synapse-git", "agents", "install", "qwen", "--user")
    settings = box.home / ".qwen/settings.json"
    settings.write_text(json.dumps(json.loads(settings.read_text()) | {"$version": 4}))
    box.done("synapse-git", "agents", "uninstall", "qwen", "--user")
    assert not settings.exists()
