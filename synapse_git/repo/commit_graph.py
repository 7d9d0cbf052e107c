"""Answer many questions about the ancestry of a few commits from memory. Start at `CommitGraph`.

The module `ancestry` starts a Git process for each question. A graph starts at most three, when it is built.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator

from synapse_git.repo import ancestry, commit_lists, git


class CommitGraph:
    """The history of some commits, the "heads", down to their common ancestor, the "floor".

    ``heads`` are full ids. An empty id is ignored, and so is one that the repository lacks: `contains` is false for it
    on either side. If the heads have no common ancestor, their whole history is read. Raises: CheckoutError.
    """

    def __init__(self, repository: git.Repository, heads: Iterable[str]) -> None:
        ids = set(heads) - {""}
        present = commit_lists.ids(repository, *ids, ancestors=False, missing="skip") if ids else []
        self._parents = _parents_down_to_floor(repository, present)
        # Each head gets one bit, so that an integer, a "mask", can stand for a set of heads.
        self._bit_of_head = {head: 1 << index for index, head in enumerate(present)}
        # For each commit, the mask of the heads that contain it.
        self._containing_heads = defaultdict(int, self._bit_of_head)
        # For each mask, the newest commit that exactly those heads contain.
        self._newest_by_mask: dict[int, str] = {}
        # Children come before their parents, so one pass is enough.
        for commit, parents in self._parents.items():
            mask = self._containing_heads[commit]
            self._newest_by_mask.setdefault(mask, commit)
            for parent in parents:
                self._containing_heads[parent] |= mask

    def contains(self, head: str, commit: str) -> bool:
        """Return true if ``commit`` is ``head`` or an ancestor of it. ``head`` must be one of the heads.

        The answer may be a wrong "no" for a ``commit`` below the floor. To rule that out, make ``commit`` a head too.
        """
        return bool(self._containing_heads[commit] & self._bit_of_head.get(head, 0))

    def merge_base(self, *heads: str) -> str:
        """Return a best common ancestor of some of the graph's heads, or '' if there is none or one is missing."""
        if not all(head in self._bit_of_head for head in heads):
            return ""
        wanted = self._mask(heads)
        for mask, commit in self._newest_by_mask.items():
            if _includes(mask, wanted):
                return commit
        return ""

    def first_parents(self, head: str, until: Collection[str]) -> Iterator[tuple[str, str]]:
        """Yield ``(first parent, commit)`` from ``head`` backwards.

        Stop before the first commit that all heads in ``until`` contain. The repository must have those heads.
        """
        wanted = self._mask(until)
        commit = head
        while not _includes(self._containing_heads[commit], wanted):
            parents = self._parents.get(commit)
            if not parents:
                return
            yield parents[0], commit
            commit = parents[0]

    def _mask(self, heads: Collection[str]) -> int:
        return sum(self._bit_of_head[head] for head in set(heads))


def _parents_down_to_floor(repository: git.Repository, heads: list[str]) -> dict[str, list[str]]:
    """Return the parents of each commit from ``heads`` down to their common ancestor, with children first."""
    if not heads:
        return {}
    floor = ancestry.common_to_all(repository, heads)
    # `^FLOOR^@` excludes the floor's parents and their ancestors, but keeps the floor itself.
    below_floor = [f"^{floor}^@"] if floor else []
    return commit_lists.parents(repository, *heads, *below_floor, order="topological")


def _includes(mask: int, wanted: int) -> bool:
    """Return true if ``mask`` has all heads of ``wanted``."""
    return (mask & wanted) == wanted
