"""Define the access to a project's files that is needed to resolve imports."""

import posixpath
from collections.abc import Iterable, Iterator
from typing import Protocol

from synapse_git.languages.symbols import Declarations

JVM_ENDINGS = (".java", ".kt", ".groovy", ".scala")
LANDMARKS = ("package.json", "go.mod", "Cargo.toml", "__init__.py", *JVM_ENDINGS)
"""The path endings of "landmarks": the files that an import can lead to from anywhere in the project."""


class ProjectFiles(Protocol):
    """The files in one version of a project. Paths are relative to its root. Methods may raise `CheckoutError`."""

    def has(self, path: str) -> bool: ...

    def read(self, path: str) -> bytes:
        """Return the file's content, or b'' if there is no such file."""

    def declarations(self, path: str) -> Declarations | None:
        """Return what the file defines and imports, or None if it does not parse."""

    def in_directory(self, directory: str) -> Iterable[str]:
        """Return the paths directly in ``directory``. They may include paths for which `has` is false."""

    def landmarks(self) -> Iterable[str]:
        """Return the paths that end in one of `LANDMARKS`, and possibly others. This may be slow."""


def join(*parts: str) -> str:
    """Join and normalise a path. The project's root is ''."""
    path = posixpath.normpath(posixpath.join(*parts))
    return "" if path == "." else path


def directories(path: str) -> Iterator[str]:
    """Yield the directories above a file, nearest first. The last is '' for the root."""
    while path:
        path = path.rpartition("/")[0]
        yield path
