"""Find the unmerged changes on a clone's branches and in its stashes. Start at `CloneCommits`.

Git does not record on which machine a version of a file was made. So `learn_versions` first searches the commits that
were created in this clone, and adds their versions to the ledger. `read_stashes_and_branches` then finds the places
that still have such a version. Those may be other commits, as after a rebase.

Paths are Git's. Methods may raise `CheckoutError`.
"""

from collections.abc import Set
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.claimed_work.file_changes import Change
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.file_versions import FileVersion
from synapse_git.repo.reflogs import CreatedCommit
from synapse_hub.lockable.branches import NO_REF, CloneRefs, RefTip, Stashed
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import ClonePlace, UnmergedChange, Where
from synapse_hub.lockable.clone_checkouts import CloneCheckouts
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.scope import ObservedFiles
from synapse_hub.lockable.unmerged_commits import BasedCommit, Diffs


class _SearchedFile(NamedTuple):
    """A commit's file that was searched for versions. Its hunks depend on ``fork``, the merge base at that time."""

    commit: str
    fork: str
    path: str

    @classmethod
    def of(cls, start: BasedCommit, path: str) -> _SearchedFile:
        return cls(start.commit, start.fork, path)


class _StashedFiles(NamedTuple):
    """The observed files of one stash. ``saves`` has those that may make versions, and ``candidates`` has all."""

    saves: list[Save]
    candidates: list[ChangeCandidate]


class CloneCommits:
    """The commits of one clone."""

    def __init__(self, diffs: Diffs, observed: ObservedFiles, checkouts: CloneCheckouts) -> None:
        self._diffs = diffs
        self._observed = observed
        self._checkouts = checkouts
        self._searched = set[_SearchedFile]()

    def learn_versions(self, view: CloneView) -> None:
        """Drop the merged versions from the ledger, and add those of the commits that were created here."""
        saves = self._observed.counting(self._unsearched_saves(view.refs))
        view.made.drop_merged()
        view.made.learn(saves)
        # A save that does not count may do so under a later scope, so it stays unsearched.
        self._searched.update(_SearchedFile.of(save.start, save.file.path) for save in saves)

    def read_stashes_and_branches(self, view: CloneView) -> list[UnmergedChange]:
        """Add the stashes' versions to the ledger, and return the changes of all stashes and branches."""
        self._diffs.load((stash.head, tree) for stash in view.refs.stashes for tree in stash.trees)
        stashes = [self._in_stash(view, stash) for stash in view.refs.stashes]
        view.made.learn(self._observed.counting(*stash.saves for stash in stashes))
        in_stashes = [*stash.candidates for stash in stashes]
        return view.changes(in_stashes + self._on_branches(view.refs, view.made.by_path.keys()))

    # ---- the commits that were created here ----

    def _unsearched_saves(self, clone_refs: CloneRefs) -> list[Save]:
        """List the observed files that each created commit has changed, except those that were searched before."""
        starts = _starts_of_created(clone_refs)
        self._diffs.load(start.commits.span(start.commit) for start in starts.values())
        changed = {commit: self._changed_by(start) for commit, start in starts.items()}
        self._observed.preload((start, changed[commit]) for commit, start in starts.items())
        saves = []
        for commit, start in starts.items():
            unsearched = [path for path in changed[commit] if _SearchedFile.of(start, path) not in self._searched]
            for path in self._observed.select(start, unsearched):
                saves.append(Save(start, changed[commit][path].after, commit.follows, commit.at, is_committed=True))
        return saves

    def _changed_by(self, start: BasedCommit) -> dict[str, Change]:
        return self._diffs.between(*start.commits.span(start.commit))

    # ---- stashes ----

    def _in_stash(self, view: CloneView, stash: Stashed) -> _StashedFiles:
        found = _StashedFiles(saves=[], candidates=[])
        start = view.refs.start(NO_REF, stash.head)
        if not start:
            return found
        place = view.refs.place(Where.ASIDE, RefTip(NO_REF, stash.head), start, in_checkout=None)
        tracked = self._tracked_in(stash)
        untracked = _untracked_in_ledger(stash, view)
        is_lockable = self._observed.select(start, {file.path for file in tracked + untracked})
        follows = (stash.head,)
        for file in tracked:
            if file.path in is_lockable:
                found.saves.append(Save(start, file, follows, stash.at))
                found.candidates.append(ChangeCandidate(start, file, place, is_lockable[file.path], follows))
        # An untracked file makes no version in a stash. It only keeps those that an agent has made.
        for file in untracked:
            if file.path in is_lockable:
                found.candidates.append(ChangeCandidate(start, file, place, is_lockable[file.path]))
        return found

    def _tracked_in(self, stash: Stashed) -> list[FileVersion]:
        """List the tracked files that a stash has changed, on the disk or in the index."""
        return [change.after for tree in stash.trees for change in self._diffs.between(stash.head, tree).values()]

    # ---- branches ----

    def _on_branches(self, clone_refs: CloneRefs, paths: Set[str]) -> list[ChangeCandidate]:
        """List those ``paths`` that each branch has changed since its merge base."""
        if not paths:
            return []
        starts = {tip: start for tip in clone_refs.tips if (start := clone_refs.start(tip.ref, tip.commit))}
        self._diffs.load((start.fork, start.commit) for start in starts.values())
        found = []
        for tip, start in starts.items():
            changed = self._diffs.between(start.fork, start.commit)
            observed = self._observed.select(start, changed.keys() & paths)
            if not observed:
                continue
            place = self._place_of_branch(clone_refs, tip, start)
            for path, is_lockable in observed.items():
                found.append(ChangeCandidate(start, changed[path].after, place, is_lockable))
        return found

    def _place_of_branch(self, clone_refs: CloneRefs, tip: RefTip, start: BasedCommit) -> ClonePlace:
        where = Where.FETCHED if tip.ref.startswith(FETCHED) else Where.BRANCH
        checkout = self._checkouts.by_git_dir.get(tip.git_dir)
        place = clone_refs.place(where, tip, start, in_checkout=checkout.here if checkout else None)
        is_ours = tip.commit in clone_refs.created or place.branch in clone_refs.pushed_branches
        return replace(place, is_ours=is_ours)


def _starts_of_created(clone_refs: CloneRefs) -> dict[CreatedCommit, BasedCommit]:
    """Find the base of each commit that was created here. A commit that has none is left out."""
    created = clone_refs.log.created
    # The branches' bases are needed later in the pass, and one batch is cheaper than two.
    of_branches = [(tip.ref, tip.commit) for tip in clone_refs.tips]
    clone_refs.load_bases([(NO_REF, commit.id) for commit in created] + of_branches)
    return {commit: start for commit in created if (start := clone_refs.start(NO_REF, commit.id))}


def _untracked_in_ledger(stash: Stashed, view: CloneView) -> list[FileVersion]:
    """List a stash's untracked files of which the ledger has a version."""
    looked_up = [view.compare.file_in(tree, path) for tree in stash.untracked for path in view.made.by_path]
    return [file for file in looked_up if file.oid]
