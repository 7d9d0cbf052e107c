"""Recognize the files that a merge, cherry-pick or rebase has written, while its result is still uncommitted.

Such a file is marked as written by Git, since it is not the own work of whoever ran the command.
"""

import re
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import files
from synapse_git.history.lines.writers import Cause
from synapse_git.history.recording.checkout.reading import Reading, has_content
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import ancestry, git, operations, refs

_MAX_MESSAGE_BYTES = 1 << 20


class MergeResult(NamedTuple):
    """The uncommitted result of a merge, cherry-pick or rebase.

    Attributes:
        trees: the ids of the trees or commits that Git may have written into the files.
        is_stopped: the operation has stopped and waits to be continued. If false, it was ``cherry-pick -n`` or ``merge
            --squash``.
    """

    checkout: WorkingTree
    trees: tuple[str, ...]
    is_stopped: bool

    @classmethod
    def of(cls, checkout: WorkingTree) -> MergeResult | None:
        """Return the checkout's uncommitted merge result, or None if there is none. Raises: CheckoutError."""
        git_dir = checkout.git_dir
        merged = refs.pseudo_ref(git_dir, "AUTO_MERGE")
        if merged and operations.stop_times(git_dir):
            return cls(checkout, (merged,), is_stopped=True)
        squashed = _squashed_commit(checkout)
        is_pending = bool(squashed) or refs.exists(git_dir, "MERGE_MSG")
        named = (merged, squashed) if is_pending else ()
        # Check that the objects still exist, since nothing keeps Git from pruning them.
        trees = tuple(name for name in named if name and checkout.objects.read(name, 1 << 30) is not None)
        return cls(checkout, trees, is_stopped=False) if trees else None

    def cause(self, reading: Reading, cause: Cause) -> Cause:
        """Return ``cause``, with its writer marked as Git if the file is exactly as Git wrote it.

        The result of the user's own ``cherry-pick -n`` or ``merge --squash`` stays the user's.
        """
        # ``clean`` means that the file equals HEAD's version. A writer without agents is the user.
        if reading.clean or not (self.is_stopped or cause.writer.agents):
            return cause
        for result in (self.checkout.objects.entry(tree, reading.path) for tree in self.trees):
            is_deleted = not reading.mode and bool(reading.base)
            matches_result = has_content(result, reading.stored) if result else is_deleted
            if matches_result:
                # Clear ``divide``, which would split the change among several writers.
                return cause._replace(writer=replace(cause.writer, how="git"), divide=None)
        return cause

    def written_since(self, at: float, head: str) -> str:
        """Return which of ``trees`` Git wrote into the files, or '' if Git did that before the Unix time ``at``."""
        messages = (f"{self.checkout.git_dir}/{name}" for name in ("MERGE_MSG", "SQUASH_MSG"))
        if max(map(files.written_at, messages)) < at:
            return ""
        if len(self.trees) == 1:
            return self.trees[0]
        # After a squash that could fast-forward, AUTO_MERGE is left over from an earlier merge.
        merged, squashed = self.trees
        could_fast_forward = ancestry.contains(git.offline(self.checkout.root), squashed, head)
        return squashed if could_fast_forward else merged


def _squashed_commit(checkout: WorkingTree) -> str:
    """Return the newest commit of a pending squash merge, or '' if there is none.

    The commit is read from ``SQUASH_MSG``, because a squash that could fast-forward leaves no ``AUTO_MERGE``.
    """
    message = files.read_or_empty(f"{checkout.git_dir}/SQUASH_MSG", _MAX_MESSAGE_BYTES)
    match = re.search(rb"(?m)^commit ([0-9a-f]{40,64})\b", message)
    return match[1].decode() if match else ""
