"""Work out which branches `land` would merge, and in which order, without changing anything.

A `Destination` is where a branch would go: onto a local branch such as main, or into a pull request. That target branch
is also called the branch's "base". Importing this module loads pygit2.
"""

import os
from collections.abc import Mapping, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing import inheritance, order
from synapse_git.landing.model import activity, branches, own_commits, state
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import LandResult, NotLanded, Reason, Status
from synapse_git.landing.stages.checks import check_finished
from synapse_git.landing.stages.combine import Method
from synapse_git.landing.stages.destination import Destination, Destinations
from synapse_git.landing.stages.people import people_in
from synapse_git.merging import merged_branches
from synapse_git.repo import git, mainlines
from synapse_git.repo.checkout import Checkout


def plan(
    invocation: LandContext,
    chosen: Sequence[str],
    destinations: Destinations,
    *,
    predict: bool,
    method: Method = Method.REBASE,
) -> list[LandResult]:
    """Return the expected result for each of the ``chosen`` branches, or for all worktrees if none is chosen.

    With ``predict``, also list each branch's commits, and note the conflicts and other obstacles to expect.
    """
    here = invocation.checkout
    known = branches.read(here)
    if chosen:
        outcomes = _plan_chosen(invocation, [branches.pick(known, name) for name in chosen], destinations)
    else:
        outcomes = _plan_all(invocation, known, destinations, predict=predict)
    if predict:
        for name, outcome in outcomes.items():
            if outcome.status is Status.PLANNED:
                _list_commits(invocation, known[name], destinations, method, outcome)
    names = [name for name, outcome in outcomes.items() if outcome.status is Status.PLANNED]
    ordered = []
    # Branches can conflict only if they go into the same base, so order each such group separately.
    for into in dict.fromkeys(outcomes[name].into for name in names):
        group = [known[name] for name in names if outcomes[name].into == into]
        base = destinations.plan(group[0]).main() if into else destinations.main()
        try:
            rivals = order.predicted_conflicts(here, base, group)
        except CheckoutError as error:
            invocation.reporter.message(f"note: conflicts cannot be predicted: {error}")
            return [*outcomes.values()]
        in_order = [branch.name for branch in group]
        if not chosen:
            in_order = order.fewest_conflicts_first(in_order, base.name, rivals)
        if predict:
            _note_obstacles(invocation, destinations, [known[name] for name in in_order], rivals, outcomes)
        ordered += in_order
    names = names if chosen else ordered
    return [outcomes[name] for name in dict.fromkeys([*names, *outcomes])]


def _list_commits(
    invocation: LandContext, branch: Branch, destinations: Destinations, method: Method, outcome: LandResult
) -> None:
    """Add the commits that would land to ``outcome``, or mark it as failed if they may not land."""
    try:
        main = destinations.plan(branch).main()
        outcome.commits = inheritance.checked_commits(invocation, branch, main)
        if _merges_rewritten_commits(invocation.checkout, branch, main, method):
            inheritance.check_merge(invocation, branch, main)
    except NotLanded as failure:
        outcome.status, outcome.failure = Status.FAILED, failure
    else:
        outcome.notes += inheritance.notes(outcome.commits, main)


def _merges_rewritten_commits(here: Checkout, branch: Branch, main: Branch, method: Method) -> bool:
    """Return true if the branch would be merged, although main already has rewritten copies of its commits."""
    # `land` does not rebase a branch that has merge commits. It merges the branch instead.
    if method is Method.REBASE and branches.divergence(here, branch, main).has_merges:
        method = Method.MERGE
    if method is not Method.MERGE:
        return False
    return merged_branches.merged_part(here.common_dir, branch.commit, main.commit).is_rewritten


