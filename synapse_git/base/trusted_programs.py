"""Find the programs that the hub (our background server) may safely start.

An agent can write to a checkout, and could put a fake `git` there for the hub to run. So programs are found only by
absolute paths, and never inside a checkout.
"""

import os
import time
from collections.abc import Mapping
from functools import lru_cache

from synapse_git.base import layout, processes

# How long to cache whether a path is in a checkout. The answer can change, since a directory can become a checkout. But
# checking all of PATH for each Git call would cost a millisecond.
_CACHED_S = 10.0


def search_path(env: Mapping[str, str]) -> str:
    """Return the PATH of ``env`` without entries that are empty, relative, or inside a checkout."""
    return ":".join(filter(_is_trusted, env.get("PATH", os.defpath).split(":"))) or os.defpath


def find(name: str, env: Mapping[str, str]) -> str:
    """Return the absolute path of a program on the `search_path`, or ''. Symlinks into a checkout are skipped."""
    paths = (f"{directory}/{name}" for directory in search_path(env).split(":"))
    return next((path for path in paths if os.access(path, os.X_OK) and os.path.isfile(path) and _is_trusted(path)), "")


def with_program_of(pid: int, name: str, env: Mapping[str, str]) -> dict[str, str]:
    """Return a copy of ``env``. If the process ``pid`` runs the program ``name``, append that program's folder to PATH.

    A desktop app may bring its own copy of the program, which is not on PATH.
    """
    folder, running = os.path.split(processes.executable(pid))
    if running != name:
        return dict(env)
    return {**env, "PATH": f"{env.get('PATH', os.defpath)}:{folder}"}


def _is_trusted(path: str) -> bool:
    return path.startswith("/") and not _is_in_checkout(path, time.monotonic() // _CACHED_S)


@lru_cache(maxsize=256)
def _is_in_checkout(path: str, _period: float) -> bool:
    """Return true if ``path`` or its target is in a checkout. ``_period`` only makes the cache expire."""
    return any(any(layout.projects_around(spelling)) for spelling in {path, os.path.realpath(path)})
