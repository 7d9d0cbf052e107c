"""Find whose commits are lost when a push overwrites or deletes a branch on a remote.

`pushed` predicts the push before the command line runs. `overwritten` does the check, given the old and new commits.

``line`` is the predicted state of the refs after the earlier commands of the same command line. ``holders`` are
arguments for ``git rev-list`` that select all commits that stay reachable.
"""

from collections.abc import Iterator, Sequence

from synapse_git.agents import rights
from synapse_git.agents.rights import Relation
from synapse_git.merging import merged_branches
from synapse_git.repo import partial_clones, refs
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.branches import push_rewrites, rev_lists
from synapse_hub.guard.rules.commands.resolve import setting
from synapse_hub.guard.rules.head import commit_owners, named_commits
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import DroppedCommits, Fact, ForcedPermanentBranch
from synapse_hub.guard.rules.model.line_refs import LineRefs
from synapse_hub.guard.rules.model.owners import OWN, Owner
from synapse_hub.shell.model.effects import ForcePushes, Unknown


def pushed(ctx: CheckContext, here: Checkout, effect: ForcePushes) -> Iterator[Fact]:
    """Check a forced push against the remote's branch as it was last fetched or pushed.

    If the commits cannot be predicted, nothing is yielded here. Git's hook checks the push when it runs.
    """
    line = ctx.expected_refs(here)
    current = line.current
    branch = current if effect.branch in ("", "HEAD", "@") else effect.branch
    keys = (f"branch.{current}.pushremote", "remote.pushdefault", f"branch.{current}.remote")
    remote = effect.remote or next(filter(None, (setting(here.root, key) for key in keys)), "origin")
    default = "" if effect.branch or effect.remote else line.present.push_ref(current)
    old = line.find(default or f"{FETCHED}{remote}/{branch}").commit
    new = _pushed_commit(ctx, line, effect.source)
    # An empty source deletes the branch.
    if old and (new or not effect.source):
        yield from overwritten(ctx, here, remote, branch, old, new)


def _pushed_commit(ctx: CheckContext, line: LineRefs, source: str) -> str:
    """Return the existing commit to check in place of what a push of ``source`` will send, or '' if there is none."""
    tip = line.find(source)
    # Give up after a step whose result cannot be predicted, such as a pull, a rebase or an unknown switch.
    if not tip.commit or not tip.is_exact or not line.is_certain:
        return ""
    runs_script = any(isinstance(effect, Unknown) for step in ctx.earlier for effect in step.effects)
    # Only a commit that the command line has yet to make has a `parent`.
    if not tip.parent and not runs_script:
        return tip.commit
    # The command line makes new commits before the push, or runs a script that may. Those commits may bring back what
    # an earlier reset dropped. So only what the branch already lacks now counts as dropped.
    branch = line.current if source in ("HEAD", "@") else source.removeprefix(LOCAL)
    present_name = line.present_name(branch)
    return line.present.commit(present_name) if present_name else ""


def overwritten(ctx: CheckContext, here: Checkout, remote: str, branch: str, old: str, new: str) -> Iterator[Fact]:
    """Check a move of the remote's ``branch`` from the commit ``old`` to ``new``, or its deletion if ``new`` is ''.

    A commit that was rebased does not count as dropped.
    """
    if push_rewrites.forces_permanent_branch(here, branch, old, new):
        yield ForcedPermanentBranch(branch, old)
    line = ctx.refs(here)
    kept = line.holders(without=[f"{FETCHED}{remote}/{branch}"])
    dropped = _without_copy(here, branch, old, new) if new else rev_lists.commits(here, old, "--not", *kept)
    makers = _makers(ctx, here, dropped, [new, *kept] if new else kept)
    # The agent may rewrite commits that it has taken over from another session. A subagent may rewrite its parent's
    # commits.
    rewritable = (*rights.INHERITED, Relation.OWN)
    inherited = [commit for commit, maker in makers.items() if maker != OWN and maker.relation in rewritable]
    rewritten = _rewritten(here, inherited, old, new) if new and inherited else set()
    makers = {commit: maker for commit, maker in makers.items() if commit not in rewritten}
    authors = frozenset(makers.values())
    if authors <= {OWN}:
        return
    if not merged_branches.is_merged(here.root, old, [new] if new else rev_lists.integration_tips(line, old)):
        yield DroppedCommits(
            branch, authors, remote, commits=named_commits.of_others(here, makers), is_deletion=not new
        )


def _without_copy(here: Checkout, branch: str, old: str, new: str) -> list[str]:
    """List the commits of ``old`` of which ``new`` has no copy. If a partial clone cannot compare them, list all."""
    replaced = push_rewrites.replaced_by_base(here, branch, old, new)
    span = ["--right-only", "--no-merges", f"{new}...{old}", "--not", *replaced]
    with partial_clones.skipping_missing_objects(here.common_dir):
        return rev_lists.commits(here, "--cherry-pick", *span)
    return rev_lists.commits(here, *span)


def _makers(ctx: CheckContext, here: Checkout, commits: Sequence[str], holders: Sequence[str]) -> dict[str, Owner]:
    """Return, for each commit, the owner with the strongest rights.

    The candidates are whoever made the commit, and whoever made an original of which the commit is the last copy.
    """
    originals = {commit: ctx.authorship.originals(here, [commit]) for commit in commits}
    makers = {}
    for commit, lost in commit_owners.lost_originals(ctx, here, originals, holders).items():
        makers[commit] = max(ctx.maker_or_parent(here, source) for source in (commit, *lost))
    return makers


def _rewritten(here: Checkout, commits: Sequence[str], old: str, new: str) -> set[str]:
    """Return those ``commits`` of ``old`` that appear to have been amended, squashed or rebased into ``new``.

    This is a guess. A commit counts if HEAD's reflog reaches it, and the new commits change some of the same files.
    """
    visited = {entry.commit for entry in refs.head_log(here.git_dir, rev_lists.MAX_COMMITS)}
    never_had = rev_lists.commits(here, *commits, "--ignore-missing", "--not", *visited)
    changed = rev_lists.files_of(here, f"{old}..{new}")
    return {
        commit
        for commit in commits
        if commit not in never_had and not changed.isdisjoint(rev_lists.files_of(here, f"{commit}^!"))
    }
