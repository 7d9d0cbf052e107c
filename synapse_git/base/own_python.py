"""Name this process's Python in a way that survives an upgrade, for hooks, the service, and the hub's restart."""

from __future__ import annotations

import os
import sys

from synapse_git.base import homebrew


def path() -> str:
    """Return this interpreter as ``python3``, even if it was started as ``python3.15``.

    Outside a virtual environment, ``python3`` may be another version, which lacks our packages. The name stays then.
    """
    python = homebrew.stable_path(sys.executable)
    usual = os.path.dirname(python) + "/python3"
    is_virtual = sys.prefix != sys.base_prefix
    has_our_packages = os.path.exists(usual) and (is_virtual or os.path.samefile(usual, python))
    return usual if has_our_packages else python
