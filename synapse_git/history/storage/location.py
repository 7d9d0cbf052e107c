"""Locate the edit history of a repository. It is kept outside the repository, to survive ``rm -rf .git``."""

import os
import re
from collections.abc import Mapping

from synapse_git.base import digests, files, hub_process

DATABASE = "history.db"
OBJECTS = "objects"
WRITE_LOCK = "write.lock"
DAMAGED = "damaged.db"
DAMAGED_OBJECTS = "damaged-objects"


def base_folder(env: Mapping[str, str]) -> str:
    """Return the directory that holds all histories of this user."""
    return f"{hub_process.data_dir(env)}/history"


def folder(env: Mapping[str, str], common_dir: str) -> str:
    """Return the folder for the history of the repository whose common git dir is ``common_dir``.

    The folder depends only on the repository's path, so a new clone at the same path finds the same history.
    """
    real = os.path.realpath(common_dir)
    name = re.sub(r"[^\w-]", "_", os.path.basename(real.removesuffix("/.git")), flags=re.ASCII)[:40]
    return f"{base_folder(env)}/{name}-{digests.of('sha256', os.fsencode(real)).hex()[:16]}"


def stamp(path: str) -> list[tuple[int, int]]:
    """Return a value that changes with every write to the history in the folder ``path``."""
    states = []
    for suffix in ("", "-wal"):
        if status := files.stat_or_none(f"{path}/{DATABASE}{suffix}"):
            states.append((status.st_mtime_ns, status.st_size))
    return states


def exists(path: str) -> bool:
    return os.path.exists(f"{path}/{DATABASE}")


def all_histories(env: Mapping[str, str]) -> list[str]:
    """List the folders that contain a history, except those that the user has moved aside."""
    return list(filter(exists, folders(env)))


def folders(env: Mapping[str, str]) -> list[str]:
    """List the same folders as `all_histories`, plus those that have no database at present.

    A folder has no database after a damaged one was set aside, until a new history begins there.
    """
    parent = base_folder(env)
    # A name with a dot, such as NAME.damaged or NAME.newer, is a folder that the user has moved aside.
    return [f"{parent}/{name}" for name in sorted(files.names_in(parent)) if "." not in name]
