"""The ``tidy`` command, which removes merged worktrees: its options and its output.

`synapse_git.landing.tidy.tidying` decides what to remove.
"""

from contextlib import ExitStack
from functools import partial
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.interruptions import interruptible
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.cli.worktrees import land_report
from synapse_git.landing.destinations import default_branch, missing_objects
from synapse_git.landing.destinations.network import Network
from synapse_git.landing.model import activity, set_aside, state
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.tidy import pruning, removal, tidying
from synapse_git.landing.tidy.occupants import agents_still_in
from synapse_git.landing.tidy.removal import TidyDecision
from synapse_git.repo import git, mainlines, partial_clones, tracked_file
from synapse_git.repo.checkout import Checkout


@command()
@click.option("--dry-run", is_flag=True, help="Show what would be removed, and remove nothing.")
@click.option("--branches", "with_branches", is_flag=True, help="Also delete merged branches that have no worktree.")
def tidy(context: Context, dry_run: bool, with_branches: bool) -> None:
    """Remove merged worktrees and their branches.

    It first fetches main and the other base branches. A squashed or rebased pull request
    counts as merged. A worktree stays if it is in use, has files that exist nowhere else, or has had no commit of its
    own. Ignored build output and logs are moved aside for 14 days. Nothing on the remote changes.

    \b
      synapse-git tidy --dry-run   # what would be removed
      synapse-git tidy             # remove it
      synapse-git tidy --branches  # old local branches too
    """
    here, invocation = context.checkout, land_report.invocation(context)
    verdicts = []
    with interruptible(), ExitStack() as stack:
        network = Network(invocation.caller.env, attended=invocation.attended)
        notes = _fetch(here, network, with_branches=with_branches, dry_run=dry_run)
        # Record the remote branch of each worktree's branch before any is removed. Pruning needs those at the end.
        pushed_copies = {} if dry_run else pruning.pushed_copies(here)
        steps = None
        if not dry_run:
            lock = stack.enter_context(state.locked(here, partial(_say_waiting, here.common_dir)))
            steps = Steps(context.env, lock)
            set_aside.remove_expired(here.common_dir)
        candidates = tidying.find(here, with_branches=with_branches)
        judged = tidying.judge(here, candidates, partial(agents_still_in, invocation))
        for planned in tidying.foreseen([*judged]) if dry_run else judged:
            verdict = removal.carry_out(here, steps, planned) if steps else planned
            verdicts.append(verdict)
            if not context.json:
                output.result(_line(verdict, dry_run=dry_run))
                if verdict.set_aside:
                    output.result(f"  {verdict.set_aside.describe()}")
                # `doubtful` has the files that look like build output, and are moved aside before the removal.
                elif verdict.doubtful:
                    output.result(f"  would move {output.listed(verdict.doubtful)} aside")
                output.flush()
        # Release the lock, so that `land` need not wait while pruning talks to the remote.
        stack.close()
        # Prune only now, since a remote-tracking ref may have been the proof that its branch is merged.
        removed = {verdict.branch.name for verdict in verdicts if not verdict.kept}
        notes += pruning.prune(here, network, pushed_copies, removed)
    if context.json:
        documents = [_document(verdict, dry_run=dry_run) for verdict in verdicts]
        output.structure({"main": candidates.into, "branches": documents, "notes": notes})
        return
    if not verdicts:
        noun = "branch" if with_branches else "worktree"
        output.result(f"nothing to tidy: no {noun}'s work is merged into {repo_paths.show(candidates.into)}")
    output.notes(notes)


def _say_waiting(common_dir: str) -> None:
    output.message("waiting for a landing to end …")
    if running := activity.read(common_dir):
        output.message(running.describe())


def _fetch(here: Checkout, network: Network, *, with_branches: bool, dry_run: bool) -> list[str]:
    """Fetch main and the other base branches, and return a note for each fetch that fails.

    A failure is not an error, because whatever was merged at the previous fetch is still merged.
    """
    notes = []
    for remote, branches in tidying.remote_bases(here, with_branches=with_branches).items():
        shown = repo_paths.show(remote.short)
        output.message(f"fetching {shown}")
        fetched = network.fetch(here.root, remote)
        renamed = None
        if not fetched.ok and remote == mainlines.read(here.common_dir).remote_main:
            find_new_default = default_branch.successor if dry_run else default_branch.follow_rename
            renamed = find_new_default(network, here.root, remote)
        if renamed:
            notes.append(f"{shown} is gone, and the remote's default branch is now {repo_paths.show(renamed.short)}")
        if renamed and dry_run:
            notes.append(f"this dry run goes by the last fetch of {shown}. A real one follows, and may remove more")
        elif not fetched.ok and not renamed:
            why = "".join(fetched.errors[:1]).removeprefix("fatal: ")
            notes.append(f"Git could not fetch {shown}, so the last fetch is used: {why}")
        # A partial clone may lack the settings file and other objects of the fetched commits, so fetch those too.
        elif partial_clones.is_partial(here.common_dir):
            tip = git.commit_id(here.root, (renamed or remote).ref)
            network.fetch_file(here.root, tip, tracked_file.FILE)
            for branch in branches:
                missing_objects.fetch(network, here, remote.remote, branch.commit, tip)
    return notes


def _line(verdict: TidyDecision, *, dry_run: bool) -> str:
    branch = verdict.branch
    # `kept` is the reason for keeping the branch, or ''.
    if verdict.kept:
        return f"kept {branch.shown}: {verdict.kept}"
    root = texts.safe(branch.root, most=None)
    if verdict.why_branch_stays:
        verb = "would remove" if dry_run else "removed"
        return f"{verb} the worktree {root} of {branch.shown}; {verdict.why_branch_stays}"
    worktree = "" if branch.is_detached or not branch.root else f" and its worktree {root}"
    if dry_run:
        return f"would remove {branch.shown}{worktree}"
    return f"removed {branch.shown}{worktree} (was {branch.commit[:10]})"


def _document(verdict: TidyDecision, *, dry_run: bool) -> dict[str, Any]:
    status = "planned" if dry_run else "removed"
    return {
        "branch": verdict.branch.name,
        "worktree": repo_paths.to_wire(verdict.branch.root) if verdict.branch.root else None,
        "commit": verdict.branch.commit,
        "status": "kept" if verdict.kept else status,
        "detail": verdict.kept or verdict.why_branch_stays or None,
        "set_aside": verdict.set_aside and verdict.set_aside.document(),
    }
