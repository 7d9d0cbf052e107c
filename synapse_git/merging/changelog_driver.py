"""The merge driver that `land` gives Git for changelogs: ``python -m`` this module with ``%O %A %B``.

`land` has checked that the branch as a whole only adds entries. Its single commits may do more, such as rewording an
entry that now stands next to one of main.

A rebase that may stop for its user has no such check, and adds ``%L``, the length of conflict markers. Then each commit
may only add entries, and any other conflict is marked as Git marks it.

Git's ``union`` driver would also keep a new release heading, and both versions of a reworded entry.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from synapse_git.merging import changelogs


def main(base: Path, ours: Path, theirs: Path) -> int:
    """Write the result to ``ours``. Returns 1 for a conflict."""
    merged = changelogs.merge(base.read_bytes(), ours.read_bytes(), theirs.read_bytes())
    if merged is None:
        return 1
    ours.write_bytes(merged)
    return 0


def merge_or_mark(base: Path, ours: Path, theirs: Path, marker_size: str) -> int:
    """Write Git's merge to ``ours``, unless only new entries conflict. Returns 1 for a conflict."""
    merged = changelogs.with_both_entries(base.read_bytes(), ours.read_bytes(), theirs.read_bytes())
    labels = ("-L", "HEAD", "-L", "parent", "-L", "your commit")
    command = ["git", "merge-file", f"--marker-size={marker_size}", *labels, str(ours), str(base), str(theirs)]
    if subprocess.call(command) == 0:
        return 0
    if merged is None:
        return 1
    ours.write_bytes(merged)
    return 0


if __name__ == "__main__":
    base, ours, theirs = map(Path, sys.argv[1:4])
    sys.exit(merge_or_mark(base, ours, theirs, sys.argv[4]) if sys.argv[4:] else main(base, ours, theirs))
