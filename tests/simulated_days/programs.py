"""The one directory on the simulation's PATH: the system's tools, and the ``synapse-git`` under test."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

_CHECKOUT = Path(__file__).parents[2]
_MEMORY = "/dev/shm"
# These would reach a forge or a model.
_LEFT_OUT = {"gh", "glab", "claude", "codex", "copilot", "cursor-agent", "gemini", "grok", "opencode", "pi", "qwen"}
# `team init` and `team join` would call the real service manager.
_LEFT_OUT |= {"systemctl", "launchctl"}
# `tests.support.releases` imports the product, so it runs in a process of its own.
_INSTALL = "import sys, pathlib, tests.support.releases as r; r.Installation(pathlib.Path(sys.argv[1]), sys.argv[2])"
# Stand-ins for a project's tools. The formatter mends a line's spacing, and adds a blank line.
_TOOLS = dict.fromkeys(("npm", "go", "cargo", "mise"), "true")
# The tests last as long as their input is open. That lets a step hold a background command.
_TOOLS["pytest"] = "exec cat > /dev/null"
_TOOLS["black"] = r"""find "$@" -name '*.py' -exec perl -pi -e 's/,(\w+\))$/, $1\n/' {} +"""


@contextmanager
def installed(release: str = "") -> Iterator[Path]:
    """Yield the directory of programs. Days are played beside it, and all is deleted afterwards."""
    with tempfile.TemporaryDirectory(prefix="days-", dir=_scratch_space(), ignore_cleanup_errors=True) as top:
        programs = Path(top).resolve() / "bin"
        programs.mkdir()
        product = Path(sys.executable).parent
        if release:
            subprocess.run([sys.executable, "-c", _INSTALL, f"{top}/release", release], cwd=_CHECKOUT, check=True)
            product = Path(top, "release/bin")
        found = {"python3": Path(sys.executable)} | _system_tools() | {"synapse-git": product / "synapse-git"}
        for name, file in found.items():
            (programs / name).symlink_to(file)
        for name, script in _TOOLS.items():
            (programs / name).unlink(missing_ok=True)
            (programs / name).write_text(f"#!/bin/sh\n{script}\n")
            (programs / name).chmod(0o755)
        yield programs


def _system_tools() -> dict[str, Path]:
    tools = {}
    for directory in map(Path, os.defpath.split(os.pathsep)):
        tools |= {file.name: file for file in directory.iterdir() if file.name not in _LEFT_OUT}
    for name in ("git", "git-lfs"):
        if file := shutil.which(name):
            tools[name] = Path(file)
    return tools


def _scratch_space() -> str:
    """Memory, if hooks can run there. Otherwise /tmp, since the path of a socket must be short."""
    if os.access(_MEMORY, os.W_OK) and not os.statvfs(_MEMORY).f_flag & os.ST_NOEXEC:
        return _MEMORY
    return "/tmp"
