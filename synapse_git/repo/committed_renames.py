"""Follow a file through the renames that Git finds between two commits."""

from functools import cache

from synapse_git.repo import git, partial_clones, uncommitted
from synapse_git.repo.git_objects import GitObjects

_ONLY_RENAMES = ("-z", "--name-status", "--find-renames", "--diff-filter=R")
_EACH_COMMIT = (*git.LOG, "--reverse", "--topo-order", "--format=")


class CommittedRenames:
    """A reader of the renames that were committed in the checkout at ``root``.

    It caches Git's answers, so use an instance for only one command.
    """

    def __init__(self, root: str, objects: GitObjects) -> None:
        self._root = root
        self._objects = objects
        self._renames = cache(self._read_renames)

    def follow(self, path: str, old: str, new: str) -> str:
        """Return the last name that a file had, up to the commit ``new``. The file may be deleted in ``new``.

        ``path`` is the file's name in the commit ``old``, or in a later commit. Raises: CheckoutError.
        """
        if not (old and new) or old == new:
            return path
        # Go through the commits one by one. Say one commit renames the file, and later commits rewrite it. A single
        # diff from `old` to `new` would then miss the rename.
        name = path
        with partial_clones.skipping_missing_objects(self._objects.common_dir):
            for old_name, new_name in self._renames(*_EACH_COMMIT, f"{old}..{new}"):
                if old_name == name:
                    name = new_name
        if self._objects.entry(new, name):
            return name
        # The log lacks the renames that a merge made, and the renames that a switch or a reset has reversed. A
        # partial clone may be unable to read the log at all. So also compare the two commits directly.
        return dict(self._renames("diff-tree", "-r", old, new)).get(path, name)

    def _read_renames(self, *command: str) -> list[tuple[str, str]]:
        """Run the Git command, and return the old and new path of each rename that it lists."""
        fields = git.fields(uncommitted.ask(self._root, [*command, *_ONLY_RENAMES, "--"]))
        return list(zip(fields[1::3], fields[2::3], strict=True))
