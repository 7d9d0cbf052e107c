"""Read the entries of Git's stash, and remember those that were dropped a moment ago.

The recorder sees the result of ``git stash pop`` only after Git has dropped the entry. It still needs the entry, to
recognise the lines that came back.
"""

import re
import time
from typing import NamedTuple

from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import git, uncommitted
from synapse_git.repo.git_objects import GitObjects, TreeEntry

MAX_STASHES = 20
_DROPPED_KEPT_S = 60.0


class StashCommit(NamedTuple):
    """The header of a commit, usually that of a stash entry.

    Attributes:
        at: the commit date, in Unix seconds.
        parent: the first parent. For a stash entry, it is the commit that HEAD was at.
        untracked: for a stash entry, the commit that holds its untracked files, or ''.
        staged: for a stash entry, the commit that holds the index.
    """

    id: str
    at: float
    parent: str
    untracked: str
    staged: str = ""

    def entry(self, objects: GitObjects, path: str) -> TreeEntry | None:
        return objects.entry(self.id, path) or objects.entry(self.untracked, path)


def read_commit(objects: GitObjects, commit: str) -> StashCommit | None:
    """Read a commit's header, or return None if the commit is missing. Raises: CheckoutError."""
    raw = objects.read(commit, 1 << 30)
    if raw is None:
        return None
    header = raw.partition(b"\n\n")[0]
    parents = [parent_id.decode() for parent_id in re.findall(rb"(?m)^parent (\w+)$", header)]
    date = re.search(rb"(?m)^committer .* (\d+) \S+$", header)
    parent, staged, untracked, *_ = *parents, "", "", ""
    return StashCommit(commit, float(date[1]) if date else 0.0, parent, untracked, staged)


def changed_paths(tree: WorkingTree, commit: StashCommit) -> list[str]:
    """Return the files that ``commit`` changes, including a stash entry's untracked files. Raises: CheckoutError."""
    paths = tree.between(commit.parent, commit.id)
    if commit.untracked:
        listed = uncommitted.ask(tree.root, ["ls-tree", "-r", "-z", "--name-only", commit.untracked])
        paths += git.fields(listed)
    return paths


class Stash(NamedTuple):
    """A stash entry, with a Unix time (``seen``) at which it is known to have existed already."""

    commit: StashCommit
    seen: float


class Stashes:
    """A cache of the current and the recently dropped stash entries.

    It is not thread-safe. Methods may raise `CheckoutError`.
    """

    def __init__(self, tree: WorkingTree) -> None:
        self._tree = tree
        self._known: dict[str, Stash] = {}
        self._dropped_at: dict[str, float] = {}

    def refresh(self) -> None:
        """Read the stash again. Call this before each pass of the recorder."""
        listed, now = self._tree.stashes()[:MAX_STASHES], time.time()
        # If the same changes are stashed again within a second, the new entry has the id of the dropped one. Forget the
        # dropped entry, so that the new one is read again.
        for name in self._dropped_at.keys() & listed:
            self._known.pop(name, None)
        self._dropped_at = {name: self._dropped_at.get(name, now) for name in self._known if name not in listed}
        recent = [name for name, at in self._dropped_at.items() if at > now - _DROPPED_KEPT_S]
        # Git may have pruned the commit of a dropped entry.
        recent = [name for name in recent if read_commit(self._tree.objects, name)]
        stashes = {name: self._known.get(name) or self._read(name, now) for name in (*recent, *listed)}
        self._known = {name: stash for name, stash in stashes.items() if stash}

    def recent(self) -> list[Stash]:
        """Return the recently dropped entries, followed by the current ones, newest first."""
        return list(self._known.values())

    def dropped_since(self, at: float) -> list[str]:
        """Return the ids of the `recent` entries that were first found to be dropped after the Unix time ``at``."""
        return [name for name, missed_at in self._dropped_at.items() if missed_at > at and name in self._known]

    def _read(self, name: str, now: float) -> Stash | None:
        commit = read_commit(self._tree.objects, name)
        return commit and Stash(commit, min(now, commit.at + 1))  # a commit's date is rounded down
