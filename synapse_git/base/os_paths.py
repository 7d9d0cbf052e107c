"""Convert between paths as `os` takes them, in the locale's encoding, and paths in JSON."""

import os

from synapse_git.base import repo_paths


def to_wire(path: str) -> repo_paths.WirePath:
    return repo_paths.to_wire(repo_paths.from_bytes(os.fsencode(path)))


def from_wire(path: repo_paths.WirePath) -> str:
    """Convert a path from JSON for use with `os`. Raises: InvalidScope, if its JSON form is malformed."""
    return os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(path)))


def full(root: str, path: str) -> str:
    """Return the path for `os` of a repository's file in the checkout at ``root``."""
    return os.path.join(root, os.fsdecode(repo_paths.to_bytes(path)))
