"""Find the file that a settings file was copied from, as by ``cp .env.example .env``."""

import os
from contextlib import suppress

from synapse_git.base import files


def siblings(root: str, path: str) -> list[str]:
    """List the other paths in the directory of ``path``. The list is empty if the directory cannot be read."""
    directory, own_name = os.path.split(path)
    names = files.names_in(os.path.join(root, directory))
    return [os.path.join(directory, name) for name in names if name != own_name]


def identical_siblings(root: str, path: str, content: bytes) -> set[str]:
    """Return the other files in the directory of ``path`` that currently have this content."""
    identical = set()
    for sibling in siblings(root, path):
        full = os.path.join(root, sibling)
        with suppress(OSError):
            if os.lstat(full).st_size == len(content) and files.read(full, len(content)) == content:
                identical.add(sibling)
    return identical
