"""Check whether uncommitted changes that have left a file survive in the stash or on a branch.

Changes that survive are not recorded as a loss. Refs of other tools, such as jj's or those of checkpoints, do not
count, because users do not know to look there. `divide` also serves to search other files.

An `Undone` is a hunk that has left a file. It lists its lines by "fingerprint": their text without what a formatter
changes. Its ``size`` is the number of its lines, without blank lines and lone brackets.

`Content.parts` counts the lines of a version, and two pseudo-lines that begin with a NUL byte. One of them stands for
the file's existence. The other, `Content.whole`, stands for its exact content.
"""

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
# The tolerance for comparing with a commit's date, which has only whole seconds.
_DATE_STEP_S = 2.0


class Divided(NamedTuple):
    """The hunks that a search has found, and the hunks or parts of hunks that it has not found."""

    found: list[Undone]
    missing: list[Undone]


def divide(hunks: Iterable[Undone], added: Counter[bytes], removed: Counter[bytes]) -> Divided:
    """Split ``hunks`` by whether they are part of a change that has these ``added`` and ``removed`` lines.

    A hunk is found if the change has at least half of its lines. The whole hunk then goes into ``found``, and its
    absent lines also go into ``missing``. An added line of a found hunk is not absent if the change has an edited form
    of it.

    >>> hunk = Undone(frozenset(), added=(b"a=1", b"b=2"))
    >>> found, missing = divide([hunk], Counter([b"a=1"]), Counter())
    >>> found == [hunk], missing[0].added
    (True, (b'b=2',))
    """
    result = Divided([], [])
    for hunk in hunks:
        if not hunk.is_in(added, removed):
            result.missing.append(hunk)
            continue
        absent = [text for text in hunk.added if not added[text]]
        if absent:
            others = [text for text in added.keys() - hunk.added if text[:1] != b"\0"]
            edited = {index for index, _ in line_matching.similar_pairs(absent, others)}
            absent = [text for index, text in enumerate(absent) if index not in edited]
        missing_part = Undone(hunk.owners, tuple(absent), tuple(text for text in hunk.removed if not removed[text]))
        result.found.append(hunk)
        result.missing.extend([missing_part] if missing_part.size else [])
    # If anything was found, the hunks that have only blank lines and brackets count as found too.
    if result.found:
        result.found.extend(hunk for hunk in result.missing if not hunk.size)
    return Divided(result.found, [hunk for hunk in result.missing if hunk.size or not result.found])


class Survival:
    """Searches the stash and the branches, during one pass of the recorder over ``tree``.

    HEAD has gone from ``old_head`` to ``head`` since the previous pass. Methods may raise `CheckoutError`.
    """

    def __init__(self, tree: WorkingTree, old_head: str, head: str) -> None:
        self._tree = tree
        self._old_head = old_head
        self._head = head
        # List the stash now too, because an entry may be popped between the reading of a file and the search.
        self._stashes_before = tree.stashes()[:MAX_STASHES]

    def in_stash(self, path: str, hunks: Sequence[Undone], whole: bytes = b"") -> tuple[str, Divided]:
        """Return the id of the newest stash entry that has some of ``hunks``, and which hunks it has.

        The id is '' if no entry has any. ``whole`` is the `Content.whole` of the version that had the hunks. A stashed
        version with exactly that content has all of them, including moved lines.
        """
        for commit in self._stashes:
            entry = commit.entry(self._tree.objects, path)
            if entry == self._tree.objects.entry(commit.parent, path):
                continue
            stashed_parts = self._parts(entry)
            # The stashed file is too large to compare. Assume that it has the hunks if it was stashed on the previous
            # HEAD.
            if stashed_parts is None:
                if commit.parent == self._old_head:
                    return commit.id, Divided(list(hunks), [])
                continue
            if stashed_parts[whole]:
                return commit.id, Divided(list(hunks), [])
            base = self.base_of_stash(commit.id, path)
            divided = divide(hunks, fingerprints(stashed_parts - base), fingerprints(base - stashed_parts))
            if divided.found:
                return commit.id, divided
        return "", Divided([], list(hunks))

    def base_of_stash(self, stash: str, path: str) -> Counter[bytes]:
        """Return the version of the file on which the stash entry was made, as `Content.parts`."""
        known = (commit for commit in self._stashes if commit.id == stash)
        commit = next(known, None) or self._read(stash)
        return self._parts(self._tree.objects.entry(commit.parent, path)) or Counter()

    def not_committed(
        self, path: str, hunks: Sequence[Undone], base: Counter[bytes], since: float, whole: bytes = b""
    ) -> list[Undone]:
        """Return ``hunks`` without the parts that are committed on a branch.

        Args:
            base: the version that the hunks changed, as `Content.parts`.
            since: when the file began to differ from ``base``, in Unix seconds.
            whole: the `Content.whole` of the version that had the hunks.
        """
        rest, seen = list(hunks), set[object]()
        for commit, entry in self._committed_versions(path):
            # Only a recent commit can contain the hunks' removals. If an older commit lacks a line, it never had that
            # line.
            is_recent = commit.at >= since - _DATE_STEP_S
            if (entry, is_recent) in seen:
                continue
            seen.add((entry, is_recent))
            committed_parts = self._parts(entry)
            if committed_parts is not None and committed_parts[whole]:
                return []
            if committed_parts is not None:
                removed = fingerprints(base - committed_parts) if is_recent else Counter()
                rest = divide(rest, fingerprints(committed_parts - base), removed).missing
            elif is_recent and entry and self._is_large_and_new(path, entry):
                return []
            if not any(hunk.size for hunk in rest):
                return []
        return rest

    def _committed_versions(self, path: str) -> Iterator[tuple[StashCommit, TreeEntry | None]]:
        """Yield each commit to search, with its version of the file.

        Commits whose tree a partial clone lacks are skipped. They were fetched, so they have no work from this
        checkout.
        """
        for commit in self._commits():
            try:
                entry = commit.entry(self._tree.objects, path)
            except git.GitFailed:
                continue
            yield commit, entry

    def _is_large_and_new(self, path: str, unread: TreeEntry) -> bool:
        """Return true if a version that could not be read may be the committed form of the missing work.

        It must differ from the previous HEAD's version. It must also exist locally: a blob that a partial clone lacks
        was not written here.
        """
        objects = self._tree.objects
        return unread != objects.entry(self._old_head, path) and objects.has(unread.id)

    def _parts(self, entry: TreeEntry | None) -> Counter[bytes] | None:
        """Return the version's `Content.parts`, or None if the file is too large or a partial clone lacks it."""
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
    """Return the fingerprint of each line in ``parts``.

    Callers subtract two versions first, and take fingerprints afterwards. In the other order, a change of indentation
    would not show as a change.
    """
    return Counter(map(line_matching.fingerprint, parts.elements()))