def _note_obstacles(
    invocation: LandContext,
    destinations: Destinations,
    group: Sequence[Branch],
    rivals: Mapping[str, set[str]],
    outcomes: Mapping[str, LandResult],
) -> None:
    """Add a note to the outcome of each branch that will have a conflict, or cannot land now.

    ``group`` has the branches with the same base, in the order in which they would land.
    """
    landed = {outcomes[group[0].name].into}
    for branch in group:
        notes = outcomes[branch.name].notes
        if against := sorted(rivals[branch.name] & landed):
            notes.append(f"it will conflict with {' and '.join(map(repo_paths.show, against))}")
        elif obstacle := _obstacle(invocation, branch, destinations.plan(branch)):
            notes.append(f"not now: {obstacle}")
        # A pull request does not move the base, so it cannot cause a conflict for the later branches.
        elif not destinations.by_pr:
            landed.add(branch.name)


def _plan_chosen(
    invocation: LandContext, chosen: Sequence[Branch], destinations: Destinations
) -> dict[str, LandResult]:
    remembered = state.read(invocation.checkout)
    running = activity.read(invocation.checkout.common_dir)
    outcomes = {}
    for branch in chosen:
        outcome = LandResult(branch.name, branch.root, Status.PLANNED)
        try:
            # This branch is being landed right now. An unfinished merge in its worktree belongs to that landing.
            if running and running.branch == branch.name:
                outcome.notes.append(f"not now: {running.describe()}")
            else:
                check_finished(invocation, branch, remembered, by_pr=destinations.by_pr)
            destination = destinations.plan(branch)
            main = destination.main()
            outcome.into = main.name
            outcome.notes += destination.notes
            if branches.is_merged(invocation.checkout, branch, main):
                outcome.status = Status.ALREADY
        except NotLanded as failure:
            outcome.status, outcome.failure = Status.FAILED, failure
        outcomes[branch.name] = outcome
    return outcomes


def _plan_all(
    invocation: LandContext, known: dict[str, Branch], destinations: Destinations, *, predict: bool
) -> dict[str, LandResult]:
    """Plan the landing of every worktree's branch.

    A worktree in which no commit was made is left out if it has nothing to merge, or if its HEAD is detached.
    """
    others = [branch for branch in known.values() if branch.root and branch.name != destinations.local_name]
    with_own_commits = own_commits.having_any(invocation.checkout.common_dir, others)
    candidates = [branch for branch in others if branch.name in with_own_commits or not branch.is_detached]
    long_lived = mainlines.read(invocation.checkout.common_dir)
    outcomes = {}
    for name, outcome in _plan_chosen(invocation, candidates, destinations).items():
        # `Reason.REMOTE` here means that the route of a pull request could not be worked out from the last fetch.
        is_in_doubt = outcome.failure is not None and outcome.failure.reason is Reason.REMOTE
        # The plan uses no network. The real landing fetches from the remote, which may resolve this doubt.
        if is_in_doubt and not predict and not long_lived.is_long_lived(name):
            outcome.status, outcome.failure = Status.PLANNED, None
        if outcome.status is Status.PLANNED:
            outcome.failure = _refusal_for_main_worktree(known[name])
            if predict and (why := destinations.plan(known[name]).why_only_by_name(known[name])):
                outcome.failure = why
        if outcome.failure:
            outcome.status = Status.SKIPPED
        if outcome.status is not Status.ALREADY or name in with_own_commits:
            outcomes[name] = outcome
    return outcomes


def _refusal_for_main_worktree(branch: Branch) -> NotLanded | None:
    """Return the reason to skip the branch if it is checked out in the repository's main worktree.

    The user works in that worktree, and the branch may be far from finished.
    """
    if not os.path.isdir(f"{branch.root}/.git"):
        return None
    command = f"synapse-git land {texts.shell_operand(branch.name)}"
    return NotLanded(Reason.BUSY, f"it is in the repository's first checkout. To land it, name it: {command}")


def _obstacle(invocation: LandContext, branch: Branch, destination: Destination) -> str:
    """Return why the destination would refuse the branch right now, or '' if it would not."""
    main = destination.main()
    try:
        destination.check_branch(branch)
        base = merged_branches.merged_part(invocation.checkout.common_dir, branch.commit, main.commit).last
        paths = branches.changes(invocation.checkout, base, branch.commit)
        destination.check_paths(main, [*paths], people_in(invocation, branch.root), branch.commit, base)
    except NotLanded as failure:
        return failure.detail
    except git.GitFailed:  # no merge base
        return ""
    return ""
