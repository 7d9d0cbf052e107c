"""The history keeps no copy of what Claude Code's sandbox denies."""

import json
import zlib

import pytest

from synapse_git.agents import sandbox_denials
from synapse_git.history.storage.selection import RecordingRules
from tests.simulated_agent.agent import SimulatedAgent

PATHS = [".env", ".env.example", "app/.env", "keys/a.pem", "keys/public/b.pem", "src/a.py"]
PROJECT, LOCAL, USER = ".claude/settings.json", ".claude/settings.local.json", "../../home/.claude/settings.json"


@pytest.fixture
def root(box, monkeypatch):
    monkeypatch.setenv("HOME", str(box.home))
    monkeypatch.delenv("CLAUDE_CONFIG_DIR", raising=False)
    box.cwd = box.init("shop [1]")
    return box.cwd


def settings(*deny, enabled=True, **filesystem):
    return json.dumps({"sandbox": {"enabled": enabled, "filesystem": filesystem}, "permissions": {"deny": deny}})


def skipped(root):
    return [*filter(RecordingRules.read(str(root)).excluded.covers, PATHS)]


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        (PROJECT, settings("Read(./.env)", "Edit(src/**)", "Bash(cat *)"), [".env"]),
        (PROJECT, settings("Read(.env)"), [".env", "app/.env"]),
        (LOCAL, settings("Read(/keys/**)"), PATHS[3:5]),
        (USER, settings("Read(/keys/**)", "Read(app/.env)"), ["app/.env"]),
        (USER, settings("Read(//**/*.pem)"), PATHS[3:5]),
        (USER, settings("Read(~/../work/*/.env*)"), PATHS[:2]),
        (PROJECT, settings(denyRead=["keys"], allowRead=["./keys/public"]), ["keys/a.pem"]),
        (
            PROJECT,
            settings(denyRead=["/", "/**/.env*"], allowRead=[".", "app", "**/.env.example"]),
            [".env", "app/.env"],
        ),
        (USER, settings(denyRead=["keys", "~/.ssh"]), []),
        (PROJECT, '{"sandbox": {"enabled": true, "credentials": {"files": [{"path": ".env"}]}}}', [".env"]),
        (PROJECT, settings("Read(.env)", enabled=False), []),
        (PROJECT, settings(3, "Read(", "Read(\0)", "Read()", "Read(./.env)", denyRead="keys"), [".env"]),
        (PROJECT, "[not JSON", []),
        (PROJECT, settings(deny=[".env", {"path": "src", "access": "write"}, {"path": "app"}]), [".env", "app/.env"]),
        (PROJECT, settings(ask=[{"path": [".env", "keys"]}], allowRead=["keys/public"]), [".env", "keys/a.pem"]),
    ],
)
def test_each_form_of_rule_skips_only_its_files(box, root, file, text, expected):
    box.write(file, text)
    assert skipped(root) == expected


def test_rules_add_up_and_the_last_file_switches_the_sandbox(box, root, monkeypatch):
    monkeypatch.setenv("CLAUDE_CONFIG_DIR", str(box.home / "account"))
    box.write("account/settings.json", settings("Read(./.env)"), cwd=box.home)
    box.write(PROJECT, settings("Read(a.pem)", enabled=None))
    assert skipped(root) == [".env", "app/.env", "keys/a.pem"]
    box.write(LOCAL, settings(enabled=False))
    assert skipped(root) == []


def test_rules_reach_linked_worktrees_and_inner_repositories(box, root):
    box.write(LOCAL, settings("Read(./.env)", "Read(./lib/keys/a.pem)"))
    box.done("git", "worktree", "add", "-q", "../linked")
    box.done("git", "init", "-q", "lib")
    assert skipped(root.parent / "linked") == [".env"] and skipped(root / "lib") == ["keys/a.pem"]


def test_a_new_rule_applies_at_once_and_recover_says_so(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, repo)
    agent.write("notes", "kept\n")
    box.write(LOCAL, settings("Read(./.env)"))
    agent.write(".env", "KEY=1\n")
    note = "The history skips what Claude Code's sandbox denies: .env."
    assert note in box.done("synapse-git", "recover")
    agent.run_script("rm .env notes")
    assert note in box.synapse("recover", ".env").err and not (repo / ".env").exists()
    assert "sandbox" not in box.done("synapse-git", "recover", "notes")


@pytest.fixture
def managed(box, monkeypatch):
    """The path of the administrator's settings."""
    path = box.home / "managed.json"
    monkeypatch.setattr(sandbox_denials, "PROGRAM", sandbox_denials.PROGRAM._replace(managed_settings=(str(path),)))
    return path


@pytest.mark.parametrize("file", [PROJECT, LOCAL])
def test_a_projects_tracked_settings_cannot_turn_the_users_sandbox_off(box, root, file):
    box.write(USER, settings("Read(app/.env)"))
    box.write(file, settings(enabled=False))
    box.done("git", "add", "-f", file)
    assert skipped(root) == ["app/.env"]


def test_a_strict_administrator_keeps_the_sandbox_on(box, root, managed):
    box.write(USER, settings("Read(app/.env)"))
    box.write(LOCAL, settings(enabled=False))
    assert skipped(root) == []
    managed.write_text('{"sandbox": {"allowUnsandboxedCommands": false}}')
    assert skipped(root) == ["app/.env"]


def test_an_administrator_limits_what_a_project_may_allow(box, root, managed):
    box.write(USER, settings("Read(app/.env)"))
    box.write(PROJECT, settings(denyRead=["keys"], allowRead=["app/.env", "keys/public"]))
    assert skipped(root) == ["keys/a.pem"]
    managed.write_text(settings(denyRead=["~/.ssh"]))
    assert skipped(root) == ["app/.env", "keys/a.pem"]
    managed.write_text(settings(allowManagedReadPathsOnly=True))
    assert skipped(root) == ["app/.env", "keys/a.pem", "keys/public/b.pem"]


def stored(box):
    """Return the bytes of all files in the data directory, with the copies unpacked."""
    contents = [path.read_bytes() for path in (box.home / ".local/share").rglob("*") if path.is_file()]
    return b"".join(zlib.decompress(content) if content.startswith(b"x") else content for content in contents)


@pytest.mark.parametrize("folder", ["", "src/"])
def test_a_new_rule_erases_the_earlier_copies(box, repo, claude, folder):
    box.done("synapse-git", "agents", "install", "claude")
    agent = claude("writer")
    agent.write("notes", "kept text\n")
    agent.write(f"{folder}.env", "KEY=old sesame\n")
    agent.write(f"{folder}.env", "KEY=new sesame\n")
    agent.write(f"{folder}.env.gone", "KEY=gone sesame\n")
    agent.run(f"rm {folder}.env.gone")
    assert b"new sesame" in stored(box)
    installed = json.loads((repo / LOCAL).read_text())
    box.write(folder + LOCAL, json.dumps(installed | json.loads(settings("Read(./.env*)"))))
    agent.append("notes")
    assert b"sesame" not in stored(box) and b"kept text" in stored(box)
