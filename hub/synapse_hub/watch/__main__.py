"""An entry point that only hubs before 0.6.0 use.

Such a hub runs ``python -I -m synapse_hub.watch`` as its watcher process, even after its files have been upgraded.
"""

from __future__ import annotations

import os
import sys

from synapse_hub import upgrade

if __name__ == "__main__" and not upgrade.replace_older_parent(os.environ):
    # Stay alive until stdin closes. If this process ended first, the old hub would start another.
    for _ in sys.stdin.buffer:
        pass
