"""A hook from before `skew.OLDEST` lets nothing through, and is renewed. The old programs are real releases."""

import json

import pytest

from synapse_git import __version__
from synapse_hooks.agents import configuration
from synapse_hooks.git import hook_files
from tests.support.hooking import allowed, claim, refused
from tests.support.releases import Installation
from tests.support.waiting import until

# The hooks of 0.2.0 speak a protocol that the hub cannot parse.
TOO_OLD = {"0.2.0": "ae5669d", "0.16.1": "6f87b27"}


@pytest.fixture(params=TOO_OLD)
def old_hooks(request, box, tmp_path):
    """Upgrade the program, and put its old hooks back once the new hub runs. Bob has claimed src/b.py."""
    program = Installation(tmp_path / "program", TOO_OLD[request.param])
    program.activate(box)
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.stop_hub()
    hooks = [box.home / configuration.launcher(box.env), box.cwd / ".git/hooks/prepare-commit-msg"]
    scripts = {hook: hook.read_bytes() for hook in hooks}
    program.upgrade()
    claim(box, "bob", "src/b.py")
    until(lambda: (box.state / "refreshed").exists() and all(map(is_renewed, hooks)))
    for hook, script in scripts.items():
        hook.write_bytes(script)
    return hooks


def is_renewed(hook):
    return hook_files.read(str(hook)).release == __version__


def edit(box, path):
    call = {"session_id": "s", "cwd": str(box.cwd), "tool_name": "Edit", "tool_input": {"file_path": path}}
    return box.done(configuration.launcher(box.env), "claude", "PreToolUse", stdin=json.dumps(call).encode())


def test_an_old_git_hook_refuses_until_it_is_renewed(box, old_hooks):
    box.done("git", "config", "synapse.guard.hubDown", "warn")
    box.write("src/a.py")
    box.write("src/b.py")

    first = box.git("commit", "-qam", "x", agent="ana")

    assert first.code == 1 and "is being renewed" in first.err, first.err
    until(lambda: all(map(is_renewed, old_hooks)))
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qm", "x", "src/a.py", agent="ana"))


def test_an_old_agent_hook_denies_edits_until_it_is_renewed(box, old_hooks):
    first = edit(box, "src/b.py")

    assert '"deny"' in first and "is being renewed" in first, first
    until(lambda: all(map(is_renewed, old_hooks)))
    assert "src/b.py is held by bob" in edit(box, "src/b.py")
    assert '"deny"' not in edit(box, "src/a.py")
