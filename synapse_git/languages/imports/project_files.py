"""The files of one version of a project, as far as resolving an import needs them."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator
from typing import Protocol

from synapse_git.languages.symbols import Declarations

JVM_ENDINGS = (".java", ".kt", ".groovy", ".scala")
LANDMARKS = ("package.json", "go.mod", "Cargo.toml", "__init__.py", *JVM_ENDINGS)
"""The endings of the files that an import can lead to from anywhere in the project."""


class ProjectFiles(Protocol):
    """Paths are relative to the root. Methods may raise `CheckoutError`."""

    def has(self, path: str) -> bool: ...

    def read(self, path: str) -> bytes:
        """Empty if there is no such file."""

    def declarations(self, path: str) -> Declarations | None:
        """None if the file does not parse."""

    def in_directory(self, directory: str) -> Iterable[str]:
        """The paths directly in it. They may include some that `has` denies."""

    def landmarks(self) -> Iterable[str]:
        """The paths that end in one of `LANDMARKS`, and possibly others. This may be slow."""


def join(*parts: str) -> str:
    """A normalised path, which is '' for the root."""
    path = posixpath.normpath(posixpath.join(*parts))
    return "" if path == "." else path


def directories(path: str) -> Iterator[str]:
    """Those above a file, the nearest first, down to '' for the root."""
    while path:
        path = path.rpartition("/")[0]
        yield path
