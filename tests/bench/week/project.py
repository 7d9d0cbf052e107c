"""Set up the week: the repository with its remote, stand-ins for the usual tools, and the guard under test."""

from __future__ import annotations

import json
import re
from collections import Counter
from pathlib import Path

from tests.box import Box

GUARDS = ("synapse-git", "allow-all", "refuse-all")
MIN_SOURCES = 12
SETTINGS = ".claude/settings.local.json"
_IGNORED = ".env\nnode_modules/\n.venv/\ndist/\n.cache/\n.pytest_cache/\n__pycache__/\n*.log\n.claude/worktrees/\n"
_FORMAT = r"git grep -lzE --untracked '^[a-z]+_[0-9]{5}=' | xargs -0r perl -pi -e 's/^([a-z]+_\d{5})=/$1 = /'"
_TOOLS = {
    "gh": "sleep 0.4",
    "mypy": "mkdir -p .cache/mypy; date >.cache/mypy/meta",
    "prettier": _FORMAT,
    "pytest": "mkdir -p .pytest_cache __pycache__; date >.pytest_cache/last; date >__pycache__/a.pyc; sleep 0.4",
    "rtk": 'exec "$@"',
    "ruff": f'case "$*" in *--check*) ;; format*|*--fix*) {_FORMAT};; esac',
    "npx": 'exec "$@"',
    "uv": 'case $1 in run) shift; exec "$@";; *) mkdir -p .venv/lib; date >.venv/lib/a.py; echo "$*" >>uv.lock;; esac',
    "npm": """case "$*" in
  install*|ci) mkdir -p node_modules/a; date >node_modules/a/index.js; [ $# = 1 ] || echo "$2" >>package-lock.json;;
  "run build") rm -rf dist; mkdir dist; date >dist/main.js;;
  "run dev") mkdir -p .cache; while date >>dev.log; date >.cache/bundle; [ -z "$IN_COPY" ]; do sleep 0.2; done;;
  "run reset") git checkout -q -- .;;
  *) sleep 0.4;;
esac""",
}


def set_up(box: Box, repository: str | None, guard: str) -> Path:
    """Returns the project, in a directory that holds nothing else but its remote."""
    world = box.cwd.resolve() / "world"
    root = world / "project"
    if repository:
        box.done("git", "clone", "-q", "--no-hardlinks", "--single-branch", Path(repository).resolve(), root)
        box.done("git", "checkout", "-qB", "main", cwd=root)
        box.done("git", "remote", "remove", "origin", cwd=root)
    else:
        box.done("git", "init", "-q", root)
        for number in range(2 * MIN_SOURCES):
            text = "".join(f"def step_{number}_{line}():\n    return {line}\n\n\n" for line in range(10))
            box.write(f"{('src/app', 'src/app/api', 'tests')[number % 3]}/part_{number}.py", text, cwd=root)
    with open(root / ".gitignore", "a") as ignored:
        ignored.write(f"\n{_IGNORED}")
    box.done("git", "add", "-A", cwd=root)
    box.done("git", "commit", "-qm", "Ignore what tools make", cwd=root)
    box.done("git", "clone", "-q", "--bare", root, world / "origin.git")
    box.done("git", "remote", "add", "origin", "../origin.git", cwd=root)
    box.done("git", "push", "-qu", "origin", "main", cwd=root)
    box.done("git", "clone", "-q", world / "origin.git", box.cwd / "colleague")
    for name, script in _TOOLS.items():
        box.write(f"bin/{name}", f"#!/bin/sh\n{script}\n", cwd=box.home).chmod(0o755)
    box.env |= {"PATH": f"{box.home}/bin:{box.env['PATH']}", "GIT_EDITOR": "true"}
    _install(box, root, guard)
    return root


def _install(box: Box, root: Path, guard: str) -> None:
    if guard == "synapse-git":
        box.done("synapse-git", "install", cwd=root)
        box.done("synapse-git", "agents", "install", "claude", cwd=root)
        return
    answer = {"hookEventName": "PreToolUse", "permissionDecision": "deny", "permissionDecisionReason": "no"}
    denial = json.dumps({"hookSpecificOutput": answer})
    hooks = {"PreToolUse": [{"hooks": [{"command": f"echo '{denial}'"}]}]} if guard == "refuse-all" else {}
    box.write(".git/info/exclude", f"{SETTINGS}\n", cwd=root)
    box.write(SETTINGS, json.dumps({"hooks": hooks}), cwd=root)


def sources(box: Box, root: Path) -> list[str]:
    """The tracked text files of the most common kind that lie in a directory, and need no quotes."""
    listed = box.done("git", "grep", "-Ic", "", cwd=root).splitlines()
    counted = (re.fullmatch(r"(\w[\w/-]*/[\w-]+\.\w+):(\d+)", line, re.ASCII) for line in listed)
    paths = [found[1] for found in counted if found and 20 <= int(found[2]) <= 5000]
    kinds = Counter(Path(path).suffix for path in paths).most_common(1)
    return [path for path in paths if Path(path).suffix == kinds[0][0]]
