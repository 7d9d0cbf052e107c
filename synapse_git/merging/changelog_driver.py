"""The merge driver that `land` gives Git for changelogs: ``python -m`` this module with ``%O %A %B``.

`land` has checked that the branch as a whole only adds entries. Its single commits may do more, such as rewording an
entry that now stands next to one of main.

Git's ``union`` driver would also keep a new release heading, and both versions of a reworded entry.
"""

from __future__ import annotations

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


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])))
