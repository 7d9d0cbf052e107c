"""Small JSON files that carry their format's version in the field ``format``.

A file of a newer format is never read, replaced or deleted. A damaged one counts as missing.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import CheckoutError


class NewerFile(CheckoutError):
    """A newer release wrote the file. The text names it, and says how to go on."""


class Format(NamedTuple):
    """One kind of file. ``version``: the newest that this release reads, and the one that it writes."""

    version: int
    max_bytes: int

    def read(self, path: str) -> dict[str, Any]:
        """Empty if the file is missing or damaged. One without a marker has version 1. Raises: NewerFile."""
        try:
            document = json.loads(files.read(path, self.max_bytes))
        except (OSError, ValueError, RecursionError):
            return {}
        if not isinstance(document, dict):
            return {}
        found = document.pop("format", 1)
        if not isinstance(found, int | float):
            return {}
        if found > self.version:
            raise NewerFile(
                f"{repo_paths.show(path)} has format {found}, and this synapse-git reads up to {self.version}. "
                f"It is untouched. Install the newer synapse-git again, or delete it: rm {texts.shell(path)}"
            )
        return document

    def encode(self, fields: Mapping[str, Any]) -> bytes:
        return json.dumps({"format": self.version, **fields}).encode()

    def write(self, path: str, fields: Mapping[str, Any], *, sync: bool = True) -> None:
        """Only the user can read the file. Raises: NewerFile, OSError."""
        self.read(path)
        files.write(path, self.encode(fields), 0o600, sync=sync)

    def remove(self, path: str) -> None:
        """Raises: NewerFile, OSError."""
        self.read(path)
        files.remove(path)

    def expire(self, folder: str, age_s: float, is_in_use: Callable[[str], bool] = lambda _: False) -> None:
        """Delete the files that are older than that, drafts included. Raises: OSError.

        ``is_in_use``: gets the path of an old file, and can spare it. A session can outlast any age in a long sleep.
        """
        for name in os.listdir(folder):
            path = f"{folder}/{name}"
            with suppress(NewerFile):
                if files.written_at(path) < time.time() - age_s and not is_in_use(path):
                    self.remove(path)

    def refusals(self, *paths: str) -> list[str]:
        """One message for each of the files that has a newer format."""
        found = []
        for path in paths:
            try:
                self.read(path)
            except NewerFile as error:
                found.append(str(error))
        return found


def in_folder(folder: str) -> list[str]:
    """The paths of its files, without drafts. Empty if there is no such folder."""
    names = os.listdir(folder) if os.path.isdir(folder) else []
    return [f"{folder}/{name}" for name in sorted(names) if not name.endswith(files.DRAFT)]
