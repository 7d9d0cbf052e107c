"""Record which tree a `synapse-git alone` command ran on, and how the command ended.

`alone` runs a command, usually the tests, in a private copy of the checkout that has only the chosen writers' changes.
A "writer" is an agent or the user. `commit --if-tested` reads the record to check that the commit matches the tested
tree.

A record is stored beside its private copy, since a sandbox may allow writing nowhere else.
"""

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
# A marker file beside the records. A run is "overtaken" if another commit has moved HEAD since the run began. The file
# holds the start time of the first overtaken run since `--if-tested` last passed.
_OVERTAKEN = ".overtaken"


class RunRecord(msgspec.Struct, frozen=True):
    """One run of a command under `alone`. Times are in Unix seconds.

    Attributes:
        tree: the content of the copy when the command started.
        submodules: the submodules in which the copy also had uncommitted changes.
        status: the exit status. None while the command runs, or if `alone` was killed.
        written: the files that the command changed or created.
        changed: the files in ``written`` that already existed when the command started.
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
    """Store the record of a run in ``folder``, the folder of the private copy.

    ``caller`` is the agent that started the run, or '' for the user. Raises: OSError.
    """
    files.write(_record_path(folder, caller), msgspec.json.encode(record), 0o600)


def latest(env: Mapping[str, str], tree: WorkingTree, writers: Sequence[str], caller: str) -> RunRecord | None:
    """Return the latest run on the changes of ``writers``, or None if there is none.

    Only a run that ``caller`` or one of the writers started counts. Somebody else's `alone --of` may have run any
    command.

    Raises:
        CheckoutError: if the record is unreadable.
    """
    folders = places.existing(env, tree.common_dir, tree.root, writers)
    # When the caller runs a plain `alone`, the copy also includes the writers whose changes the caller builds on. So
    # the run may be stored under the caller's name only.
    if caller in writers and len(writers) > 1:
        folders += places.existing(env, tree.common_dir, tree.root, [caller])
    paths = []
    for folder in folders:
        paths += [_record_path(folder, name) for name in {caller, *writers}]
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
    """Record that another commit has moved HEAD since ``run`` began.

    Return true if the same has happened to an earlier run.
    """
    started = str(run.started_at).encode()
    # Ignore errors, because the result only decides which advice is printed.
    with suppress(OSError):
        for folder in places.existing(env, tree.common_dir, tree.root, writers):
            if os.path.exists(marker := f"{folder}/{_OVERTAKEN}"):
                return mirror.read(marker) != started
            files.write(marker, started, 0o600, sync=False)
    return False


def forget_overtaken(env: Mapping[str, str], tree: WorkingTree, writers: Sequence[str]) -> None:
    """Delete the marker that `note_overtaken` has written."""
    for folder in places.existing(env, tree.common_dir, tree.root, writers):
        with suppress(OSError):
            os.unlink(f"{folder}/{_OVERTAKEN}")


def _record_path(folder: str, caller: str) -> str:
    return f"{folder}/.run-{hashlib.sha256(os.fsencode(caller)).hexdigest()[:16]}.json"
