"""What the person has seen, or was notified of. The marks are in the state directory, so they outlast the hub."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.base import digests, files, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=1 << 20)
_MAX_MARKS = 5000
_LOCK_TIMEOUT_S = 2.0


class Marks(NamedTuple):
    """One file of marks. Each maps the `key` of a subject to a Unix time, and covers what happened until then."""

    name: str

    def read(self, env: Mapping[str, str]) -> dict[str, float]:
        """A damaged or newer file counts as empty, so that nothing is hidden."""
        try:
            return {str(subject): float(at) for subject, at in FORMAT.read(self.path(env))["marks"].items()}
        except (NewerFile, AttributeError, LookupError, TypeError, ValueError):
            return {}

    def add(self, env: Mapping[str, str], new: Mapping[str, float]) -> None:
        """Only the latest few thousand are kept. Raises: CheckoutError."""
        path = self.path(env)
        folder = os.path.dirname(path)
        try:
            os.makedirs(folder, mode=0o700, exist_ok=True)
            with files.locked(folder, _LOCK_TIMEOUT_S):
                marks = self.read(env)
                for subject, at in new.items():
                    marks[subject] = max(at, marks.pop(subject, at))
                FORMAT.write(path, {"marks": dict([*marks.items()][-_MAX_MARKS:])})
        except OSError as error:
            raise CheckoutError(f"{path} cannot be written: {error.strerror}") from error

    def path(self, env: Mapping[str, str]) -> str:
        return f"{hub_process.state_dir(env)}/marks/{self.name}.json"


SEEN = Marks("seen")
NOTIFIED = Marks("notified")


def key(*parts: object) -> str:
    """Identifies a subject without naming it. ``parts``: anything that JSON can hold."""
    return digests.of("sha256", json.dumps(parts).encode()).hex()[:16]


def key_of_warnings(repository: str) -> str:
    """Of the warnings in `status` about past events that are no items of `needs_you`. '' stands for all."""
    return key("warnings", repository)
