"""Find the programs that the hub may start: by absolute paths, and never in a checkout, where an agent can write."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from functools import lru_cache

from synapse_git.base import layout, processes

# A directory can become a checkout. But to look at all of PATH for each Git call would cost a millisecond.
_CACHED_S = 10.0


def search_path(env: Mapping[str, str]) -> str:
    """The PATH of ``env`` without empty and relative entries, and without those in a checkout."""
    return ":".join(filter(_is_trusted, env.get("PATH", os.defpath).split(":"))) or os.defpath


def find(name: str, env: Mapping[str, str]) -> str:
    """The absolute path of a program on the `search_path`, '' if there is none. A link into a checkout is none."""
    paths = (f"{directory}/{name}" for directory in search_path(env).split(":"))
    return next((path for path in paths if os.access(path, os.X_OK) and os.path.isfile(path) and _is_trusted(path)), "")


def with_program_of(pid: int, name: str, env: Mapping[str, str]) -> dict[str, str]:
    """Append to PATH the folder of the program ``name``, if the process runs that. An app brings its own copy."""
    folder, running = os.path.split(processes.executable(pid))
    if running != name:
        return dict(env)
    return {**env, "PATH": f"{env.get('PATH', os.defpath)}:{folder}"}


def _is_trusted(path: str) -> bool:
    return path.startswith("/") and not _is_in_checkout(path, time.monotonic() // _CACHED_S)


@lru_cache(maxsize=256)
def _is_in_checkout(path: str, _period: float) -> bool:
    return any(any(layout.projects_around(spelling)) for spelling in {path, os.path.realpath(path)})
