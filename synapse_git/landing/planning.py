"""Which branches would land, and in which order. Importing this loads pygit2."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing import branches, order, state
from synapse_git.landing.branches import Branch
from synapse_git.landing.checks import check_finished, check_main
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.outcome import NotLanded, Outcome, Reason, Status
from synapse_git.landing.people import people_in
from synapse_git.repo import git


def plan(invocation: Invocation, chosen: Sequence[str], main_name: str, *, predict: bool) -> list[Outcome]:
    """What would become of ``chosen``, or of all worktrees. ``predict``: note the conflicts that are to be expected."""
    here = invocation.checkout
    known, remembered = branches.read(here), state.read(here)
    main = known[main_name]
    outcomes = {}
    for branch in [known[name] for name in chosen] or [
        other for other in known.values() if other.root and other != main
    ]:
        outcome = Outcome(branch.name, branch.root, Status.PLANNED)
        if not branches.count(here, f"{main.commit}..{branch.commit}"):
            outcome.status = Status.ALREADY
        try:
            check_finished(invocation, branch, remembered)
            if not chosen and outcome.status is Status.PLANNED:
                _check_not_first_checkout(branch)
        except NotLanded as failure:
            outcome.status, outcome.failure = Status.FAILED if chosen else Status.SKIPPED, failure
        if chosen or outcome.status != Status.ALREADY or _had_commits(invocation, branch):
            outcomes[branch.name] = outcome
    names = [name for name, outcome in outcomes.items() if outcome.status is Status.PLANNED]
    try:
        rivals = order.predicted_conflicts(here, main, [known[name] for name in names])
    except CheckoutError as error:
        invocation.reporter.message(f"note: conflicts cannot be predicted: {error}")
        return [*outcomes.values()]
    names = names if chosen else order.fewest_conflicts_first(names, main.name, rivals)
    landed = {main.name}
    for name in names if predict else ():
        if against := sorted(rivals[name] & landed):
            outcomes[name].notes.append(f"it will conflict with {' and '.join(map(repo_paths.show, against))}")
        elif obstacle := _obstacle(invocation, known[name], main):
            outcomes[name].notes.append(f"not now: {obstacle}")
        else:
            landed.add(name)
    return [outcomes[name] for name in dict.fromkeys([*names, *outcomes])]


def _check_not_first_checkout(branch: Branch) -> None:
    """The branch in the repository's own checkout is the person's, and may be far from done. Raises: NotLanded."""
    if os.path.isdir(f"{branch.root}/.git"):
        typed = f"synapse-git land {texts.shell_operand(branch.name)}"
        raise NotLanded(Reason.BUSY, f"it is in the repository's first checkout. To land it, name it: {typed}")


def _obstacle(invocation: Invocation, branch: Branch, main: Branch) -> str:
    """What in main's checkout would stop the branch now, '' for nothing."""
    try:
        paths = branches.changes(invocation.checkout, "--merge-base", main.commit, branch.commit)
        check_main(invocation, main, [*paths], people_in(invocation, branch.root))
    except NotLanded as failure:
        return failure.detail
    except git.GitFailed:  # no single merge base
        return ""
    return ""


def _had_commits(invocation: Invocation, branch: Branch) -> bool:
    """Tells a branch that has landed from a new one, whose work has not begun and which must not be removed."""
    log = git.output(invocation.checkout.common_dir, "log", "--walk-reflogs", "--format=%gs", branch.ref, "--")
    return any(line.startswith(("commit", "cherry-pick", "am:")) for line in log.splitlines())
