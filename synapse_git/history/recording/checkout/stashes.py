"""The entries of the stash, including those that were dropped a moment ago: a pop is seen only when it is over."""

from __future__ import annotations

import re
import time
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import uncommitted
from synapse_git.repo.git_objects import GitObjects, TreeEntry

MAX_STASHES = 20
_DROPPED_KEPT_S = 60.0


class StashCommit(NamedTuple):
    """For an entry of the stash, ``untracked`` and ``staged`` are the commits that hold those files."""

    id: str
    at: float
    parent: str
    untracked: str
    staged: str = ""

    def entry(self, objects: GitObjects, path: str) -> TreeEntry | None:
        return objects.entry(self.id, path) or objects.entry(self.untracked, path)


def read_commit(objects: GitObjects, commit: str) -> StashCommit | None:
    """None if it is missing. Raises: CheckoutError."""
    raw = objects.read(commit, 1 << 30)
    if raw is None:
        return None
    header = raw.partition(b"\n\n")[0]
    parents = [one.decode() for one in re.findall(rb"(?m)^parent (\w+)$", header)]
    date = re.search(rb"(?m)^committer .* (\d+) \S+$", header)
    first, second, third, *_ = *parents, "", "", ""
    return StashCommit(commit, float(date[1]) if date else 0.0, first, third, second)


def changed_paths(tree: WorkingTree, commit: StashCommit) -> list[str]:
    """The files that ``commit`` changes, with the untracked ones of a stash entry. Raises: CheckoutError."""
    paths = tree.between(commit.parent, commit.id)
    if commit.untracked:
        listed = uncommitted.ask(tree.root, ["ls-tree", "-r", "-z", "--name-only", commit.untracked])
        paths += map(repo_paths.from_bytes, listed.split(b"\0")[:-1])
    return paths


class Stash(NamedTuple):
    """``seen``: a Unix time at which the entry existed already."""

    commit: StashCommit
    seen: float


class Stashes:
    """For one thread at a time. Methods may raise `CheckoutError`."""

    def __init__(self, tree: WorkingTree) -> None:
        self._tree = tree
        self._known: dict[str, Stash] = {}
        self._dropped_at: dict[str, float] = {}

    def refresh(self) -> None:
        """Call it before each pass."""
        listed, now = self._tree.stashes()[:MAX_STASHES], time.time()
        for name in self._dropped_at.keys() & listed:  # the same work, stashed again within a second
            self._known.pop(name, None)
        self._dropped_at = {name: self._dropped_at.get(name, now) for name in self._known if name not in listed}
        recent = [name for name, at in self._dropped_at.items() if at > now - _DROPPED_KEPT_S]
        recent = [name for name in recent if read_commit(self._tree.objects, name)]  # unless Git has pruned it
        stashes = {name: self._known.get(name) or self._read(name, now) for name in (*recent, *listed)}
        self._known = {name: stash for name, stash in stashes.items() if stash}

    def recent(self) -> list[Stash]:
        """The dropped ones first, then the newest."""
        return list(self._known.values())

    def dropped_since(self, at: float) -> list[str]:
        """The ids of the `recent` entries that were first missed after that Unix time."""
        return [name for name, missed_at in self._dropped_at.items() if missed_at > at and name in self._known]

    def _read(self, name: str, now: float) -> Stash | None:
        commit = read_commit(self._tree.objects, name)
        return commit and Stash(commit, min(now, commit.at + 1))  # a commit's date is rounded down
