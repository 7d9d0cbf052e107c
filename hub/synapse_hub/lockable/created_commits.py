"""Add the versions of the commits that were created in a clone to its ledger. Start at `CreatedCommits.learn`.

Git does not record on which machine a change was made. But a clone's reflogs show which commits were created in it.
Each file of such a commit is searched once for "versions", which are the ids of its changes.

Paths are Git's. Methods may raise `CheckoutError`.
"""

from typing import NamedTuple

from synapse_git.claimed_work.file_changes import Change, Span
from synapse_git.repo.reflogs import CreatedCommit
from synapse_hub.lockable import learning
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.merge_bases import NO_REF
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.unmerged_commits import BasedCommit


class _SearchedFile(NamedTuple):
    """A commit's file that was searched for versions. Its hunks depend on ``fork``, the merge base at that time."""

    commit: str
    fork: str
    path: str

    @classmethod
    def of(cls, commit: BasedCommit, path: str) -> _SearchedFile:
        return cls(commit.commit, commit.fork, path)


class _OwnCommit(NamedTuple):
    """A commit as the reflog has ``logged`` it, and the same commit with its base branch."""

    logged: CreatedCommit
    based: BasedCommit

    @property
    def diff_range(self) -> Span:
        return self.based.commits.span(self.based.commit)

    def changed_files(self, view: CloneView) -> dict[str, Change]:
        return view.diffs.between(*self.diff_range)


class CreatedCommits:
    """Remembers which files of one clone's commits were searched by earlier passes."""

    def __init__(self) -> None:
        self._searched = set[_SearchedFile]()

    def learn(self, view: CloneView) -> None:
        commits = _own_commits(view.refs)
        _prefetch(view, commits)
        saves = view.observed.since_joining(*self._unsearched_saves(view, commit) for commit in commits)
        learning.learn(view, saves)
        self._searched.update(_SearchedFile.of(save.head, save.file.path) for save in saves)

    def _unsearched_saves(self, view: CloneView, commit: _OwnCommit) -> list[Save]:
        changed = commit.changed_files(view)
        unsearched = [path for path in changed if _SearchedFile.of(commit.based, path) not in self._searched]
        return [
            Save(commit.based, changed[path].after, commit.logged.follows, commit.logged.at, is_committed=True)
            for path in view.observed.select(commit.based, unsearched).paths
        ]


def _own_commits(refs: CloneRefs) -> list[_OwnCommit]:
    """List the commits that were created here, except those that share no history with a base branch."""
    return [
        _OwnCommit(logged, based) for logged in refs.log.created if (based := refs.merge_bases.of(NO_REF, logged.id))
    ]


def _prefetch(view: CloneView, commits: list[_OwnCommit]) -> None:
    """Fill the caches with few Git processes. This changes no result."""
    view.diffs.load(commit.diff_range for commit in commits)
    view.observed.preload((commit.based, commit.changed_files(view)) for commit in commits)
