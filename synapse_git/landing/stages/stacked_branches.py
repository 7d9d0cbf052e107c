"""Decide whether a rebase may also move the branches that the rebased branch is stacked on.

With ``rebase.updateRefs``, Git moves every branch that points at one of the rebased commits. That must not happen to a
long-lived branch, or to a branch with another agent's commits.
"""

from synapse_git.base import texts
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.stages import approval, permission, pull_plan
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.repo import commit_lists, mainlines
from synapse_git.repo.checkout import Checkout


def why_they_stay(invocation: LandContext, plan: PullPlan) -> str:
    """Return a note if ``rebase.updateRefs`` must be turned off for a rebase in this checkout, or else ''.

    Raises: CheckoutError.
    """
    here = invocation.checkout
    moved = _moved_by_git(here, plan)
    for branch in moved:
        # A "permanent" branch has a name that teams usually keep, such as `dev` or `qa`.
        if mainlines.read(here.common_dir).is_long_lived(branch.name) or mainlines.is_permanent(branch.name):
            return _note(moved, f"{branch.shown} is a long-lived branch")
        with approval.applicant(invocation) as caller:
            if authors := permission.other_authors(caller, commit_lists.ids(here.root, branch.commit, f"^{plan.cut}")):
                return _note(moved, f"{branch.shown} has a commit of {texts.safe(authors[0])}")
    return ""


def on_pull(here: Checkout, plan: PullPlan) -> list[str]:
    """Return a note on the branches that ``git rebase`` would have moved. Raises: CheckoutError.

    A pull rebases in a temporary worktree, and leaves those branches at their old commits.
    """
    moved = _moved_by_git(here, plan)
    return [_note(moved, "Git did not rebase in this checkout itself")] if moved else []


def _moved_by_git(here: Checkout, plan: PullPlan) -> list[Branch]:
    """List the branches that ``rebase.updateRefs`` would move: those at a rebased commit that are not checked out."""
    if not pull_plan.is_on(here, "rebase.updateRefs"):
        return []
    # `plan.cut` is the upstream that `git rebase` is given.
    rebased = set(commit_lists.ids(here.root, plan.local.commit, f"^{plan.cut}"))
    return [branch for branch in branches.read(here).values() if branch.commit in rebased and not branch.root]


def _note(moved: list[Branch], why: str) -> str:
    names = texts.few([branch.shown for branch in moved])
    return f"rebase.updateRefs is not applied, because {why}. Left at the old commits: {names}"
