"""Push a tested commit as the user's own ``git push`` would: with the same hooks, and the same input for them."""

import io
import os
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.landing.destinations.network import Network
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.model import steps
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.stages.destination import Candidate
from synapse_git.repo import git, push_marks, temporary_worktrees
from synapse_git.repo.checkout import Checkout


def push(invocation: LandContext, candidate: Candidate, target: Target) -> list[str]:
    """Push the candidate, provided that the remote branch is still at ``target.tip``.

    Return the lines that the hooks and the remote printed. Raises: NotLanded.
    """
    branch, shown = candidate.branch, repo_paths.show(target.short)
    invocation.reporter.message(f"pushing {shown}")
    directory = _directory_to_push_from(invocation.checkout, branch)
    # A pre-push hook reads the name of the ref that is pushed, so push by name. If a new commit has arrived on the
    # branch during the tests, the name would push untested work. Only then is the tested commit pushed by its id.
    source = "HEAD" if branch.is_detached else branch.ref
    if git.commit_id(directory, source) != candidate.commit:
        source = candidate.commit
    network = Network(candidate.own_steps.env, attended=invocation.attended)
    done = network.push(directory, source, target.branch, target.tip)
    output = [*steps.last_lines(io.BytesIO(done.printed)), *done.errors]
    if done.ok:
        return output
    # The hook has marked the branch as pushed. With that mark, the next `land --pr --all` would take it for withdrawn.
    with suppress(OSError):
        push_marks.path(invocation.checkout.common_dir, target.branch, candidate.commit).unlink()
    if any("(stale info)" in line for line in done.errors):
        raise NotLanded(Reason.REMOTE, f"somebody has pushed to {shown} meanwhile", "Land again")
    detail = f"Git could not push it to {shown}"
    raise network.failure(done._replace(errors=output), detail, "Fix that, then land again")


def _directory_to_push_from(here: Checkout, branch: Branch) -> str:
    """Return the checkout in which to run ``git push``. That is usually the branch's worktree.

    It is the caller's checkout if the worktree is temporary, or lacks a pre-push hook that the caller's checkout has.
    For example, Husky keeps its hooks in an ignored directory, which a new worktree does not have.
    """
    if temporary_worktrees.is_at(branch.root):
        return here.root
    for folder in git.output(here.root, "config", "--get-all", "core.hooksPath", ok=(0, 1)).splitlines():
        callers_hook, worktree_hook = (os.path.join(root, folder, "pre-push") for root in (here.root, branch.root))
        if os.path.exists(callers_hook) and not os.path.exists(worktree_hook):
            return here.root
    return branch.root
