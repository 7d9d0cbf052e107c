"""Find what keeps ``land --rebase`` from running ``git rebase`` directly in the caller's checkout.

An obstacle is returned as text that can follow the word "because", such as "Ben is working here". '' means that there
is no obstacle. Functions may raise `CheckoutError`.
"""

import os
import re
from itertools import batched

from synapse_git.base import path_lists, texts
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Pull
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.stages import claims, people, pull_plan, stopped_rebase
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.repo import checkout, commit_logs, git
from synapse_git.repo.checkout import Checkout

_PATHS_PER_CALL = 500
# Matches "h 100644 BLOB 0<tab>PATH" in the output of `git ls-files -v --stage`: a regular file that is marked
# assume-unchanged.
_ASSUMED_UNCHANGED = re.compile(r"\0h 100\d+ (\w+) 0\t([^\0]+)")


def in_checkout(invocation: LandContext) -> str:
    """Return the obstacle if another agent works in the checkout, or if it has uncommitted edits."""
    return _other_agent(invocation) or _edits(invocation.checkout)


def claimed(invocation: LandContext, plan: PullPlan) -> str:
    """Return the obstacle if our Git hook would refuse one of the rebased commits because of somebody's claim."""
    here = invocation.checkout
    changed_by_branch = set(commit_logs.paths(here.common_dir, f"{plan.base}..{plan.local.commit}"))
    changed_by_both = changed_by_branch.intersection(branches.changes(here, plan.base, plan.fetched.commit))
    held = claims.against_rebase(invocation, sorted(changed_by_branch), sorted(changed_by_both))
    return f"of a claim: {texts.conflict(invocation.reporter.spelled(held)[0])}" if held else ""


def advice_at_conflict(invocation: LandContext, pull: Pull, plan: PullPlan) -> str:
    """Return advice on where to resolve a conflict that a pull has met in its temporary worktree."""
    here = invocation.checkout
    if checkout.is_linked_worktree(here.root):
        command = stopped_rebase.command(invocation, pull)
    else:
        command = f"{invocation.command_start('git')} {plan.git_arguments}"
    in_a_copy = pull_plan.in_a_worktree(here, plan, plan.git_arguments)
    if why := _other_agent(invocation) or claimed(invocation, plan):
        later = f"Or wait, and then resolve it here: {command}"
        return f"Nothing has changed, because {why}. Resolve that in a worktree:  {in_a_copy}\n  {later}"
    if why := _edits(here):
        after_commit = f"If they are yours, commit them. Then resolve it here: {command}"
        return f"Nothing has changed, because {why}. {after_commit}\n  Or resolve it in a worktree:  {in_a_copy}"
    return f"Nothing has changed. To stop at the conflict and resolve it: {command}"


def _other_agent(invocation: LandContext) -> str:
    """Return the obstacle if another agent works here. An idle agent counts only if it has claims or new files."""
    root = invocation.checkout.root
    if working := people.others_at_work(invocation, root):
        return f"{texts.safe(working[0])} is working here"
    if holders := people.others_with_work(invocation, root):
        return f"{texts.safe(holders[0])} has claims or new files here"
    return ""


def _edits(here: Checkout) -> str:
    edited = [*stopped_rebase.changed_files(here), *_hidden_edits(here.root)]
    return f"of uncommitted edits in {path_lists.few(edited, 10)}" if edited else ""


def _hidden_edits(root: str) -> list[str]:
    """List the edited files that are marked assume-unchanged.

    ``git status`` omits such edits, but ``git rebase --abort`` would discard them.
    """
    listed = "\0" + git.output(root, "ls-files", "-v", "--stage", "-z")
    marked = {path: blob for blob, path in _ASSUMED_UNCHANGED.findall(listed) if os.path.isfile(f"{root}/{path}")}
    paths = [*marked]
    blobs = []
    for batch in batched(paths, _PATHS_PER_CALL, strict=False):
        blobs += git.output(root, "hash-object", "--", *batch).split()
    return [path for path, blob in zip(paths, blobs, strict=True) if blob != marked[path]]
