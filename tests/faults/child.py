"""Run a module of the fault suites in a separate process, on the checkout's source or on a broken copy."""

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.faults import tree


def environment(root: Path, home: Path) -> dict[str, str]:
    """Return the environment for a process that runs the source at ``root``, isolated from this user's files."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("XDG_", "SYNAPSE_", "GIT_"))}
    return kept | {
        "HOME": str(home),
        "XDG_STATE_HOME": str(home / "state"),
        "PYTHONDONTWRITEBYTECODE": "1",
        "PYTHONPATH": tree.python_path(root),
    }


def report(
    module: str, *arguments: object, root: Path = tree.ROOT, timeout_s: float = 60, before: Sequence[str] = ()
) -> dict[str, Any]:
    """Run ``python -m MODULE ARGUMENTS``, and return the JSON document that it prints.

    Args:
        before: words to put in front of the command.

    Raises:
        RuntimeError: the exit status was not 0.
    """
    command = [*before, sys.executable, "-m", module, *map(str, arguments)]
    ended = subprocess.run(
        command,
        cwd=root,
        env=environment(root, Path("/nonexistent")),
        capture_output=True,
        text=True,
        timeout=timeout_s,
        check=False,
    )
    if ended.returncode != 0:
        raise RuntimeError(f"{module} ended with {ended.returncode}: {ended.stderr[-2000:]}")
    found: dict[str, Any] = json.loads(ended.stdout)
    return found
