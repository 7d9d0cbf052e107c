"""Where the history of each repository lies: outside of it, so that it survives ``rm -rf .git``."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from contextlib import suppress

from synapse_git.base import digests, hub_process

DATABASE = "history.db"
OBJECTS = "objects"
WRITE_LOCK = "write.lock"
DAMAGED = "damaged.db"
DAMAGED_OBJECTS = "damaged-objects"


def base_folder(env: Mapping[str, str]) -> str:
    """The directory that holds all histories of this user."""
    return f"{hub_process.data_dir(env)}/history"


def folder(env: Mapping[str, str], common_dir: str) -> str:
    """It depends on the repository's path alone, so a new clone at the same place finds it."""
    real = os.path.realpath(common_dir)
    name = re.sub(r"[^\w-]", "_", os.path.basename(real.removesuffix("/.git")), flags=re.ASCII)[:40]
    return f"{base_folder(env)}/{name}-{digests.of('sha256', os.fsencode(real)).hex()[:16]}"


def stamp(path: str) -> list[tuple[int, int]]:
    """Changes with every write to the history."""
    states = []
    for suffix in ("", "-wal"):
        with suppress(OSError):
            status = os.stat(f"{path}/{DATABASE}{suffix}")
            states.append((status.st_mtime_ns, status.st_size))
    return states


def exists(path: str) -> bool:
    return os.path.exists(f"{path}/{DATABASE}")


def all_histories(env: Mapping[str, str]) -> list[str]:
    """The folders of all histories, without those that the user has moved aside."""
    return list(filter(exists, folders(env)))


def folders(env: Mapping[str, str]) -> list[str]:
    """`all_histories`, and the folders in which no new history has followed a damaged one yet."""
    parent = base_folder(env)
    try:
        return [f"{parent}/{name}" for name in sorted(os.listdir(parent)) if "." not in name]
    except OSError:
        return []
