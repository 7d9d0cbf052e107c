"""The merge driver that `land` gives Git for changelogs: ``python -m`` this module with ``%O %A %B %L MODE``.

In the mode `STRICT`, a conflict is resolved only if both sides have only added entries.
In the mode `CHECKED`, `land` has already found that the branch as a whole only adds entries. Its single commits may
then do more, such as rewording an entry that now stands next to one of main.

Any other conflict is marked as Git marks it. Git's ``union`` driver would also keep a new release heading, and both
versions of a reworded entry.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from synapse_git.merging import changelogs

STRICT, CHECKED = "strict", "checked"


def main(base: Path, ours: Path, theirs: Path, marker_size: str, mode: str) -> int:
    """Write the result to ``ours``. Returns 1 for a conflict."""
    merge = changelogs.merge if mode == CHECKED else changelogs.with_both_entries
    merged = merge(base.read_bytes(), ours.read_bytes(), theirs.read_bytes())
    if merged is None or mode == STRICT:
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
    # A `land` of 0.16.0 that runs during an upgrade names no mode, and passes %L only for the strict one.
    marker_size, mode = [*sys.argv[4:], STRICT][:2] if sys.argv[4:] else ["7", CHECKED]
    sys.exit(main(base, ours, theirs, marker_size, mode))
