"""May `land` touch a branch's worktree, and main's checkout?"""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.landing import coordination, state, uncommitted_files
from synapse_git.landing.branches import Branch
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.outcome import NotLanded


def check_finished(invocation: Invocation, branch: Branch, known: state.State) -> None:
    """Raises NotLanded unless the branch's worktree, if it has one, is there and has no uncommitted work."""
    if not branch.root:
        return
    if not os.path.isdir(branch.root):
        raise NotLanded("busy", f"its worktree {repo_paths.show(branch.root)} is gone", "Forget it: git worktree prune")
    _check_idle(branch, "its worktree")
    if paths := uncommitted_files.work(branch.root, known.leftovers.get(branch.root, {})):
        detail = f"its worktree has uncommitted work: {coordination.with_owners(invocation, branch.root, paths)}"
        raise NotLanded("uncommitted", detail, "Commit or remove that, then land again", paths=paths)


def check_main(invocation: Invocation, main: Branch, paths: Sequence[str], people: Sequence[str]) -> None:
    """Raises NotLanded if changing ``paths`` on main would hurt somebody."""
    if main.root:
        if not os.path.isdir(main.root):
            raise NotLanded("busy", f"the checkout of {main.shown} is gone", "Forget it: git worktree prune")
        _check_idle(main, f"the checkout of {main.shown}")
        if found := uncommitted_files.in_the_way(main.root, paths):
            files_named = coordination.with_owners(invocation, main.root, found)
            detail = f"it would overwrite uncommitted work in the checkout of {main.shown}: {files_named}"
            raise NotLanded("in_the_way", detail, "Land again once that is committed or moved away", paths=found)
    coordination.check_claims(invocation, main, paths, people)


def _check_idle(branch: Branch, place: str) -> None:
    if operation := uncommitted_files.operation(branch.root):
        fix = f"Finish it, or give it up: git -C {texts.shell(branch.root)} {operation} --abort"
        raise NotLanded("busy", f"a {operation} is unfinished in {place}", fix)
