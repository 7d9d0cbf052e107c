"""Keep synapse-git's Git hooks active in a repository whose ``core.hooksPath`` is about to change.

The hub runs ``python -m synapse_hooks.pin_guard ROOT`` before an agent changes that setting.
"""

import os
import sys

from synapse_git.base.errors import SynapseError
from synapse_hooks.git import install

if __name__ == "__main__":
    try:
        install.pin(sys.argv[1], os.environ)
    except (SynapseError, OSError) as error:
        sys.exit(str(error))
