"""Record on which tree `alone` ran, and how it ended.

A record lies beside its private copy, since a sandbox may allow writing nowhere else.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress

import msgspec

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.isolation.alone import places
from synapse_git.isolation.alone.planned_tree import PlannedTree
from synapse_git.isolation.files import mirror

_VERSION = 1
# Beside the records: the start of the first run that a commit has overtaken since `--if-tested` last passed.
_OVERTAKEN = ".overtaken"


class RunRecord(msgspec.Struct, frozen=True):
    """One command under `alone`. Times are in Unix seconds.

    ``tree``: what the copy had at the start. ``submodules``: those in which it had uncommitted changes too.
    ``status``: None while the command runs, or if `alone` was killed.
    ``written``: the files that it changed or created. ``changed``: those of them that the copy had at the start.
    """

    tree: PlannedTree
    started_at: float
    submodules: Sequence[bytes] = ()
    status: int | None = None
    ended_at: float = 0.0
    written: Sequence[bytes] = ()
    changed: Sequence[bytes] = ()
    version: int = _VERSION


def save(folder: str, caller: str, record: RunRecord) -> None:
    """Store a run in the copy at ``folder``. ``caller``: the agent that ran it, '' for the person. Raises: OSError."""
    files.write(_file(folder, caller), msgspec.json.encode(record), 0o600)


def latest(env: Mapping[str, str], tree: WorkingTree, writers: Sequence[str], caller: str) -> RunRecord | None:
    """Find the last run for ``writers`` that they or ``caller`` started. Raises: CheckoutError, if it is unreadable.

    A third party's `alone --of` does not count: it may have run anything.
    """
    folders = places.existing(env, tree.common_dir, tree.root, writers)
    if caller in writers and len(writers) > 1:  # its plain `alone` includes those that it builds on
        folders += places.existing(env, tree.common_dir, tree.root, [caller])
    paths = []
    for folder in folders:
        paths += [_file(folder, name) for name in {caller, *writers}]
    path = max(filter(os.path.lexists, paths), key=files.written_at, default=None)
    if path is None:
        return None
    try:
        record = msgspec.json.decode(mirror.read(path), type=RunRecord)
    except (OSError, msgspec.DecodeError) as error:
        raise CheckoutError(f"{repo_paths.show(path)} is damaged") from error
    if record.version != _VERSION:
        raise CheckoutError(f"{repo_paths.show(path)} is from another release")
    return record


def note_overtaken(env: Mapping[str, str], tree: WorkingTree, writers: Sequence[str], run: RunRecord) -> bool:
    """Remember that another commit has overtaken ``run``. Returns whether that happened to an earlier run too."""
    started = str(run.started_at).encode()
    with suppress(OSError):  # it only serves advice
        for folder in places.existing(env, tree.common_dir, tree.root, writers):
            if os.path.exists(marker := f"{folder}/{_OVERTAKEN}"):
                return mirror.read(marker) != started
            files.write(marker, started, 0o600, sync=False)
    return False


def forget_overtaken(env: Mapping[str, str], tree: WorkingTree, writers: Sequence[str]) -> None:
    """Make `note_overtaken` start over."""
    for folder in places.existing(env, tree.common_dir, tree.root, writers):
        with suppress(OSError):
            os.unlink(f"{folder}/{_OVERTAKEN}")


def _file(folder: str, caller: str) -> str:
    return f"{folder}/.run-{hashlib.sha256(os.fsencode(caller)).hexdigest()[:16]}.json"
