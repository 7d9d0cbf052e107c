"""Helpers for tests of the Git hooks: install the guard, write hook scripts, and compare directories."""

import json
import os
import shutil
import stat
import subprocess
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base.errors import SynapseError
from synapse_hooks.git import install
from tests.support.box import Box, Result, called

GIT = tuple(map(int, subprocess.check_output(["git", "version"], text=True).split()[2].split(".")[:2]))
"""The version of Git that the tests run with."""
PAST = ("-c", "core.hooksPath=/dev/null", "-c", "hook.synapse-git-prepare-commit-msg.command=true")
"""Options with which any version of Git bypasses the guard's hooks."""
SHELLS = [shell for shell in ("dash", "bash", "bash --posix", "busybox sh") if shutil.which(shell.split()[0])]
"""The common shells that are installed on this machine."""


def wait_long_at_the_pipe(hook: Path) -> None:
    """Make the hook wait 30 seconds for the hub's answer on the pipe.

    On a busy machine, the usual one second may not be enough.
    """
    hook.write_bytes(hook.read_bytes().replace(b" sleep 1 >&5", b" sleep 30 >&5"))


def installer(argv: list[str]) -> int:
    """A ``main`` that runs ``install``, ``uninstall`` or ``status`` on a directory, and prints the report as JSON."""
    verb, root, *options = argv
    try:
        print(json.dumps(getattr(install, verb)(root, os.environ, **dict.fromkeys(options, True))))
    except SynapseError as error:
        print(json.dumps({"error": str(error)}))
        return error.exit_status
    return 0


def act(box: Box, verb: str, cwd: Path | None = None, **given: Any) -> dict[str, Any]:
    """Run ``install``, ``uninstall`` or ``status``, assert that it succeeds, and return its report."""
    ended = run(box, verb, cwd, **given)
    assert ended.code == 0, ended.text
    report: dict[str, Any] = ended.json()
    return report


def run(box: Box, verb: str, cwd: Path | None = None, *, strict: bool = False, **given: Any) -> Result:
    """Run ``install``, ``uninstall`` or ``status``, which may fail. With ``strict``, plumbing is refused too."""
    where = box.env | given.get("env", {})
    words = [verb, str(cwd or box.cwd), *["strict"] * strict]
    return called(installer, words, env=where, cwd=cwd or box.cwd)


def hooks_dir(box: Box, cwd: Path | None = None) -> Path:
    """Return the hooks directory that Git reports, which is where other tools install their hooks."""
    return Path(box.done("git", "rev-parse", "--path-format=absolute", "--git-path", "hooks", cwd=cwd).strip())


def script(path: Path, body: str) -> Path:
    """Write an executable ``sh`` script at ``path``."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)
    return path


def picture(directory: Path) -> dict[str, tuple[str, str]]:
    """Return the mode, and the content or link target, of every file and symlink below ``directory``."""
    found = {}
    for path in sorted(directory.rglob("*")):
        mode = f"{stat.S_IMODE(path.lstat().st_mode):o}"
        if path.is_symlink():
            found[str(path.relative_to(directory))] = (mode, "-> " + os.readlink(path))
        elif path.is_file():
            found[str(path.relative_to(directory))] = (mode, path.read_bytes().decode("latin-1"))
    return found


def claim(box: Box, agent: str, *paths: str, cwd: Path | None = None, task: str = "t1") -> None:
    """``agent`` claims ``paths``."""
    ended = box.synapse("claim", "-t", task, "--", *paths, agent=agent, cwd=cwd)
    assert ended.code == 0, ended.text


def refused(ended: Result, *paths: str) -> Result:
    """Assert that the command was refused for a claim conflict, and that the refusal names each of ``paths``."""
    assert ended.code != 0, "it was let through"
    assert "SCOPE_CONFLICT" in ended.err, ended.text
    for path in paths:
        assert path in ended.err, ended.text
    return ended


def allowed(ended: Result) -> Result:
    """Assert that the command succeeded."""
    assert ended.code == 0, ended.text
    return ended


def log(box: Box) -> list[str]:
    """Return the lines that the test's scripts have written to ``~/log``, and empty that file."""
    file = box.home / "log"
    lines = file.read_text().splitlines() if file.exists() else []
    file.write_text("")
    return lines


def since(*version: int) -> pytest.MarkDecorator:
    """Return a mark that skips a test if Git is older than ``version``."""
    return pytest.mark.skipif(version > GIT, reason=f"Git is older than {'.'.join(map(str, version))}")


def run_hook_by(box, shell):
    """Make ``shell``, one of `SHELLS`, the interpreter of the current repository's prepare-commit-msg hook."""
    program, *options = shell.split()
    launcher = script(box.home / "shell", f'exec {shutil.which(program)} {" ".join(options)} "$@"')
    hook = box.cwd / ".git/hooks/prepare-commit-msg"
    hook.write_text(hook.read_text().replace("#!/bin/sh", f"#!{launcher}", 1))
