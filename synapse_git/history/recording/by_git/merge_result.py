"""What a merge, pick or rebase has written into the checkout, until that is committed."""

from __future__ import annotations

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
    """``trees``: the ids of trees or commits that Git may have written.

    ``is_stopped``: an operation waits for its author. Otherwise it was ``cherry-pick -n`` or ``merge --squash``.
    """

    checkout: WorkingTree
    trees: tuple[str, ...]
    is_stopped: bool

    @classmethod
    def of(cls, checkout: WorkingTree) -> MergeResult | None:
        """Raises: CheckoutError."""
        git_dir = checkout.git_dir
        merged = refs.pseudo_ref(git_dir, "AUTO_MERGE")
        if merged and operations.stop_times(git_dir):
            return cls(checkout, (merged,), is_stopped=True)
        squashed = _squashed_commit(checkout)
        is_pending = bool(squashed) or refs.exists(git_dir, "MERGE_MSG")
        named = (merged, squashed) if is_pending else ()
        # Nothing keeps these objects from being pruned.
        trees = tuple(name for name in named if name and checkout.objects.read(name, 1 << 30) is not None)
        return cls(checkout, trees, is_stopped=False) if trees else None

    def cause(self, reading: Reading, cause: Cause) -> Cause:
        """``cause``, marked as Git's if the file is as Git wrote it. What the person has picked stays the person's."""
        if reading.clean or not (self.is_stopped or cause.writer.agents):
            return cause
        for result in (self.checkout.objects.entry(tree, reading.path) for tree in self.trees):
            if has_content(result, reading.stored) if result else not reading.mode and bool(reading.base):
                return cause._replace(writer=replace(cause.writer, how="git"), divide=None)
        return cause

    def written_since(self, at: float, head: str) -> str:
        """The one of ``trees`` that Git wrote into the files, '' if it did so before that Unix time."""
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
    """The newest commit of a pending squash merge, else ''. One that could fast-forward leaves no ``AUTO_MERGE``."""
    try:
        message = files.read(f"{checkout.git_dir}/SQUASH_MSG", _MAX_MESSAGE_BYTES)
    except OSError:
        return ""
    match = re.search(rb"(?m)^commit ([0-9a-f]{40,64})\b", message)
    return match[1].decode() if match else ""
