"""Run the benchmarks that are named as arguments, or all of them, and print one table."""

import contextlib
import importlib
import sys
import tempfile
from pathlib import Path

from tests.bench.measure import Row, report
from tests.support.box import Box

MEASURES = (
    "commit",
    "commit_hooks",
    "command",
    "last_release",
    "member_commit",
    "agents",
    "long_file",
    "load",
    "sessions",
    "core",
    "scale",
    "watch",
    "team",
    "server_hook",
    "beside_lfs",
    "waits",
    "database",
    "takeover",
    "observation",
    "conflicts",
    "outlines",
    "land",
    "large",
    "worktrees",
    "diff",
    "alone",
    "prepare",
    "divide",
    "status",
    "history",
    "turns",
    "undo",
    "typed",
    "many_files",
    "memory",
    "view",
    "page",
    "idle",
    "removed_worktrees",
    "ended_sessions",
    "forgotten_worktrees",
)


def main(chosen: list[str]) -> int:
    """Return the exit status. A missed goal still gives 0, because the machine may just be busy."""
    if unknown := set(chosen) - set(MEASURES):
        print(f"no such measure: {', '.join(sorted(unknown))}. There are: {', '.join(MEASURES)}", file=sys.stderr)
        return 2
    rows: list[Row] = []
    for name in chosen or MEASURES:
        print(f"measuring {name} …", file=sys.stderr)
        with tempfile.TemporaryDirectory(prefix="bench-") as root, contextlib.chdir(root), Box(Path(root)) as box:
            rows += importlib.import_module(f"tests.bench.{name}").rows(box)
    print(report(rows))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
