"""Compare a clone's files with their merge bases. Start at `FileComparer.diff_from_merge_base`.

A file's diff from its merge base consists of "versions": one for each hunk of a text
file, and otherwise the blob. So a version stays the same when its commits are rebased or squashed.

Paths are Git's. Methods may raise `CheckoutError`.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import NamedTuple

from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.versions import VersionCache, change
from synapse_git.repo.blob_patches import SavedFile
from synapse_git.repo.file_versions import FileVersion
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.lockable.base_branches import BaseBranches
from synapse_hub.lockable.lineage import FileState
from synapse_hub.lockable.unmerged_commits import BasedCommit


class MergeQuestion(NamedTuple):
    """Asks what the long-lived branches with the names ``bases`` have received of a file ``since`` a commit."""

    bases: tuple[str, ...]
    since: Since

    @classmethod
    def since_merge_base(cls, head: BasedCommit, path: str) -> MergeQuestion:
        return cls(head.bases, Since(head.fork, path))


class FileComparer:
    """Reads one clone. A ``head`` names the base branch to compare with, and has the merge base ``fork``."""

    def __init__(self, bases: BaseBranches, objects: GitObjects, cache: VersionCache) -> None:
        self._bases = bases
        self._objects = objects
        self._cache = cache

    # ---- changes ----

    def file_in(self, commit: str, path: str) -> FileVersion:
        """Return a file as a commit has it. A missing file has no mode and no blob."""
        entry = self._objects.entry(commit, path)
        return FileVersion(path, f"{entry.mode:06o}", entry.id) if entry else FileVersion(path)

    def between(self, old_commit: str, new_commit: str, path: str) -> Change:
        return change(self.file_in(old_commit, path), self.file_in(new_commit, path))

    def diff_from_merge_base(self, head: BasedCommit, file: FileVersion) -> Change:
        """Return the change from the merge base to ``file``."""
        return change(self.file_in(head.fork, file.path), file)

    def diff_of_commit(self, head: BasedCommit, commit: str, path: str) -> Change:
        """Return what another ``commit`` has changed in a file since its own merge base with the same base."""
        file = self.file_in(commit, path)
        fork = head.commits.fork(commit)
        if not fork:
            # A commit that shares no history with the base counts as changing nothing.
            return change(file, file)
        return change(self.file_in(fork, path), file)

    def earlier_diffs(self, head: BasedCommit, tips: tuple[str, ...], path: str) -> list[Change]:
        """Return a file's diff from the merge base at each unmerged commit up to ``tips`` that has changed it."""
        commits = head.commits.history_by_path(tips).get(path, ())
        return [self.diff_of_commit(head, commit.id, path) for commit in commits]

    # ---- their versions ----

    def versions(self, changed: Change) -> frozenset[str]:
        return self._cache.of(changed)

    def state_after(self, changed: Change) -> FileState:
        return FileState(changed.after.oid, self.versions(changed))

    def digest(self, changed: Change) -> str:
        return self._cache.digest(changed)

    def prefetch_versions(self, changes: Iterable[Change]) -> None:
        """Prepare many calls of `versions` and `digest` at once."""
        self._cache.load(changes)

    @contextmanager
    def reading_from_disk(self, by_blob: Mapping[str, SavedFile | None]) -> Iterator[None]:
        """Read the blobs that the repository lacks from these files. A blob with None is not text, and is not read."""
        self._cache.saved = dict(by_blob)
        try:
            yield
        finally:
            self._cache.saved = {}

    def added_versions(self, head: BasedCommit, file: FileVersion, parents: Iterable[str]) -> set[str]:
        """Return the versions that ``file`` has, and that the commits ``parents`` lack."""
        added = set(self.versions(self.diff_from_merge_base(head, file)))
        for earlier in [self.diff_of_commit(head, commit, file.path) for commit in parents]:
            added -= self.versions(earlier)
        return added

    def prefetch_added_versions(self, questions: Iterable[tuple[BasedCommit, FileVersion, Iterable[str]]]) -> None:
        """Prepare many calls of `added_versions` at once. Each question has the arguments of one call."""
        changes = []
        for head, file, parents in questions:
            changes.append(self.diff_from_merge_base(head, file))
            changes += [self.diff_of_commit(head, commit, file.path) for commit in parents]
        self.prefetch_versions(changes)

    def unmerged(self, versions: Collection[str], blob: str, question: MergeQuestion) -> set[str]:
        """Return those ``versions`` of the file ``blob`` that none of the question's bases has received."""
        left = set(versions)
        for name in question.bases:
            if not left:
                break
            left = self._cache.unmerged(left, blob, self._bases.named(name).commit, question.since)
        return left

    def prefetch_unmerged(self, questions: Iterable[MergeQuestion]) -> None:
        """Prepare many calls of `unmerged` at once."""
        by_base_commit = defaultdict[str, set[Since]](set)
        for question in questions:
            for name in question.bases:
                by_base_commit[self._bases.named(name).commit].add(question.since)
        for base_commit, of_base in by_base_commit.items():
            self._cache.load_received(base_commit, of_base)
