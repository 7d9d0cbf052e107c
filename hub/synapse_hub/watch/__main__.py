"""``python -I -m synapse_hub.watch``: a hub before 0.6.0 starts this by name, also after its files were upgraded."""

from __future__ import annotations

import os
import sys

from synapse_hub import upgrade

if __name__ == "__main__" and not upgrade.replace_older_parent(os.environ):
    for _ in sys.stdin.buffer:  # that hub would start another if this one ended first
        pass
