"""Store which branches and commits belong to each claim of this machine, so that a restart does not lose that."""

import threading
from contextlib import suppress

import msgspec

from synapse_git.base.versioned_files import Format, NewerFile
from synapse_git.claimed_work.tracking import ClaimTracking
from synapse_git.repo.branch_refs import LOCAL
from synapse_hub.core.claim import TaskKey

_FORMAT = Format(version=1, max_bytes=64 << 20)
# The file lists each claim's key, with its work by the common git dir of each clone.
_StoredClaims = list[tuple[TaskKey, dict[str, ClaimTracking]]]


class WorkFile:
    """The file in the hub's ``state`` directory. Thread-safe.

    Attributes:
        branches: the names of the local branches in each claim's saved work.
    """

    def __init__(self, state: str) -> None:
        self._path = f"{state}/claim-work.json"
        self.branches: dict[TaskKey, set[str]] = {}
        self._lock = threading.Lock()
        self._saved: dict[TaskKey, object] = {}

    def read(self) -> dict[TaskKey, dict[str, ClaimTracking]]:
        """Return each claim's work by clone. A damaged file counts as empty."""
        stored = []
        with suppress(NewerFile, msgspec.ValidationError):
            document = _FORMAT.read(self._path)
            stored = msgspec.convert(document.get("claims", []), _StoredClaims)
        for key, work_by_clone in stored:
            self._set_in_memory(key, work_by_clone)
        return dict(stored)

    def put(self, key: TaskKey, work_by_clone: dict[str, ClaimTracking]) -> None:
        """Save a claim's work, or forget the claim if it has none. A failure to write is ignored."""
        with self._lock, suppress(NewerFile, OSError):
            before = self._saved.get(key)
            self._set_in_memory(key, work_by_clone)
            if before != self._saved.get(key):
                _FORMAT.write(self._path, {"claims": [*self._saved.items()]})

    def _set_in_memory(self, key: TaskKey, work_by_clone: dict[str, ClaimTracking]) -> None:
        if not work_by_clone:
            self._saved.pop(key, None)
            self.branches.pop(key, None)
            return
        refs = []
        for work in work_by_clone.values():
            refs += [work.granted_on, *work.branches]
        self.branches[key] = {ref.removeprefix(LOCAL) for ref in refs if ref.startswith(LOCAL)}
        self._saved[key] = msgspec.to_builtins(work_by_clone)
