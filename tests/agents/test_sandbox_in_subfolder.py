"""The history keeps no copy of what the sandbox settings in a monorepo's folder deny."""

import json

import pytest

from synapse_git.history.storage.selection import RecordingRules

PATHS = [".env", "apps/api/.env", "apps/api/keys/a.pem", "apps/api/main.py", "apps/web/.env"]
ON = {"sandbox": {"enabled": True}}
DENIED = {"permissions": {"deny": ["Read(./.env)", "Read(/keys/**)"]}}


@pytest.fixture
def root(box, monkeypatch):
    monkeypatch.setenv("HOME", str(box.home))
    monkeypatch.delenv("CLAUDE_CONFIG_DIR", raising=False)
    box.cwd = box.init("shop")
    return str(box.cwd)


@pytest.mark.parametrize("name", ["settings.json", "settings.local.json"])
def test_a_folders_rules_hide_only_its_own_files(box, root, name):
    box.write(f"apps/api/.claude/{name}", json.dumps(ON | DENIED))
    assert [*filter(RecordingRules.read(root).excluded.covers, PATHS)] == PATHS[1:3]


def test_a_folders_rules_apply_once_its_sandbox_is_on(box, root):
    box.write("apps/api/.claude/settings.json", json.dumps(DENIED))
    excluded = RecordingRules.read(root).excluded
    assert not excluded.covers("apps/api/.env")
    box.write("apps/api/.claude/settings.local.json", json.dumps(ON))
    assert excluded.covers("apps/api/.env")


def test_the_users_rule_for_one_name_applies_in_every_folder(box, root):
    rules = {"permissions": {"deny": ["Read(./.env)", "Read(./keys/**)"]}}
    box.write(".claude/settings.json", json.dumps(ON | rules), cwd=box.home)
    assert [*filter(RecordingRules.read(root).excluded.covers, PATHS)] == [".env", "apps/api/.env", "apps/web/.env"]
