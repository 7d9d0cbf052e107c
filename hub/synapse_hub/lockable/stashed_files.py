"""Find the unmerged changes in a clone's stashes. Start at `changes`.

A stash was made in this clone. So the "versions" in it, which are the ids of its changes, are first added to the
ledger. Paths are Git's. Functions may raise `CheckoutError`.
"""

from typing import NamedTuple

from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import learning, places
from synapse_hub.lockable.branches import RefTip, Stashed
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import Where
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.merge_bases import NO_REF
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.unmerged_commits import BasedCommit


class _Stash(NamedTuple):
    """A stash ``entry``, and the commit ``head`` that it was made on."""

    entry: Stashed
    head: BasedCommit


def changes(view: CloneView) -> list[UnmergedChange]:
    """Add the stashes' versions to the ledger, and return their changes."""
    entries = view.refs.stashes
    view.diffs.load((entry.head, tree) for entry in entries for tree in entry.trees)
    stashes = [_Stash(entry, head) for entry in entries if (head := view.refs.merge_bases.of(NO_REF, entry.head))]
    learning.learn(view, view.observed.since_joining(*_saves(view, stash) for stash in stashes))
    return view.changes(*_candidates(view, stash) for stash in stashes)


def _saves(view: CloneView, stash: _Stash) -> list[Save]:
    """List a stash's observed files that may make versions. An untracked file never does."""
    tracked = _tracked_files(view, stash.entry)
    observed = view.observed.select(stash.head, {file.path for file in tracked})
    parents = (stash.head.commit,)
    return [Save(stash.head, file, parents, stash.entry.at) for file in tracked if file.path in observed.paths]


def _candidates(view: CloneView, stash: _Stash) -> list[ChangeCandidate]:
    """List a stash's observed files that may have a change. An untracked file keeps the versions of an agent's edit."""
    files = _tracked_files(view, stash.entry) + _untracked_files_in_ledger(view, stash.entry)
    observed = view.observed.select(stash.head, {file.path for file in files})
    place = places.of(view.refs, Where.ASIDE, RefTip(NO_REF, stash.head.commit), stash.head, in_checkout=None)
    return [
        ChangeCandidate(stash.head, file, place, file.path in observed.lockable, parents=(stash.head.commit,))
        for file in files
        if file.path in observed.paths
    ]


def _tracked_files(view: CloneView, entry: Stashed) -> list[FileVersion]:
    """List the tracked files that a stash has changed, on the disk or in the index."""
    return [change.after for tree in entry.trees for change in view.diffs.between(entry.head, tree).values()]


def _untracked_files_in_ledger(view: CloneView, entry: Stashed) -> list[FileVersion]:
    looked_up = [view.compare.file_in(tree, path) for tree in entry.untracked for path in view.made.by_path]
    return [file for file in looked_up if file.oid]
