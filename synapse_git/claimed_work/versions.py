"""Name the "versions" that a change of a file consists of, and tell which of them a base branch has received.

A binary file's version is its blob. So is that of a new file, and of a file in Git LFS. A text file has one version for
each hunk, with a line of context, so that its versions survive a rebase. Start at `VersionCache.of`.
"""

import hashlib
from collections.abc import Collection, Iterable
from typing import NamedTuple

from synapse_git.base.bounded import trim
from synapse_git.claimed_work import arrival, file_changes
from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_git.repo import git
from synapse_git.repo.blob_patches import SavedFile
from synapse_git.repo.file_versions import FileVersion

_MAX_CACHED = 100_000
_POINTER_LINE = b"\n+oid sha256:"


class _Named(NamedTuple):
    versions: frozenset[str]
    digest: str


def change(before: FileVersion, after: FileVersion) -> Change:
    """Return the change between two states of a file, whichever commits have them."""
    return Change(("", ""), before, after)


class VersionCache:
    """Answers from one clone, which are cached by object ids. Methods may raise `CheckoutError`.

    Each question may start Git. So first pass many at once to `load` or `load_received`.

    Attributes:
        saved: the files of the blobs that may be in no commit or index. It has None for a blob that is not text.
    """

    def __init__(self, common_dir: str) -> None:
        self.saved: dict[str, SavedFile | None] = {}
        self._common_dir = common_dir
        self._named: dict[Change, _Named] = {}
        self._unreadable = set[Change]()
        self._received: dict[tuple[str, Since], list[Change]] = {}

    def of(self, changed: Change) -> frozenset[str]:
        """Return the versions of a `change`. There are none if the content is the same."""
        self.load([changed])
        return self._named[changed].versions

    def digest(self, changed: Change) -> str:
        """Return the `file_changes.digest` of a `change`, or '' if its version is its blob."""
        self.load([changed])
        return self._named[changed].digest

    def load(self, changes: Iterable[Change]) -> None:
        unknown = {changed for changed in changes if changed not in self._named}
        if not unknown:
            return
        texts = [changed for changed in unknown if self._may_have_hunks(changed)]
        files = {blob: file for blob, file in self.saved.items() if file}
        hunks = file_changes.hunks_of_blobs(self._common_dir, texts, files) if texts else {}
        self._unreadable.update(changed for changed in texts if changed not in hunks)
        for changed in unknown:
            self._named[changed] = _name(changed, hunks.get(changed, []))

    def unmerged(self, versions: Collection[str], blob: str, base: str, since: Since) -> set[str]:
        """Return those ``versions`` of the file ``blob`` that the commit ``base`` has not had since an earlier one."""
        self.load_received(base, [since])
        received = self._received[base, since]
        if any(changed.after.oid == blob for changed in received):
            return set()
        self.load(received)
        return set(versions).difference(*map(self.of, received))

    def load_received(self, base: str, questions: Iterable[Since]) -> None:
        unknown = {since for since in questions if (base, since) not in self._received}
        behind = {since for since in unknown if since.commit != base}
        answers = arrival.received(git.offline(self._common_dir), base, behind) if behind else {}
        for since in unknown:
            self._received[base, since] = [change(one.before, one.after) for one in answers.get(since, [])]

    def forget_outdated(self) -> None:
        """Limit the caches, and forget what rests on blobs that a partial clone may have fetched by now."""
        for changed in self._unreadable:
            self._named.pop(changed, None)
        self._unreadable.clear()
        trim(self._named, _MAX_CACHED)
        trim(self._received, _MAX_CACHED)

    def _may_have_hunks(self, changed: Change) -> bool:
        _, before, after = changed
        is_binary = after.oid in self.saved and self.saved[after.oid] is None
        are_files = before.mode.startswith("100") and after.mode.startswith("100")
        return are_files and before.oid != after.oid and not is_binary


def _name(changed: Change, hunks: list[bytes]) -> _Named:
    _, before, after = changed
    if before.oid == after.oid:
        return _Named(frozenset(), "")
    if not hunks or _POINTER_LINE in hunks[0]:
        return _Named(frozenset({after.oid or f"no {before.oid}"}), "")
    versions = frozenset(hashlib.sha256(hunk).hexdigest()[:32] for hunk in hunks)
    return _Named(versions, file_changes.digest(changed, hunks))
