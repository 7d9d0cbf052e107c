"""Hooks that the first release installed in a repository keep working until they are replaced."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path

import pytest

from synapse_hooks import launch
from tests.support.box import Box
from tests.support.hooking import act, allowed, claim, log, refused, script
from tests.support.waiting import until

# The commands that the first release's hooks ran, and how they used the exit status.
_ASK = f"""#!/bin/sh
# synapse-git hook 1
python='{sys.executable}'
launch='{launch.__file__}'
ask() {{ "$python" -I -S "$launch" "${{0##*/}}" "$PPID" '' "$@"; }}
"""
_HOOKS = {
    "pre-commit": 'ask "$@" || exit 1',
    "prepare-commit-msg": 'ask "$@" || exit 1',
    "reference-transaction": '[ "$1" = prepared ] || exit 0\nread -r line\nask "$line" "" || exit 1',
    "update": 'ask "$2 $3 $1" "" || exit 1',
    "pre-push": 'next=${0%/*}/pre-push.next\nexec "$python" -I -S "$launch" pre-push "$PPID" "" "$next" "$@"',
    "post-commit": "ask </dev/null >/dev/null 2>&1 &",
    "post-checkout": 'ask "$@"',
}


@pytest.fixture
def old(box: Box) -> Path:
    """A repository with such hooks, in which bob holds ``src/b.py``."""
    box.cwd = box.init()
    for name, body in _HOOKS.items():
        hook = script(box.cwd / ".git/hooks" / name, "")
        hook.write_text(_ASK + body + "\n")
    claim(box, "bob", "src/b.py")
    return box.cwd


def test_old_hooks_still_refuse_commits_of_claimed_files(box: Box, old: Path) -> None:
    """That includes `commit -n` and plumbing commands, and the messages are the current ones."""
    for path in ("src/a.py", "src/b.py"):
        box.write(path)
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    refused(box.git("commit", "-nqam", "x", agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qm", "x", "src/a.py", agent="ana"))
    tree = box.done("git", "stash", "create").strip()
    made = box.done("git", "commit-tree", "-p", "HEAD", "-m", "x", f"{tree}^{{tree}}").strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")
    allowed(box.git("checkout", "-q", "-b", "side", agent="ana"))


def test_old_hooks_refuse_a_push_that_updates_claimed_files(box: Box, old: Path) -> None:
    box.done("git", "config", "receive.denyCurrentBranch", "updateInstead")
    box.done("git", "clone", "-q", old, "../clone")
    clone = old.parent / "clone"
    box.write("src/b.py", cwd=clone)
    box.done("git", "commit", "-qam", "x", cwd=clone)
    refused(box.git("push", "-q", "origin", "HEAD", agent="ana", cwd=clone), "src/b.py")


@pytest.mark.parametrize("vetoes", [False, True])
def test_old_hooks_still_run_the_chained_hook(box: Box, old: Path, vetoes: bool) -> None:
    """It gets its arguments and its input, even without a shebang line, and its exit status counts."""
    following = old / ".git/hooks/pre-push.next"
    following.write_text('read -r ref _\necho "$1 $ref" >>$HOME/log\n[ ! -e $HOME/veto ]\n')
    following.chmod(0o755)
    box.done("git", "init", "-q", "--bare", "../there.git")
    if vetoes:
        (box.home / "veto").touch()
    # One push only: the hub replaces such hooks once one of them has asked.
    assert bool(box.git("push", "-q", "../there.git", "main", agent="ana").code) == vetoes
    assert log(box) == ["../there.git refs/heads/main"]


def test_the_automatic_update_deletes_no_hook_that_git_may_be_about_to_run(box, old):
    box.write("src/b.py")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    hooks = [old / ".git/hooks" / name for name in _HOOKS]
    until(lambda: all("synapse-git hook 2" in hook.read_text() for hook in hooks), 60)
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qam", "x", agent="bob"))
    act(box, "install")
    assert not (old / ".git/hooks/pre-commit").exists()


def test_installing_replaces_the_old_hooks(box: Box, old: Path) -> None:
    """Hooks that are no longer needed are removed, including the optional one that refuses plumbing commands."""
    assert set(act(box, "status")["hooks"].values()) <= {"outdated", "missing"}
    act(box, "install")
    ours = {hook.name for hook in (old / ".git/hooks").iterdir() if b"synapse-git hook" in hook.read_bytes()}
    assert ours == {"prepare-commit-msg", "commit-msg", "pre-applypatch", "pre-push", "update"}
    box.write("src/b.py")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    act(box, "uninstall")
    assert not [name for name in os.listdir(old / ".git/hooks") if not name.endswith((".sample", ".next"))]


def test_the_old_agent_launcher_is_replaced_on_first_use(box: Box, old: Path) -> None:
    """It refuses edits of claimed files from that call on, without a new `agents install`."""
    line = f'exec "{sys.executable}" -I -S "{launch.__file__}" tool "$@"'
    starter = script(box.home / ".local/share/synapse-git/agent-hook", line)
    act(box, "install")
    given = {"session_id": "s1", "cwd": str(old), "tool_name": "Edit", "tool_input": {"file_path": f"{old}/src/b.py"}}
    for _ in range(2):
        ended = box.run(starter, "claude", "PreToolUse", stdin=json.dumps(given).encode())
        assert ended.code == 0 and "src/b.py is held by bob" in ended.out
        assert "synapse-git hook 2" in starter.read_text()
