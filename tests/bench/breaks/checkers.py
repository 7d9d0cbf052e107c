"""Type checkers that serve as oracles for whether a merge really breaks the code.

They are mypy for Python, the TypeScript compiler for TypeScript and JavaScript, and Go's own type checker. `tsc` and
`go` must be on PATH.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from functools import cache
from pathlib import Path

# A copy of the original environment, since a replay changes `os.environ`.
_ENV = dict(os.environ)
_SCRATCH = tempfile.TemporaryDirectory(prefix="bench-checkers-")
_MYPY = ("--check-untyped-defs", "--follow-imports=silent", "--no-site-packages", "--config-file=", "--no-pretty")
_TSC = ("--allowJs", "--checkJs", "--noEmit", "--noImplicitThis", "--lib", "es5", "--module", "commonjs")


@cache
def _go_checker():
    program = f"{_SCRATCH.name}/typecheck"
    source = Path(__file__).with_name("typecheck.go")
    subprocess.run(["go", "build", "-o", program, source], env=_ENV, check=True)
    return program


def errors(root, path, name):
    """Count the errors in the file ``path`` that mention ``name``. Return None for a language without a checker."""
    env = _ENV
    match os.path.splitext(path)[1]:
        case ".py":
            env = {**_ENV, "MYPYPATH": f"{root}/src"}
            command = [sys.executable, "-m", "mypy", *_MYPY, f"--cache-dir={_SCRATCH.name}", path]
        case ".js":
            command = ["tsc", *_TSC, path]
        case ".ts" | ".tsx":
            command = ["node", Path(__file__).with_name("typecheck.js"), shutil.which("tsc", path=_ENV["PATH"]), path]
        case ".go":
            command = [_go_checker(), os.path.dirname(path) or "."]
        case _:
            return None
    printed = subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, check=False).stdout
    messages = [line.removeprefix(path) for line in printed.splitlines() if line.startswith(path)]
    return sum(bool(re.search(rf"(?<!\w){re.escape(name)}\b", line)) for line in messages if ": note:" not in line)


def confirms(replay, side, merged, path, name):
    """Return true if the file has more errors about ``name`` in the tree ``merged`` than in the commit ``side``."""
    replay.check_out(merged)
    after = errors(replay.box.cwd, replay.follow(side, merged, path), name)
    if not after:
        return False
    replay.check_out(side)
    return after > errors(replay.box.cwd, path, name)
