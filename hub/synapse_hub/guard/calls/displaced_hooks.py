"""Put Git's hooks back where another tool has displaced them."""

from __future__ import annotations

import logging
import os
import subprocess
import sys
import time
from collections.abc import Mapping

from synapse_git.repo import config_places
from synapse_git.repo.checkout import Checkout

# Minimum time between two attempts in one checkout: the other tool may displace them whenever it runs.
_RETRY_S = 60.0

log = logging.getLogger("synapse_hub")


class DisplacedHooks:
    """``env`` leads to the hub's state directory."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._tried_at: dict[str, float] = {}

    def restore(self, here: Checkout) -> None:
        problem = here.displaced()
        if not problem or self._tried_at.get(here.git_dir, 0.0) > time.time() - _RETRY_S:
            return
        self._tried_at[here.git_dir] = time.time()
        command = [sys.executable, "-I", "-m", "synapse_git", "-C", here.root, "install"]
        env = config_places.users_env({**os.environ, **self._env}, here.root)
        ended = subprocess.run(command, env=env, capture_output=True, check=False)
        output = (ended.stdout or ended.stderr).decode(errors="replace")
        log.warning("%s in %s, put back: %s", problem, here.root, output)
