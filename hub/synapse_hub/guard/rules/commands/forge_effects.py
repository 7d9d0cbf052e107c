"""Translate what a ``gh`` command does to a local branch into the effects of the equivalent Git commands.

For example, ``gh pr merge --delete-branch`` switches away from the branch and deletes it.

The forge (such as GitHub) is never contacted, so the branch of a pull request number is not known. The number is taken
to mean the current branch, if that branch can have a pull request.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.base import layout
from synapse_git.repo import checkout, mainlines
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.mainlines import Mainlines
from synapse_hub.guard.rules.model.line_refs import LineRefs
from synapse_hub.guard.rules.model.present_refs import PresentRefs
from synapse_hub.guard.rules.model.ref_steps import RefSteps
from synapse_hub.shell.model.effects import (
    UNKNOWN_REVISION,
    Discards,
    Effect,
    EndsPullRequest,
    MovesBranch,
    MovesHead,
    Removes,
    Requires,
    ResetsToRemote,
    Rewinds,
    Step,
)

# The remotes that gh prefers, in its order.
_PREFERRED_REMOTES = ("upstream", "github", "origin")


def as_git_effects(step: Step, effect: EndsPullRequest | ResetsToRemote, earlier: Sequence[Step]) -> Iterator[Effect]:
    """Yield the Git effects that are equivalent to ``effect``. Raises: CheckoutError.

    ``earlier`` are the commands before ``step`` in its command line, with their effects already resolved.
    """
    if not os.path.isdir(step.directory) or not layout.is_below_guard(step.directory):
        return
    root = layout.root_around(step.directory)
    git_dir = checkout.at(root)
    # Predict the refs as the earlier commands will leave them.
    steps = RefSteps(LineRefs(PresentRefs(root, git_dir), {}))
    for before in earlier:
        if before.directory and layout.root_around(before.directory) == root:
            steps.apply(before)
    main_branches = mainlines.read(checkout.shared(git_dir))
    if isinstance(effect, ResetsToRemote):
        yield from _reset(effect, main_branches, steps.refs)
    else:
        yield from _deletion(effect, main_branches, steps.refs, git_dir)


def other_worktrees(git_dir: str) -> dict[str, str]:
    """Map each branch that another linked worktree has checked out to the real path of that worktree."""
    roots = {}
    for other in checkout.all_git_dirs(checkout.shared(git_dir))[1:]:
        with suppress(OSError):
            if not os.path.samefile(other, git_dir) and (branch := checkout.branch(other)):
                roots[branch] = os.path.realpath(checkout.linked(other))
    return roots


def may_have_pull_request(lines: Mainlines, refs: LineRefs, branch: str) -> bool:
    """Return true if ``branch`` is not main, and has been pushed or could have been pushed without leaving a trace."""
    if not branch or (lines.main and lines.main.name == branch):
        return False
    # A branch that was started from origin/main tracks origin/main, pushed or not. So an upstream is evidence of a push
    # only if it is not a long-lived branch.
    upstream = lines.setting(branch, "merge").removeprefix(LOCAL)
    if (upstream and not lines.is_long_lived(upstream)) or not lines.tracks_pushes(branch):
        return True
    return any(refs.ref(f"{FETCHED}{remote}/{branch}") for remote in lines.remotes)


def _deletion(effect: EndsPullRequest, main_branches: Mainlines, refs: LineRefs, git_dir: str) -> Iterator[Effect]:
    """Yield the effects of deleting a pull request's branch.

    The command switches away from the branch or removes its worktree, and then deletes it like ``git branch -D``.
    """
    branch = _selected(effect.branch, main_branches, refs)
    if not branch:
        # The branch is unknown. An earlier switch is checked separately, and the check after the call sees what was
        # deleted.
        return
    if branch == refs.current:
        yield MovesHead("switch")
    elif effect.removes_worktree and (root := other_worktrees(git_dir).get(branch)):
        yield Removes((root,))
        yield Requires("clean worktree")
    yield MovesBranch(branch)


def _reset(effect: ResetsToRemote, main_branches: Mainlines, refs: LineRefs) -> Iterator[Effect]:
    """Yield the effects of ``git reset --hard`` for the current branch, or of ``git branch --force`` for another."""
    branch = _selected(effect.branch, main_branches, refs) if effect.branch else main_branches.local_main
    is_current = bool(branch) and branch == refs.current
    if is_current or effect.checks_out:
        yield Discards()
    if branch:
        fetched = (f"{remote}/{branch}" for remote in (*_PREFERRED_REMOTES, *main_branches.remotes))
        target = next((name for name in fetched if refs.ref(FETCHED + name)), UNKNOWN_REVISION)
        yield Rewinds(target, with_content=True) if is_current else MovesBranch(branch, target)


def _selected(named: str, main_branches: Mainlines, refs: LineRefs) -> str:
    """Return the branch that a command means, or '' if that is unknown. An empty ``named`` means the current branch."""
    if named not in ("", UNKNOWN_REVISION):
        return named
    if not refs.is_certain or refs.current == UNKNOWN_REVISION:
        return ""
    return refs.current if not named or may_have_pull_request(main_branches, refs, refs.current) else ""
