"""Follow a file through the renames that Git finds between two commits."""

from __future__ import annotations

from functools import cache

from synapse_git.base import repo_paths
from synapse_git.repo import git, uncommitted
from synapse_git.repo.git_objects import GitObjects

_ONLY_RENAMES = ("-z", "--name-status", "--find-renames", "--diff-filter=R")
_EACH_COMMIT = (*git.LOG, "--reverse", "--topo-order", "--format=")


class CommittedRenames:
    """For one command in the checkout at ``root``, since it caches Git's answers."""

    def __init__(self, root: str, objects: GitObjects) -> None:
        self._root = root
        self._objects = objects
        self._renames = cache(self._read_renames)

    def follow(self, path: str, old: str, new: str) -> str:
        """The last name, up to the commit ``new``, of the file at ``path`` in ``old`` or a later commit.

        ``new`` may have deleted it. Raises: CheckoutError.
        """
        if not (old and new) or old == new:
            return path
        # Between the two ends alone, Git misses a rename if later commits have rewritten the file.
        name = path
        for old_name, new_name in self._renames(*_EACH_COMMIT, f"{old}..{new}"):
            if old_name == name:
                name = new_name
        if self._objects.entry(new, name):
            return name
        # The log lacks the renames of a merge, and those that a switch or a reset has taken back.
        return dict(self._renames("diff-tree", "-r", old, new)).get(path, name)

    def _read_renames(self, *command: str) -> list[tuple[str, str]]:
        fields = uncommitted.ask(self._root, [*command, *_ONLY_RENAMES, "--"]).split(b"\0")
        paths = [repo_paths.from_bytes(field) for field in fields if field]
        return list(zip(paths[1::3], paths[2::3], strict=True))
