"""Find other people's commits that a command would drop from a local branch or tag, losing their changes.

For example, Ana runs ``git reset --hard HEAD~1`` after Ben has committed on the same branch. Each ``by_…`` function
checks one kind of command, and yields a `DroppedCommits` fact if somebody loses a commit.

``line`` is the state of the refs after the earlier commands of the same command line. ``holders`` are arguments for
``git rev-list`` that select all commits that stay reachable. A `Tip` may be a commit that the command line has yet to
make, and its ``contents`` are the existing commits whose changes it contains. A branch's "present name" is its name
before the command line runs. All functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from synapse_git.merging import dropped_commits, merged_branches
from synapse_git.merging.dropped_commits import Remains
from synapse_git.repo import git, operations, partial_clones, refs
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_hub.guard.rules.branches import rev_lists
from synapse_hub.guard.rules.head import commit_owners, named_commits, unbranched_commits
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import DroppedCommits, Fact
from synapse_hub.guard.rules.model.line_refs import LineRefs
from synapse_hub.guard.rules.model.owners import Owner
from synapse_hub.guard.rules.model.tips import Tip
from synapse_hub.shell.model.effects import CutsOut, Keeps, Rewrites


def by_reset(ctx: CheckContext, here: Checkout, line: LineRefs, target: Tip) -> Iterator[Fact]:
    """Check a hard reset. ``target`` is an unknown commit if the command line has yet to fetch it."""
    # HEAD is detached.
    if not line.current:
        if not operations.is_rebasing(here.git_dir):
            yield from unbranched_commits.left_behind(ctx, here, target.commit)
        return
    branch = line.present_name(line.current) or line.current
    holders = [*target.contents, *line.holders(without=[LOCAL + line.current])]
    lost = {}
    for tip in line.head.contents:
        commits = dropped_commits.unpushed(here.root, branch, tip, holders)
        owners = commit_owners.of_dropped(ctx, here, branch, commits, holders)
        lost.update(_with_lost_content(here, line, line.current, commits, owners, target.commit))
    yield from _facts(here, branch, lost)


def by_move(
    ctx: CheckContext, here: Checkout, branch: str, target: Tip, also_moved: Collection[str]
) -> Iterator[DroppedCommits]:
    """Check a forced move or deletion of ``branch``. ``also_moved`` are the branches that the same command moves."""
    line = ctx.refs(here)
    holders = [*target.contents, *line.holders(without=[LOCAL + name for name in (branch, *also_moved)])]
    present_name = line.present_name(branch) or branch
    lost = _unmerged(ctx, here, present_name, line.find(LOCAL + branch), target, holders)
    for fact in _facts(here, present_name, lost):
        yield replace(fact, is_deletion=not target.commit)


def by_tag(ctx: CheckContext, here: Checkout, effect: Keeps) -> Iterator[DroppedCommits]:
    """Check the deletion or forced move of a tag."""
    if not effect.dropped_tag:
        return
    line = ctx.refs(here)
    old, target = line.ref(effect.ref), line.find(effect.revision)
    if not old:
        return
    changed_refs = [other.ref for other in ctx.current.effects if isinstance(other, Keeps)]
    holders = [*target.contents, *line.holders(without=changed_refs)]
    for fact in _facts(here, "", _unmerged(ctx, here, "", old, target, holders)):
        yield replace(fact, tag=effect.dropped_tag, tip=old.commit)


def _unmerged(
    ctx: CheckContext, here: Checkout, branch: str, old: Tip, target: Tip, holders: Sequence[str]
) -> dict[str, frozenset[Owner]]:
    """Return, by commit, who loses it when a ref moves from ``old`` to ``target``. ``branch`` is '' for a tag.

    Commits that have been merged elsewhere are not lost.
    """
    lost = {}
    for tip in old.contents:
        commits = dropped_commits.listed(here.root, tip, "--not", *holders)
        owners = commit_owners.of_dropped(ctx, here, branch, commits, holders)
        if not any(owners.values()):
            continue
        merge_targets = set(rev_lists.integration_tips(ctx.refs(here), tip, target.commit)).difference(old.contents)
        if not merged_branches.is_merged(here.root, tip, merge_targets):
            lost.update(owners)
    return lost


def by_cut(ctx: CheckContext, here: Checkout, effect: CutsOut) -> Iterator[Fact]:
    """Check ``git rebase --onto``. A commit does not count as dropped if the new base has a rewritten version of it."""
    line = ctx.refs(here)
    branch = line.current if effect.branch in ("", "HEAD", "@") else effect.branch
    onto, upstream = line.find(effect.onto), line.find(effect.upstream).commit
    if not (branch and onto.commit and upstream):
        return
    holders = [*onto.contents, *line.holders(without=[LOCAL + branch])]
    unreachable = dropped_commits.unpushed(here.root, branch, upstream, holders)
    if not unreachable:
        return
    new_base = dropped_commits.listed(here.root, onto.commit, f"^{upstream}")
    rewritten = ctx.authorship.originals(here, [commit.id for commit in new_base])
    dates_and_subjects = {(commit.authored, commit.subject) for commit in new_base}
    commits = []
    for commit in unreachable:
        if commit.id not in rewritten and (commit.authored, commit.subject) not in dates_and_subjects:
            commits.append(commit)
    owners = commit_owners.of_dropped(ctx, here, branch, commits, holders)
    yield from _facts(here, branch, _with_lost_content(here, line, branch, commits, owners, onto.commit))


def by_skip(ctx: CheckContext, here: Checkout) -> Iterator[Fact]:
    """Check ``git rebase --skip``, which drops the commit at which the rebase has stopped."""
    skipped = refs.pseudo_ref(here.git_dir, "REBASE_HEAD")
    ref = operations.return_ref(here.git_dir)
    if not skipped or not ref.startswith(LOCAL):
        return
    line, branch = ctx.refs(here), ref.removeprefix(LOCAL)
    holders = ["HEAD", *line.holders(without=[ref])]
    commits = dropped_commits.unpushed(here.root, branch, skipped, holders)[:1]
    owners = commit_owners.of_dropped(ctx, here, branch, commits, holders)
    yield from _facts(here, branch, _with_lost_content(here, line, branch, commits, owners, line.present.head))


def by_history_drop(ctx: CheckContext, here: Checkout, branch: str, effect: Rewrites) -> Iterator[Fact]:
    """Check ``git history drop`` for one branch.

    The other local branches lose the commit too, so only remote branches and tags can keep it reachable.
    """
    holders = [effect.kept, "--remotes", "--tags"]
    commits = dropped_commits.listed(here.root, effect.commit, "--not", *holders)
    yield from _facts(here, branch, commit_owners.of_dropped(ctx, here, branch, commits, holders))


def _with_lost_content(
    here: Checkout,
    line: LineRefs,
    branch: str,
    commits: Sequence[Commit],
    owners: Mapping[str, frozenset[Owner]],
    target: str,
) -> dict[str, frozenset[Owner]]:
    """Narrow ``owners`` to the commits whose changes are gone once ``branch`` is at ``target``."""
    if not any(owners.values()):
        return {}
    remains = Remains(abandoned={*line.abandoned_tips(), *line.find(LOCAL + branch).contents})
    # If a partial clone lacks what the comparison needs, all the commits count as lost.
    with partial_clones.skipping_missing_objects(here.common_dir):
        commits = dropped_commits.with_lost_content(line.present.root, commits, target, remains)
    return {commit.id: owners[commit.id] for commit in commits}


def _facts(here: Checkout, branch: str, owners: Mapping[str, frozenset[Owner]]) -> Iterator[DroppedCommits]:
    """Yield a fact if anybody loses a commit. ``owners`` has the owners of each commit that leaves ``branch``."""
    authors = frozenset[Owner]().union(*owners.values())
    if not authors:
        return
    makers = {commit: named_commits.best_protected(candidates) for commit, candidates in owners.items()}
    # The advice suggests a new branch named `BRANCH-kept`. If that name is taken, the advice needs the tip to form
    # another name.
    is_taken = bool(git.commit_id(here.root, f"refs/heads/{branch}-kept"))
    tip = git.commit_id(here.root, f"refs/heads/{branch}") if is_taken else ""
    yield DroppedCommits(branch, authors, tip=tip, commits=named_commits.of_others(here, makers))
