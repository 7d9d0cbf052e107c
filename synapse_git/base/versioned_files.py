"""Read and write small JSON files that store the version of their format in the field ``format``.

A file in a newer format than this release knows is never read, replaced or deleted. A damaged file counts as missing.
"""

import json
import os
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple
lazy import logging

lazy import msgspec

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import CheckoutError


class NewerFile(CheckoutError):
    """A newer release wrote the file. The message names the file, and tells the user what to do."""


class Format(NamedTuple):
    """One kind of file. This release writes the format ``version``, and reads formats up to ``version``."""

    version: int
    max_bytes: int

    def read(self, path: str) -> dict[str, Any]:
        """Return the file's fields, or {} if the file is missing or damaged.

        A file without a ``format`` field has version 1. Raises: NewerFile.
        """
        document = read_object(path, self.max_bytes)
        file_version = document.pop("format", 1)
        if not isinstance(file_version, int | float):
            return {}
        if file_version > self.version:
            raise NewerFile(
                f"{repo_paths.show(path)} has format {file_version}, and this synapse-git reads up to {self.version}. "
                f"It is untouched. Install the newer synapse-git again, or delete it: rm {texts.shell(path)}"
            )
        return document

    def read_or_empty(self, path: str) -> dict[str, Any]:
        """Return the fields like `read`, but none if a newer release has written the file."""
        with suppress(NewerFile):
            return self.read(path)
        return {}

    def encode(self, fields: Mapping[str, Any]) -> bytes:
        return json.dumps({"format": self.version, **fields}).encode()

    def write(self, path: str, fields: Mapping[str, Any], *, sync: bool = True) -> None:
        """Write the file so that only the user can read it. Raises: NewerFile, OSError."""
        # Read the file only to raise `NewerFile`.
        self.read(path)
        files.write(path, self.encode(fields), 0o600, sync=sync)

    def remove(self, path: str) -> None:
        """Delete the file unless it has a newer format. Raises: NewerFile, OSError."""
        # Read the file only to raise `NewerFile`.
        self.read(path)
        files.remove(path)

    def load[Contents](self, path: str, kind: type[Contents]) -> Contents | None:
        """Read a file that the hub can do without. Return None if it is missing, damaged or newer."""
        try:
            return msgspec.convert(fields, kind) if (fields := self.read(path)) else None
        except (NewerFile, msgspec.ValidationError) as error:
            logging.getLogger("synapse_hub").warning("%s is ignored: %s", path, error)
            return None

    def store(self, path: str, contents: msgspec.Struct | None) -> bool:
        """Write a file for `load`, or remove it for None. Return false if the caller should try again later."""
        try:
            # A newer file stays as it is, and trying again would not change that.
            with suppress(NewerFile):
                if contents:
                    self.write(path, msgspec.to_builtins(contents))
                else:
                    self.remove(path)
        except OSError as error:
            logging.getLogger("synapse_hub").warning("%s cannot be written: %s", path, error)
            return False
        return True

    def expire(self, folder: str, age_s: float, is_in_use: Callable[[str], bool] = lambda _: False) -> None:
        """Delete the files in ``folder`` that are older than ``age_s``, including temporary files.

        ``is_in_use`` is called with the path of each old file, and returns true to keep it. For example, a session's
        file can reach any age while the machine sleeps, although the session is still open.

        Raises: OSError.
        """
        for name in os.listdir(folder):
            path = f"{folder}/{name}"
            with suppress(NewerFile):
                if files.written_at(path) < time.time() - age_s and not is_in_use(path):
                    self.remove(path)

    def refusals(self, *paths: str) -> list[str]:
        """Return an error message for each of the files that has a newer format."""
        messages = []
        for path in paths:
            try:
                self.read(path)
            except NewerFile as error:
                messages.append(str(error))
        return messages


def read_object(path: str, max_bytes: int) -> dict[str, Any]:
    """Return the JSON object in the file, or {} if the file is missing or has anything else."""
    try:
        document = json.loads(files.read(path, max_bytes))
    except OSError, ValueError, RecursionError:
        return {}
    return document if isinstance(document, dict) else {}


def in_folder(folder: str) -> list[str]:
    """Return the paths of the files in ``folder``, except temporary files. A missing folder has none."""
    names = os.listdir(folder) if os.path.isdir(folder) else []
    return [f"{folder}/{name}" for name in sorted(names) if not name.endswith(files.DRAFT)]
