"""Remember what the user has seen, or has been notified of.

A "mark" is a key for some subject, such as a failed landing, with a Unix time. It covers what happened to that subject
up to that time. Marks are stored in the state directory, so they survive a restart of the hub.
"""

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
    """One file of marks, which maps each subject's `key` to a Unix time."""

    name: str

    def read(self, env: Mapping[str, str]) -> dict[str, float]:
        """Return the marks. A damaged file or a newer format counts as empty, so that nothing is hidden by mistake."""
        try:
            return {str(subject): float(at) for subject, at in FORMAT.read(self.path(env))["marks"].items()}
        except NewerFile, AttributeError, LookupError, TypeError, ValueError:
            return {}

    def add(self, env: Mapping[str, str], new: Mapping[str, float]) -> None:
        """Store the ``new`` marks. Only the latest few thousand marks are kept. Raises: CheckoutError."""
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
    """Return a hash that identifies a subject without revealing it. ``parts`` may be anything that JSON can hold."""
    return digests.of("sha256", json.dumps(parts).encode()).hex()[:16]


def key_of_warnings(repository: str) -> str:
    """Return the key for the warnings in `status` about past events that are not items of `needs_you`.

    If ``repository`` is '', the key covers all repositories.
    """
    return key("warnings", repository)
