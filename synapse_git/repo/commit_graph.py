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
        wanted = {*heads} - {""}
        present = commit_lists.ids(repository, *wanted, ancestors=False, missing="skip") if wanted else []
        # Each head gets one bit, so that an integer can stand for a set of heads.
        self._bits = {head: 1 << index for index, head in enumerate(present)}
        self._parents: dict[str, list[str]] = {}
        if present:
            floor = ancestry.common_to_all(repository, present)
            # `^FLOOR^@` excludes the floor's parents and their ancestors, but keeps the floor itself.
            below_floor = [f"^{floor}^@"] if floor else []
            self._parents = commit_lists.parents(repository, *present, *below_floor, order="topological")
        # For each commit, the bits of the heads that contain it. Children come first, so one pass is enough.
        self._within = defaultdict(int, self._bits)
        # For each set of heads, the first commit in that order that exactly those heads contain.
        self._newest_by_heads: dict[int, str] = {}
        for commit, parents in self._parents.items():
            self._newest_by_heads.setdefault(self._within[commit], commit)
            for parent in parents:
                self._within[parent] |= self._within[commit]

    def contains(self, head: str, commit: str) -> bool:
        """Return true if ``commit`` is ``head`` or an ancestor of it. ``head`` must be one of the heads.

        The answer may be a wrong "no" for a ``commit`` below the floor. To rule that out, make ``commit`` a head too.
        """
        return bool(self._within[commit] & self._bits.get(head, 0))

    def merge_base(self, *heads: str) -> str:
        """Return a best common ancestor of some of the graph's heads, or '' if there is none or one is missing."""
        if not all(head in self._bits for head in heads):
            return ""
        wanted = self._mask(heads)
        return next((commit for within, commit in self._newest_by_heads.items() if within & wanted == wanted), "")

    def first_parents(self, head: str, until: Collection[str]) -> Iterator[tuple[str, str]]:
        """Yield ``(first parent, commit)`` from ``head`` backwards.

        Stop before the first commit that all heads in ``until`` contain. The repository must have those heads.
        """
        commit, wanted = head, self._mask(until)
        while self._within[commit] & wanted != wanted and (parents := self._parents.get(commit)):
            yield parents[0], commit
            commit = parents[0]

    def _mask(self, heads: Collection[str]) -> int:
        return sum(self._bits[head] for head in set(heads))
