"""Name this process's Python in a way that survives an upgrade, for hooks, the service, and the hub's restart."""

import os
import sys

from synapse_git.base import homebrew


def path() -> str:
    """Return this interpreter as ``python3``, even if it was started as ``python3.15``.

    Keep the original name if the interpreter's folder has no ``python3``. Outside a virtual environment, also keep it
    if ``python3`` is a different interpreter, which may lack our packages.
    """
    python = homebrew.stable_path(sys.executable)
    usual = os.path.dirname(python) + "/python3"
    is_virtual = sys.prefix != sys.base_prefix
    has_our_packages = os.path.exists(usual) and (is_virtual or os.path.samefile(usual, python))
    return usual if has_our_packages else python
