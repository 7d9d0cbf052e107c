"""Express ``gh pr merge --delete-branch`` as the switch and the ``git branch -D`` that it runs."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from synapse_git.base import layout
from synapse_git.repo import checkout, mainlines, refs
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.mainlines import Mainlines
from synapse_hub.guard.shell.model.effects import (
    UNKNOWN_REVISION,
    Effect,
    EndsPullRequest,
    MovesBranch,
    MovesHead,
    Pushes,
    Step,
)


def settle(step: Step, effect: EndsPullRequest, earlier: Sequence[Step]) -> Iterator[Effect]:
    """The forge is not asked. So a number stands for the current branch, if that can have a pull request.

    ``earlier``: the settled steps before ``step``. Raises: CheckoutError.
    """
    if not os.path.isdir(step.directory) or not layout.is_below_guard(step.directory):
        return
    root = layout.root_around(step.directory)
    git_dir = checkout.at(root)
    current = refs.branch(git_dir)
    pushes: dict[str, Step] = {}
    for before in earlier:
        if not before.directory or layout.root_around(before.directory) != root:
            continue
        for done in before.effects:
            match done:
                case MovesHead("switch", target=name) | MovesHead("new branch", name=name):
                    current = name
                case Pushes(refspecs=refspecs) if set(refspecs) <= {"HEAD", current}:
                    pushes[current] = before
    branch = effect.branch or current
    if branch == UNKNOWN_REVISION:
        lines = mainlines.read(checkout.shared(git_dir))
        is_proposed = current in pushes or _was_pushed(lines, current)
        is_main = lines.main is not None and lines.main.name == current
        branch = current if is_proposed and not is_main else ""
    if not branch:
        return
    if branch == current:
        yield MovesHead("switch")
    is_all_pushed = branch in pushes and step.order.requires(pushes[branch].order)
    if not is_all_pushed:
        yield MovesBranch(branch)


def _was_pushed(lines: Mainlines, branch: str) -> bool:
    """True also where a push leaves no trace."""
    if lines.setting(branch, "merge") or not lines.tracks_pushes(branch):
        return True
    return any(f"{FETCHED}{remote}/{branch}" in lines.refs for remote in lines.remotes)
