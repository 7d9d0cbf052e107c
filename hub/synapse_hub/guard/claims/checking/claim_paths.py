"""Give the paths of a requested claim the form that the `claim` command gives them, whichever client asks.

A program that claims a link or ``src/*.py`` over HTTP would otherwise get a claim that stops no commit.
"""

import os

from synapse_git.base import layout, os_paths, repo_paths
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import AnotherHub, CheckoutError, InvalidScope, UsageError
from synapse_git.repo import typed_paths
from synapse_hub.core.commands import TakeClaim
from synapse_hub.core.state import State
from synapse_hub.guard.line_authors.checkouts import Checkouts


def spelled(checkouts: Checkouts, state: State, command: TakeClaim) -> tuple[str, ...]:
    """Return the paths of ``command`` as the `claim` command would have sent them. This reads the disk.

    Without a checkout that has our Git hooks, return them unchanged. Raises: InvalidScope.
    """
    requested = command.paths or ()
    root = _root_with_hooks(state, command)
    # An "explicit" claim is the kind that `claim` takes. Claims of the other kinds come only from our own commands.
    if not root or not ClaimKind.of(command.task_id).is_lasting:
        return requested
    paths = [os.fsdecode(repo_paths.to_bytes(path)) for path in requested]
    try:
        claimable = typed_paths.claimable(checkouts.at(root), "claim", paths, root)
        return repo_paths.declare(claimable)
    except AnotherHub:  # the checkout uses another hub, so no commit there is checked against this hub's claims
        return requested
    except (CheckoutError, UsageError) as error:
        raise InvalidScope(str(error)) from None


def _root_with_hooks(state: State, command: TakeClaim) -> str:
    """Return the root of the claim's checkout, or '' if our Git hooks (the "guard") are not installed there.

    The hub does not run Git in a checkout without those hooks.
    """
    # A claim on all worktrees names no `worktree`. Its `origin` is the worktree in which it was requested.
    if own_worktree := state.worktrees.get(command.worktree or command.origin):
        candidates = [own_worktree]
    else:
        # The request names no known worktree, as a renewal may not. Any checkout of the project will do.
        candidates = [worktree for worktree in state.worktrees.values() if worktree.namespace == command.namespace]
    for worktree in candidates:
        root = os_paths.from_wire(worktree.root)
        if layout.guarded_root(root) == root:
            return root
    return ""
