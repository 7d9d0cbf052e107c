"""On a full disk an agent can delete build output, and the user is told what is wrong."""

import json
import shutil

import pytest

from synapse_hub.guard.agent_hooks import unchecked

PROJECT = """
printf '%s\\n' target/ node_modules/ dist/ private/ '*.local' >.gitignore
mkdir -p target/debug node_modules/x/.git dist private build .venv/lib packages/own
touch target/debug/app node_modules/x/a dist/kept private/key build/my.local packages/own/a notes .venv/pyvenv.cfg
echo '*' >.venv/.gitignore
ln -s ../packages/own node_modules/own
git add -f dist/kept
"""


def is_denied(repo, command):
    payload = json.dumps({"cwd": str(repo), "tool_name": "Bash", "tool_input": {"command": command}})
    return '"deny"' in unchecked.answer(["claude", "PreToolUse"], payload.encode(), str(repo), "the disk is full")


def test_an_unchecked_call_may_delete_only_build_output(box, repo):
    """Build output here means ignored directories that the hub never copies, including dependencies."""
    box.done("sh", "-ec", PROJECT)
    for command in ("rm -rf target node_modules/", "rm -r .venv", "rm -rf target/*", "cd target && rm debug/app"):
        assert not is_denied(repo, command), command
    for command in (
        "rm -rf target notes",
        "rm -rf private",
        "rm -rf dist",
        "rm -rf build",
        "rm -rf node_modules/own/",
        "rm -rf target/..",
        "mv notes target && rm -rf target",
        "cd target && git reset --hard",
    ):
        assert is_denied(repo, command), command
    box.done("git", "worktree", "add", "-q", "target/debug/worktree")
    assert is_denied(repo, "rm -rf target")


@pytest.mark.parametrize("command", ["doctor", "hub start"])
def test_a_full_disk_is_named_when_the_hub_cannot_start(box, command):
    box.state.mkdir(parents=True, exist_ok=True)
    fill = 'mount -t tmpfs -o size=1m,mode=700 none "$0" && { cat /dev/zero >"$0/filler" 2>/dev/null; exec "$@"; }'
    on_a_full_disk = ("unshare", "-Urm", "sh", "-c", fill, box.state)
    if not shutil.which("unshare") or box.run(*on_a_full_disk, "true").code:
        pytest.skip("no namespaces here")
    told = box.run(*on_a_full_disk, "synapse-git", *command.split())
    assert told.code
    assert f"the hub cannot start, because the disk with {box.state} is full" in told.text
