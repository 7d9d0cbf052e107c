"""Express ``gh pr merge --delete-branch`` as the switch and the ``git branch -D`` that it runs."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from synapse_git.base import layout
from synapse_git.repo import checkout, mainlines
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.mainlines import Mainlines
from synapse_hub.guard.rules.model.line_refs import LineRefs
from synapse_hub.guard.rules.model.present_refs import PresentRefs
from synapse_hub.guard.rules.model.ref_steps import RefSteps
from synapse_hub.guard.shell.model.effects import (
    UNKNOWN_REVISION,
    Effect,
    EndsPullRequest,
    MovesBranch,
    MovesHead,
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
    steps = RefSteps(LineRefs(PresentRefs(root, git_dir), {}))
    for before in earlier:
        if before.directory and layout.root_around(before.directory) == root:
            steps.apply(before)
    if not steps.refs.is_certain and effect.branch in ("", UNKNOWN_REVISION):
        return  # the earlier switch is judged, and the check after the call sees what was deleted
    current = steps.refs.current
    branch = effect.branch or current
    if branch == UNKNOWN_REVISION:
        lines = mainlines.read(checkout.shared(git_dir))
        is_proposed = _was_pushed(lines, steps.refs, current)
        is_main = lines.main is not None and lines.main.name == current
        branch = current if is_proposed and not is_main else ""
    if branch in ("", UNKNOWN_REVISION):
        return
    if branch == current:
        yield MovesHead("switch")
    yield MovesBranch(branch)


def _was_pushed(lines: Mainlines, refs: LineRefs, branch: str) -> bool:
    """True also where a push leaves no trace."""
    if lines.setting(branch, "merge") or not lines.tracks_pushes(branch):
        return True
    return any(refs.ref(f"{FETCHED}{remote}/{branch}") for remote in lines.remotes)
