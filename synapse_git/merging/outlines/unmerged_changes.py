"""Find who else is changing what: the unmerged changes of other worktrees, branches and machines.

A "side" is a worktree or branch, and a "peer" is a side on another machine. The sides are those with which conflicts
are predicted. Start at `find`.
"""

from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from synapse_git.base.repo_paths import paths_to_wire, show, to_wire
from synapse_git.merging.outlines.sides import PeerSide, Side, SideState
from synapse_git.merging.outlines.survey import Survey
from synapse_git.protocol.conflict import Party
from synapse_git.protocol.unmerged import UnmergedChange
from synapse_git.repo import branch_refs, git, reflogs, refs
from synapse_git.repo.checkout import Checkout


class Wanted(NamedTuple):
    """Selects the sides by the names of their branches, and up to ``max_paths`` files of each by their paths."""

    branch: Callable[[str], bool] = lambda _: True
    path: Callable[[str], bool] = lambda _: True
    max_paths: int = 20


def find(survey: Survey, here: Checkout, wanted: Wanted) -> list[UnmergedChange]:
    """Return the wanted changes that the checkout ``here`` lacks, the newest first. Raises: CheckoutError, OSError."""
    found, reported = [], set[str]()
    for comparison, ours, theirs in survey.others(_committed_state(here), wanted.branch):
        # A branch often appears twice: as a worktree or a peer, and as its pushed copy. Report it only once.
        names = {theirs.party.name_on_remote, theirs.tip}
        if theirs.party.kind == "fetched" and names & reported:
            continue
        # `conflicts` reports a side that Git cannot read.
        with suppress(git.GitFailed):
            if paths := [*islice(comparison.lacking(ours, theirs, wanted.path), wanted.max_paths)]:
                reported |= names
                found.append(_describe(survey, theirs, paths))
    return sorted(found, key=lambda change: -change.changed_at)


def _committed_state(here: Checkout) -> SideState:
    """Return the checkout as a side. The survey has none for it during a merge, or once its branch is finished."""
    branch = refs.branch(here.git_dir)
    head_ref = reflogs.head_ref(here.common_dir, here.git_dir)
    party = Party("worktree", here.root, branch and show(branch), to_wire(here.root))
    return SideState(party, branch_refs.LOCAL + branch if branch else head_ref, refs.head(here.git_dir), head=head_ref)


def _describe(survey: Survey, side: Side, paths: list[str]) -> UnmergedChange:
    if isinstance(side, PeerSide):
        author, changed_at = "", side.outline.changed_at
    else:
        author = "" if side.source.uncommitted.issuperset(paths) else survey.graph.author(side.tip)
        changed_at = max(map(side.written_at, paths))
    return UnmergedChange(side.party, author, (*paths_to_wire(paths),), survey.push_state(side, paths), changed_at)
