"""Which file `agents install` writes the hooks to, and whether the agent runs them from there."""

import json
import re
from pathlib import Path

import pytest

from tests.hooks.agents.codex_trust import TRUSTED
from tests.support.box import Box


@pytest.mark.parametrize("name", ["claude", "codex", "copilot"])
def test_installed_hooks_are_hidden_from_git_unless_shared_with_the_project(box: Box, repo: Path, name: str) -> None:
    """The file is listed in `info/exclude`, and uninstalling removes that entry again."""
    excluded = (repo / ".git/info/exclude").read_text()
    for _ in range(2):
        box.done("synapse-git", "agents", "install", name)
        assert box.done("git", "status", "--porcelain") == ""
    box.done("synapse-git", "agents", "uninstall", name)
    assert (repo / ".git/info/exclude").read_text() == excluded
    box.done("synapse-git", "agents", "install", name, "--project")
    assert box.done("git", "status", "--porcelain") != ""
    # The project's shared hooks are enough, so no private file is added.
    box.done("synapse-git", "agents", "install", name)
    assert (repo / ".git/info/exclude").read_text() == excluded


def test_hooks_for_claude_apply_to_all_worktrees(box: Box, repo: Path) -> None:
    """Claude Code reads the main checkout's file. Uninstalling in any worktree removes it and its exclude entry."""
    excluded = (repo / ".git/info/exclude").read_text()
    box.done("git", "worktree", "add", "-q", "../side")
    box.done("synapse-git", "agents", "install", "claude")
    side = repo.parent / "side"
    assert "installed  " in box.done("synapse-git", "agents", "status", "claude", cwd=side)
    assert "is unchanged" in box.done("synapse-git", "agents", "install", "claude", cwd=side)
    box.done("synapse-git", "agents", "uninstall", "claude", cwd=side)
    assert (repo / ".git/info/exclude").read_text() == excluded and not (repo / ".claude").exists()


def test_codex_hooks_are_reported_as_off_until_they_are_trusted(box: Box, repo: Path) -> None:
    """The trusted hashes must not change, or every user would have to trust the hooks again."""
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


def test_a_new_hook_entry_does_not_move_those_that_codex_trusts(box: Box, repo: Path) -> None:
    """Codex trusts entries by position. That includes the user's own entry after ours."""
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


def test_hook_commands_are_wrapped_in_sh_c(box: Box, repo: Path) -> None:
    """Codex and Cursor run hooks in the user's shell, whose syntax may differ from that of `sh`."""
    for name in ("codex", "cursor"):
        said = json.loads(box.done("synapse-git", "agents", "print", name))["hooks"]
        lines = re.findall('"command": "(.*)', json.dumps(said, indent=1))
        assert len(lines) >= len(said) > 0
        assert all(line.startswith("sh -c '") for line in lines)


def test_a_plugin_for_claude_code_has_the_same_hooks(box: Box, repo: Path) -> None:
    """The plugin also has a skill. Its launcher stays when hooks installed elsewhere are removed."""
    top = Path(box.done("synapse-git", "agents", "plugin-path").strip())
    assert json.loads((top / ".claude-plugin/plugin.json").read_text())["name"] == "synapse-git"
    printed = json.loads(box.done("synapse-git", "agents", "print", "claude"))
    assert json.loads((top / "hooks/hooks.json").read_text()) == printed
    skill = (top / "skills/working-beside-others/SKILL.md").read_text()
    assert skill.startswith("---\nname: working-beside-others\n") and "synapse-git claim PATH" in skill
    box.done("synapse-git", "agents", "install", "claude")
    box.done("synapse-git", "agents", "uninstall", "claude")
    assert (box.home / ".local/share/synapse-git/agent-hook").exists()


def test_status_counts_user_wide_hooks_as_installed_in_a_project(box: Box, repo: Path) -> None:
    assert "missing" in box.done("synapse-git", "agents", "status", "claude").split()
    box.done("synapse-git", "agents", "install", "claude", "--user")
    said = box.done("synapse-git", "agents", "status", "claude").split()
    assert "installed" in said and "missing" not in said


def test_uninstall_removes_our_file_despite_the_version_that_qwen_code_added(box):
    box.done("synapse-git", "agents", "install", "qwen", "--user")
    settings = box.home / ".qwen/settings.json"
    settings.write_text(json.dumps(json.loads(settings.read_text()) | {"$version": 4}))
    box.done("synapse-git", "agents", "uninstall", "qwen", "--user")
    assert not settings.exists()
