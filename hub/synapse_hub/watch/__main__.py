"""``python -I -m synapse_hub.watch``: finds conflicts between the worktrees that standard input names, for the hub.

It is a process of its own because merging takes time and memory that the hub cannot spare.
"""

from __future__ import annotations

import json
import logging
import os
import sys
import threading
from collections.abc import Iterable

from synapse_git.base import repo_paths
from synapse_git.base.errors import EXIT_BUG
from synapse_hub import upgrade
from synapse_hub.watch.live_conflicts import Watched, find_for_ever

log = logging.getLogger("synapse_hub.watch")


def main() -> int:
    """The exit status."""
    logging.basicConfig(stream=sys.stderr, level=logging.WARNING, format="synapse-git: %(message)s")
    if upgrade.replace_older_parent(os.environ):
        return 0
    try:
        _serve(sys.stdin.buffer)
    except Exception:
        log.exception("a bug in the watcher")
        return EXIT_BUG
    return 0


def _serve(orders: Iterable[bytes]) -> None:
    """Follow ``orders``, a line for each: ``{"worktrees": [{"worktree", "root", "version"}]}``, whole each time.

    Their end is the end of the hub.
    """
    places: list[Watched] = []
    threading.Thread(target=find_for_ever, args=(places,), daemon=True).start()
    for line in orders:
        places[:] = [
            Watched(str(one["worktree"]), repo_paths.from_wire(one["root"]), int(one.get("version", 0)))
            for one in json.loads(line)["worktrees"]
        ]


if __name__ == "__main__":
    sys.exit(main())
