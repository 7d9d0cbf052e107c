"""Find commits that would be lost because only a detached HEAD reaches them.

Such commits are lost when a rebase is aborted, when their worktree is removed, or when HEAD switches away.
"""

from collections.abc import Iterator
from itertools import pairwise, takewhile

from synapse_git.merging import dropped_commits, merged_branches
from synapse_git.repo import commit_lists, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.head_moves import ReflogMessage
from synapse_hub.guard.line_authors.authorship import rebase_step_key
from synapse_hub.guard.line_authors.git_operation import rebase_key
from synapse_hub.guard.rules.head import commit_owners, named_commits
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import DroppedCommits, Fact
from synapse_hub.guard.rules.model.owners import OWN

_MAX_LOG_ENTRIES = 1000


def aborted(ctx: CheckContext, here: Checkout) -> Iterator[Fact]:
    """Find the commits with new work that aborting the current rebase would drop.

    Those are commits with resolved conflicts, and commits made while the rebase was stopped. Plain picks are left out,
    since the branch still has their originals.
    """
    moves = pairwise(refs.head_log(here.git_dir, _MAX_LOG_ENTRIES))
    since_start = takewhile(lambda pair: ReflogMessage.parse(pair[0].message).step != "start", moves)
    only_on_head = _on_no_ref(ctx, here)
    makers = {}
    for new, old in since_start:
        if new.commit in only_on_head and _is_by_hand(new.message):
            makers[new.commit] = ctx.maker(here, "rebase", rebase_step_key(here.git_dir, old.commit))
    if makers:
        commits = named_commits.of_others(here, makers)
        yield DroppedCommits("", frozenset(makers.values()), tip=refs.head(here.git_dir), commits=commits)


def left_behind(ctx: CheckContext, here: Checkout, target: str = "") -> Iterator[Fact]:
    """Find others' commits that were made on a detached HEAD, and that are lost when HEAD moves to ``target``.

    An empty ``target`` means that HEAD goes away, as when its worktree is removed.
    """
    head = refs.head(here.git_dir)
    if not head or refs.branch(here.git_dir):
        return
    if rebase_key(here.git_dir):
        yield from aborted(ctx, here)
        return
    only_on_head = _on_no_ref(ctx, here, *filter(None, [target]))
    log = refs.head_log(here.git_dir, _MAX_LOG_ENTRIES) if only_on_head else []
    made = [
        entry.commit for entry in log if entry.commit in only_on_head and ReflogMessage.parse(entry.message).commits
    ]
    if not made:
        return
    commits = dropped_commits.listed(here.root, *made, ancestors=False)
    holders = [*ctx.refs(here).holders(), *filter(None, [target])]
    # A detached HEAD has no branch whose reflog could show the commits' originals, so the branch is ''.
    owners = commit_owners.of_dropped(ctx, here, "", commits, holders)
    makers = {commit: named_commits.best_protected(candidates) for commit, candidates in owners.items()}
    authors = frozenset(makers.values())
    if authors <= {OWN}:
        return
    if not merged_branches.is_merged(here.root, head, merged_branches.likely_targets(here.root, head)):
        yield DroppedCommits("", authors, tip=head, commits=named_commits.of_others(here, makers))


def _is_by_hand(message: str) -> bool:
    action = ReflogMessage.parse(message)
    return action.verb == "commit" or action.step == "continue"


def _on_no_ref(ctx: CheckContext, here: Checkout, *besides: str) -> set[str]:
    """Return the commits of HEAD that are reachable neither from a ref nor from the commits ``besides``."""
    kept = [*ctx.refs(here).holders(), *besides]
    return set(commit_lists.ids(here.root, "HEAD", "--not", *kept, limit=_MAX_LOG_ENTRIES))
