"""Record the repositories in which the hub may run any Git filter or merge driver.

The hub (our background server) runs outside the agents' sandboxes. An agent can create a repository with a filter of
its choice and a copy of our hooks, so nothing inside a repository proves that the user wants it protected. The record
is in the state directory, which a sandbox cannot write.

A record names the repository's id and the inode of its git dir. So it follows a repository that is renamed, or moved on
the same disk, and covers its linked worktrees. It covers neither a copy, nor a new repository at the same path.
"""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress

from synapse_git.base import files, hub_process, layout
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_git.repo import checkout_ids

_RECORD = Format(version=1, max_bytes=1 << 16)


def add(env: Mapping[str, str], common_dir: str) -> None:
    """Trust the repository with this shared git dir. Raises: CheckoutError, OSError."""
    path, status = os.path.realpath(common_dir), os.stat(common_dir)
    record = f"{_make_folder(env)}/{checkout_ids.ensure(path, 'repository')}-{status.st_ino}.json"
    _RECORD.write(record, {"device": status.st_dev, "path": path})


def has(env: Mapping[str, str], common_dir: str) -> bool:
    """Return true if the repository is trusted. A record that cannot be read counts as missing."""
    try:
        path, status = os.path.realpath(common_dir), os.stat(common_dir)
        record = _RECORD.read(f"{_folder(env)}/{checkout_ids.lookup(path, 'repository')}-{status.st_ino}.json")
    except CheckoutError, OSError:
        return False
    # An inode is unique only on its device. But a reboot may renumber the devices, so the same path is enough too.
    return record.get("device") == status.st_dev or record.get("path") == path


def migrate(env: Mapping[str, str], known_roots: Iterable[str]) -> None:
    """Trust the checkouts that the hub knew before it kept these records. Only the first call does anything.

    Raises: NewerFile, OSError.
    """
    marker = f"{_make_folder(env)}/migrated.json"
    if os.path.exists(marker):
        return
    for root in known_roots:
        with suppress(CheckoutError, OSError):  # the checkout may be gone
            add(env, layout.common_dir(layout.git_dir_of(root)))
    _RECORD.write(marker, {})


def approval_id(common_dir: str) -> str:
    """Return the id under which the user approves that an agent's `install` trusts this repository."""
    return f"trust {os.path.realpath(common_dir)}"


def _folder(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/trusted"


def _make_folder(env: Mapping[str, str]) -> str:
    return files.make_private_folder(_folder(env))
