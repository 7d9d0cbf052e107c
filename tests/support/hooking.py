"""What tests of the Git hooks share: installing as the command line does, scripts as hooks, files as they were."""

from __future__ import annotations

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
"""What leads any Git past the guard."""
SHELLS = [shell for shell in ("dash", "bash", "bash --posix", "busybox sh") if shutil.which(shell.split()[0])]
"""Those of the usual ones that are installed."""


def wait_long_at_the_pipe(hook: Path) -> None:
    """For a test that needs the answer on the pipe. On a busy machine, a hook's one second may not be enough."""
    hook.write_bytes(hook.read_bytes().replace(b" sleep 1 >&5", b" sleep 30 >&5"))


def installer(argv: list[str]) -> int:
    """``install``, ``uninstall`` or ``status`` of a directory, with options; it prints the report."""
    verb, root, *options = argv
    try:
        print(json.dumps(getattr(install, verb)(root, os.environ, **dict.fromkeys(options, True))))
    except SynapseError as error:
        print(json.dumps({"error": str(error)}))
        return error.exit_status
    return 0


def act(box: Box, verb: str, cwd: Path | None = None, **given: Any) -> dict[str, Any]:
    """``install``, ``uninstall`` or ``status``, which must succeed; what it reports."""
    ended = run(box, verb, cwd, **given)
    assert ended.code == 0, ended.text
    report: dict[str, Any] = ended.json()
    return report


def run(box: Box, verb: str, cwd: Path | None = None, *, strict: bool = False, **given: Any) -> Result:
    """The same without looking at how it ends. ``strict``: plumbing is to be refused as well."""
    where = box.env | given.get("env", {})
    words = [verb, str(cwd or box.cwd), *["strict"] * strict]
    return called(installer, words, env=where, cwd=cwd or box.cwd)


def hooks_dir(box: Box, cwd: Path | None = None) -> Path:
    """Where Git says that hooks are, which is where other tools install theirs."""
    return Path(box.done("git", "rev-parse", "--path-format=absolute", "--git-path", "hooks", cwd=cwd).strip())


def script(path: Path, body: str) -> Path:
    """An executable ``sh`` script at ``path``."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)
    return path


def picture(directory: Path) -> dict[str, tuple[str, str]]:
    """Every entry below ``directory``: its mode, and its content or where it leads."""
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
    """``ended`` must be a refusal that names each of ``paths``."""
    assert ended.code != 0, "it was let through"
    assert "SCOPE_CONFLICT" in ended.err, ended.text
    for path in paths:
        assert path in ended.err, ended.text
    return ended


def allowed(ended: Result) -> Result:
    """``ended`` must have gone through."""
    assert ended.code == 0, ended.text
    return ended


def log(box: Box) -> list[str]:
    """The lines of the file that the scripts of a test write to, which is emptied."""
    file = box.home / "log"
    lines = file.read_text().splitlines() if file.exists() else []
    file.write_text("")
    return lines


def since(*version: int) -> pytest.MarkDecorator:
    """Skips a test where Git is older."""
    return pytest.mark.skipif(version > GIT, reason=f"Git is older than {'.'.join(map(str, version))}")


def run_hook_by(box, shell):
    """The hook that checks commits in the current repository is run by one of `SHELLS` from now on."""
    program, *options = shell.split()
    launcher = script(box.home / "shell", f'exec {shutil.which(program)} {" ".join(options)} "$@"')
    hook = box.cwd / ".git/hooks/prepare-commit-msg"
    hook.write_text(hook.read_text().replace("#!/bin/sh", f"#!{launcher}", 1))
