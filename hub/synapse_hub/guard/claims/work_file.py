"""Store the `Work` of this machine's claims, so that it outlasts the hub."""

import threading
from contextlib import suppress

import msgspec

from synapse_git.base.versioned_files import Format, NewerFile
from synapse_git.claimed_work.tracking import Work
from synapse_git.repo.branch_refs import LOCAL
from synapse_hub.core.claim import TaskKey

_FORMAT = Format(version=1, max_bytes=64 << 20)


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

    def read(self) -> dict[TaskKey, dict[str, Work]]:
        """Return each claim's work by repository. A damaged file counts as empty."""
        stored = []
        with suppress(NewerFile, msgspec.ValidationError):
            stored = msgspec.convert(_FORMAT.read(self._path).get("claims", []), list[tuple[TaskKey, dict[str, Work]]])
        for key, works in stored:
            self._note(key, works)
        return dict(stored)

    def put(self, key: TaskKey, works: dict[str, Work]) -> None:
        """Save a claim's work, or forget the claim if ``works`` is empty. A full disk does not stop the proofs."""
        with self._lock, suppress(NewerFile, OSError):
            before = self._saved.get(key)
            self._note(key, works)
            if before != self._saved.get(key):
                _FORMAT.write(self._path, {"claims": [*self._saved.items()]})

    def _note(self, key: TaskKey, works: dict[str, Work]) -> None:
        refs = (*(work.granted_on, *work.branches) for work in works.values())
        self.branches[key] = {ref.removeprefix(LOCAL) for ref in refs if ref.startswith(LOCAL)}
        self._saved[key] = msgspec.to_builtins(works)
        if not works:
            del self._saved[key], self.branches[key]
