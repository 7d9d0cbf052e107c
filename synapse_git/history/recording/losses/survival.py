"""Does an undone change survive somewhere: in another file, in the stash, or on a branch?

Refs of other tools, such as jj's or those of checkpoints, do not count: users do not know to look there.
"""

from __future__ import annotations

import stat
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.recording.checkout.stashes import MAX_STASHES, StashCommit, read_commit
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage.file_owners import content_of
from synapse_git.repo import commit_lists, git, ref_lists
from synapse_git.repo.git_objects import GITLINK, TreeEntry

_MAX_COMMITS = 30
# Commits have whole seconds.
_DATE_STEP_S = 2.0


class Divided(NamedTuple):
    """Changes that were found somewhere, and those that were not."""

    found: list[Undone]
    missing: list[Undone]


def divide(hunks: Iterable[Undone], added: Counter[bytes], removed: Counter[bytes]) -> Divided:
    """Which parts of ``hunks`` are in a change that adds and removes these lines. An edited line counts as there."""
    result = Divided([], [])
    for hunk in hunks:
        if not hunk.is_in(added, removed):
            result.missing.append(hunk)
            continue
        rest = [text for text in hunk.added if not added[text]]
        if rest:
            others = [text for text in added.keys() - hunk.added if text[:1] != b"\0"]
            edited = {index for index, _ in line_matching.similar_pairs(rest, others)}
            rest = [text for index, text in enumerate(rest) if index not in edited]
        left = Undone(hunk.owners, tuple(rest), tuple(text for text in hunk.removed if not removed[text]))
        result.found.append(hunk)
        result.missing.extend([left] if left.size else [])
    if result.found:  # blank lines and brackets go with the rest
        result.found.extend(hunk for hunk in result.missing if not hunk.size)
    return Divided(result.found, [hunk for hunk in result.missing if hunk.size or not result.found])


class Survival:
    """For one pass over ``tree``, whose HEAD went from ``old_head`` to ``head``. Raises: CheckoutError."""

    def __init__(self, tree: WorkingTree, old_head: str, head: str) -> None:
        self._tree = tree
        self._old_head = old_head
        self._head = head
        # An entry may be popped between the reading of a file and the search for its lines.
        self._stashes_before = tree.stashes()[:MAX_STASHES]

    def in_stash(self, path: str, hunks: Sequence[Undone], whole: bytes = b"") -> tuple[str, Divided]:
        """The newest entry of the stash that has some of ``hunks``, and which ones.

        ``whole``: the `Content.whole` that had them. A version with that content has them all, also moved lines.
        """
        for commit in self._stashes:
            entry = commit.entry(self._tree.objects, path)
            if entry == self._tree.objects.entry(commit.parent, path):
                continue
            there = self._parts(entry)
            if there is None:  # too large to compare
                if commit.parent == self._old_head:
                    return commit.id, Divided(list(hunks), [])
                continue
            if there[whole]:
                return commit.id, Divided(list(hunks), [])
            base = self.base_of_stash(commit.id, path)
            divided = divide(hunks, fingerprints(there - base), fingerprints(base - there))
            if divided.found:
                return commit.id, divided
        return "", Divided([], list(hunks))

    def base_of_stash(self, stash: str, path: str) -> Counter[bytes]:
        """The version that the changes in that entry were made to, as `Content.parts`."""
        known = (commit for commit in self._stashes if commit.id == stash)
        commit = next(known, None) or self._read(stash)
        return self._parts(self._tree.objects.entry(commit.parent, path)) or Counter()

    def not_committed(
        self, path: str, hunks: Sequence[Undone], base: Counter[bytes], since: float, whole: bytes = b""
    ) -> list[Undone]:
        """What is left of ``hunks`` without the parts that are on a branch.

        ``base``: the version that they changed, as `Content.parts`; ``since``: when the file began to differ from it.
        """
        rest, seen = list(hunks), set[object]()
        for commit, entry in self._committed_versions(path):
            # An older commit lacks a line because it never had it, not because the removal was committed.
            recent = commit.at >= since - _DATE_STEP_S
            if (entry, recent) in seen:
                continue
            seen.add((entry, recent))
            there = self._parts(entry)
            if there is not None and there[whole]:
                return []
            if there is not None:
                removed = fingerprints(base - there) if recent else Counter()
                rest = divide(rest, fingerprints(there - base), removed).missing
            elif recent and entry and self._is_large_and_new(path, entry):
                return []
            if not any(hunk.size for hunk in rest):
                return []
        return rest

    def _committed_versions(self, path: str) -> Iterator[tuple[StashCommit, TreeEntry | None]]:
        """Without those whose tree a partial clone lacks. They were fetched, so they have no work from here."""
        for commit in self._commits():
            try:
                entry = commit.entry(self._tree.objects, path)
            except git.GitFailed:
                continue
            yield commit, entry

    def _is_large_and_new(self, path: str, unread: TreeEntry) -> bool:
        """Then it may be the work that is looked for. One that a partial clone lacks was not written here."""
        objects = self._tree.objects
        return unread != objects.entry(self._old_head, path) and objects.has(unread.id)

    def _parts(self, entry: TreeEntry | None) -> Counter[bytes] | None:
        """None if the file is too large, or a partial clone lacks it."""
        if entry is None or entry.mode == GITLINK or stat.S_ISDIR(entry.mode):
            return Counter()
        raw = self._tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)
        return None if raw is None else content_of(raw, entry.mode).parts()

    @cached_property
    def _stashes(self) -> list[StashCommit]:
        listed = dict.fromkeys([*self._tree.stashes()[:MAX_STASHES], *self._stashes_before])
        return [self._read(commit) for commit in listed]

    def _commits(self) -> Iterator[StashCommit]:
        if self._head and self._head != self._old_head:
            yield self._read(self._head)
        yield from self._recent

    @cached_property
    def _recent(self) -> list[StashCommit]:
        """The commits that HEAD has gained, and the tips of the most recent branches."""
        repository = git.offline(self._tree.root)
        commits = ref_lists.newest_tips(repository, _MAX_COMMITS)
        if self._head and self._old_head and self._head != self._old_head:
            gained = (self._head, f"^{self._old_head}")
            commits += commit_lists.ids(repository, *gained, limit=_MAX_COMMITS, missing="skip")
        return [self._read(commit) for commit in dict.fromkeys(commits)]

    def _read(self, name: str) -> StashCommit:
        commit = read_commit(self._tree.objects, name)
        if commit is None:
            raise git.GitFailed(f"Git cannot read the commit {name} in {self._tree.common_dir}")
        return commit


def fingerprints(parts: Counter[bytes]) -> Counter[bytes]:
    """Taken after the comparison, so that a change of indentation counts as one."""
    return Counter(map(line_matching.fingerprint, parts.elements()))
