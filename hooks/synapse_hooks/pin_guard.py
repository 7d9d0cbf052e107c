"""``python -m synapse_hooks.pin_guard ROOT``: the hub runs this before an agent changes ``core.hooksPath``."""

from __future__ import annotations

import os
import sys

from synapse_git.base.errors import SynapseError
from synapse_hooks.git import install

if __name__ == "__main__":
    try:
        install.pin(sys.argv[1], os.environ)
    except (SynapseError, OSError) as error:
        sys.exit(str(error))
