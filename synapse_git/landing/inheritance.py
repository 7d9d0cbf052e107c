"""Decide what `land` does about a branch's inherited commits: mention them, require approval, or refuse.

If Ben starts his branch from Ana's unmerged branch, he "inherits" her commits. Merging ("landing") his branch would
land her commits too, even those that she has since dropped.
"""

from collections.abc import Iterator, Sequence

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.landing.destinations import push_target
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.stages import approval, combine, permission
from synapse_git.merging import inherited_commits
from synapse_git.merging.inherited_commits import UnmergedCommit
from synapse_git.repo import mainlines
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.checkout import Checkout


def checked_commits(invocation: LandContext, branch: Branch, main: Branch) -> list[UnmergedCommit]:
    """Return the commits that would land. Raises: NotLanded, CheckoutError.

    Refuse the branch if it would bring back a commit that the remote's base branch has dropped.
    """
    commits = branches.unmerged(invocation.checkout, branch, main)
    _check_dropped(invocation, branch, main, commits)
    # A commit is abandoned if its source branch has dropped or reworded it, or was deleted. If the agent's own session
    # made such a commit, `seen_by` marks it as not inherited.
    if any(commit.is_abandoned for commit in commits):
        with approval.applicant(invocation) as agent:
            return permission.seen_by(agent, commits)
    return commits


def check_merge(invocation: LandContext, branch: Branch, main: Branch) -> None:
    """Raise NotLanded if a merge would bring back commits that were rewritten in a long-lived base branch.

    Such commits may add a file that was purged from the history, even if a later commit deletes it again. A rebase
    would leave those commits out, but a merge keeps them.
    """
    common_dir = invocation.checkout.common_dir
    if mainlines.read(common_dir).of_ref(main.ref):
        # `with_rewritten` also lists the commits whose changes the base already has under other ids.
        commits = inherited_commits.unmerged(
            common_dir, branch.ref, branch.commit, main.ref, main.commit, with_rewritten=True
        )
        _check_dropped(invocation, branch, main, commits)


def check_approved(
    here: Checkout, landing: approval.LandingApproval, branch: Branch, main: Branch, commits: Sequence[UnmergedCommit]
) -> None:
    """Raise Refused if an agent would land inherited commits without the user's approval of those commits."""
    # Commits of the base's local or remote counterpart need no approval, nor do those that their source has pushed.
    inherited = permission.needing_a_yes(commits)
    # `is_needed` is true if the caller is an agent that may not land freely.
    if inherited and landing.is_needed:
        advice = _advice_to_drop(here, branch, main, commits, inherited)
        landing.require(permission.against_commits(branch, commits), branch, main, inherited, advice)


def notes(commits: Sequence[UnmergedCommit], main: Branch) -> Iterator[str]:
    """Yield a note for each branch from which some of ``commits`` are inherited."""
    for source, inherited in inherited_commits.by_source(commits).items():
        number = texts.count(len(inherited), "commit")
        if all(commit.is_abandoned for commit in inherited):
            yield f"it includes {number} that {texts.safe(source)} has since dropped or reworded"
        else:
            yield f"it includes {number} of {texts.safe(source)} that {main.shown} lacks"


def _check_dropped(invocation: LandContext, branch: Branch, main: Branch, commits: Sequence[UnmergedCommit]) -> None:
    """Raise NotLanded if the landing would bring back commits that the remote's base branch has dropped."""
    dropped = [commit for commit in commits if commit.dropped_by]
    if not dropped:
        return
    number, remote = texts.count(len(dropped), "commit"), texts.safe(dropped[0].dropped_by)
    detail = f"it has inherited {number} that {remote} has since dropped: {inherited_commits.named(dropped)}"
    fix = _advice_to_drop(invocation.checkout, branch, main, commits, dropped)
    if agent_names.by_agent(invocation.caller.env):
        mode = "--pr" if main.ref.startswith(FETCHED) else "--no-pr"
        words = ["synapse-git", "-C", invocation.checkout.root, "land", "--dry-run", mode, "--into", main.name]
        command = " ".join([*map(texts.shell, words), texts.shell_operand(branch.name)])
        fix += f"    If that is meant to come back, ask the user. This shows them how: {command}"
    else:
        fix += f"    To publish it again, untested: {_push_command(invocation, branch, dropped[0].dropped_by)}"
    raise NotLanded(Reason.BASE, detail, fix)


def _push_command(invocation: LandContext, branch: Branch, base: str) -> str:
    """Return the command that pushes the branch as it is. ``base`` is a name such as ``origin/main``."""
    common_dir = invocation.checkout.common_dir
    target = push_target.on_remote(common_dir, branch.name, branch.name, base.partition("/")[0])
    refspec = f"{branch.name}:refs/heads/{branch.name}"
    if branch.is_detached:
        refspec = f"{branch.commit[:12]}:refs/heads/change-{branch.commit[:7]}"
    return f"git push {texts.shell(texts.without_credentials(target.remote))} {texts.shell(refspec)}"


def _advice_to_drop(
    here: Checkout,
    branch: Branch,
    main: Branch,
    commits: Sequence[UnmergedCommit],
    unwanted: Sequence[UnmergedCommit],
) -> str:
    """Return advice with a rebase command that removes the ``unwanted`` commits from the branch's ``commits``."""
    # `git rebase --onto` can cut off the newest unwanted commit together with all its ancestors. Check whether that
    # would remove exactly the unwanted commits.
    ancestors = {unwanted[-1].id}
    for commit in reversed(commits):
        if commit.id in ancestors:
            ancestors.update(commit.parents)
    cut_off = [commit for commit in commits if commit.id in ancestors]
    wrongly_cut = set(cut_off).difference(unwanted)
    onto = main.name
    if wrongly_cut and all(commit.is_of_base for commit in wrongly_cut) and not unwanted[0].dropped_by:
        # The other commits that would be cut off belong to the local main. Rebasing onto it keeps them.
        (onto,) = inherited_commits.by_source([*wrongly_cut])
        wrongly_cut = set()
    if not wrongly_cut and set(cut_off).issuperset(unwanted):
        advice = f"To leave that out{combine.merge_warning(here, branch, main, unwanted[-1].id)}"
        command = f"git rebase --onto {texts.shell(onto)} {unwanted[-1].id[:12]}"
    else:
        # No single cut separates the unwanted commits from the branch's own commits.
        advice = f"To leave that out{combine.merge_warning(here, branch, main, main.commit)}, drop it in"
        command = f"git rebase -i {texts.shell_operand(main.name)}"
    # `root` is the branch's worktree, if it has one.
    if branch.root:
        return f"{advice}: {combine.in_its_worktree(here, branch, command)}"
    return f"{advice}: git switch {texts.shell_operand(branch.name)} && {command}"
