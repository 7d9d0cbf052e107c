"""Compare ``synapse-git prepare`` in a new worktree with the project's own install from a warm cache.

This benchmark downloads packages with npm and uv. Disk space counts only files without a second hard link. Reflinks
count in full.
"""

import json
import os
import shutil
import subprocess
from pathlib import Path

from tests.bench.alone import PACKAGES
from tests.bench.measure import Row, medians, process
from tests.support.box import PROGRAMS, Box

ROUNDS = 7
PREPARE = [PROGRAMS / "synapse-git", "prepare"]
PYPROJECT = """
[project]
name = "shop"
version = "1.0"
requires-python = ">=3.11"
dependencies = ["django", "httpx", "numpy", "pydantic", "mypy", "pytest", "ruff"]

[build-system]
requires = ["hatchling"]
build-backend = "hatchling.build"
"""


def rows(box: Box) -> list[Row]:
    measured = []
    if npm := shutil.which("npm"):
        root = box.init("with-npm")
        box.write("package.json", json.dumps({"name": "shop"}), cwd=root)
        options = ("--silent", "--no-audit", "--no-fund", "--ignore-scripts")
        # Keep the tarballs' URLs in the lock file. Without them, an offline install needs metadata that is not cached.
        _install(box, root, [npm, "install", *options, "--omit-lockfile-registry-resolved=false", *PACKAGES])
        measured += _measure(box, root, "node_modules", [npm, "ci", "--offline", *options], "`npm ci --offline`")
    if uv := shutil.which("uv"):
        root = box.init("with-uv")
        box.write("pyproject.toml", PYPROJECT, cwd=root)
        box.write("src/shop/__init__.py", "", cwd=root)
        _install(box, root, [uv, "sync", "--quiet"])
        measured += _measure(box, root, ".venv", [uv, "sync", "--offline", "--frozen"], "`uv sync --offline`")
    return measured


def _installers_env(box: Box) -> dict[str, str]:
    """The machine's own settings for the registries, with caches in the box."""
    return os.environ | {"npm_config_cache": str(box.home / "npm"), "UV_CACHE_DIR": str(box.home / "uv")}


def _install(box: Box, root: Path, words: list[str]) -> None:
    subprocess.run(words, cwd=root, env=_installers_env(box), check=True)
    box.write(".gitignore", "node_modules\n.venv\n", cwd=root)
    box.done("sh", "-c", "git add . && git commit -qm dependencies", cwd=root)


def _measure(box: Box, root: Path, folder: str, install: list[str], baseline: str) -> list[Row]:
    worktrees = {name: root.with_name(f"{root.name}-{name}") for name in ("prepare", "install")}

    def make_anew(name: str) -> None:
        os.chdir(root)
        if worktrees[name].exists():
            box.done("git", "worktree", "remove", "--force", worktrees[name], cwd=root)
        box.done("git", "worktree", "add", "--quiet", "--detach", worktrees[name], cwd=root)

    actions = {
        "prepare": process(PREPARE, box.env, worktrees["prepare"]),
        "install": process(install, _installers_env(box), worktrees["install"]),
    }
    seconds = medians(actions, ROUNDS, {name: lambda name=name: make_anew(name) for name in actions})
    megabytes = {name: _own_bytes(worktree / folder) / 1e6 for name, worktree in worktrees.items()}
    count = sum(len(names) for _, _, names in os.walk(root / folder))
    what = f"`prepare`, {count:,} files in `{folder}`; baseline: {baseline}"
    return [
        Row(what, seconds["prepare"] * 1e3, seconds["install"] * 1e3, 1.0),
        Row("the disk space of the same", megabytes["prepare"], megabytes["install"], 1.05, "MB"),
    ]


def _own_bytes(top: Path) -> int:
    statuses = [path.lstat() for path in top.rglob("*") if not path.is_dir()]
    return sum(status.st_blocks * 512 for status in statuses if status.st_nlink == 1)
