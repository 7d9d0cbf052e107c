"""Find the unmerged changes on a clone's local and fetched branches. Start at `changes`.

A branch has a change of this machine if it has a "version" that the ledger lists as made here. A version is the id of
one change of a file, and survives a rebase or a squash. So the branch's commits may have been created elsewhere.

Paths are Git's. Functions may raise `CheckoutError`.
"""

from msgspec.structs import replace

from synapse_git.repo.branch_refs import FETCHED
from synapse_hub.lockable import places
from synapse_hub.lockable.branches import RefTip
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_checkouts import CloneCheckouts
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.unmerged_commits import BasedCommit


def changes(view: CloneView, checkouts: CloneCheckouts) -> list[UnmergedChange]:
    """Return the changes of all branches. Call this last in a pass, when the ledger has all versions."""
    if not view.made.by_path:
        return []
    branches = {tip: based for tip in view.refs.tips if (based := view.refs.merge_bases.of(tip.ref, tip.commit))}
    view.diffs.load((based.fork, based.commit) for based in branches.values())
    return view.changes(*_candidates(view, checkouts, tip, based) for tip, based in branches.items())


def _candidates(view: CloneView, checkouts: CloneCheckouts, tip: RefTip, based: BasedCommit) -> list[ChangeCandidate]:
    """List the observed files that a branch has changed since its merge base, and that the ledger has versions of."""
    changed = view.diffs.between(based.fork, based.commit)
    observed = view.observed.select(based, changed.keys() & view.made.by_path.keys())
    if not observed.paths:
        return []
    place = _place(view.refs, checkouts, tip, based)
    return [ChangeCandidate(based, changed[path].after, place, path in observed.lockable) for path in observed.paths]


def _place(refs: CloneRefs, checkouts: CloneCheckouts, tip: RefTip, based: BasedCommit) -> ClonePlace:
    where = Where.FETCHED if tip.ref.startswith(FETCHED) else Where.BRANCH
    checkout = checkouts.by_git_dir.get(tip.git_dir)
    place = places.of(refs, where, tip, based, in_checkout=checkout.reader.opened if checkout else None)
    # A colleague's branch can have our version too. Only our own branches are named in a claim's report.
    is_ours = tip.commit in refs.created_here or place.branch in refs.pushed_branches
    return replace(place, is_ours=is_ours)
