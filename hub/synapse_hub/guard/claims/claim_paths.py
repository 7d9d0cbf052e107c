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
    """Return the paths of ``command`` as `typed_paths.claimable` spells them. This reads the disk.

    Without a guarded checkout to look at, return them unchanged. Raises: InvalidScope.
    """
    root = _guarded_root(state, command)
    # Claims of the other kinds come only from our own commands.
    if not root or ClaimKind.of(command.task_id) is not ClaimKind.EXPLICIT:
        return command.paths or ()
    paths = [os.fsdecode(repo_paths.to_bytes(path)) for path in command.paths or ()]
    try:
        return repo_paths.declare(typed_paths.claimable(checkouts.at(root), "claim", paths, root))
    except AnotherHub:  # no commit there is checked against this hub's claims
        return command.paths or ()
    except (CheckoutError, UsageError) as error:
        raise InvalidScope(str(error)) from None


def _guarded_root(state: State, command: TakeClaim) -> str:
    """Return the root of the claim's checkout, or '' if the guard is not installed there.

    The hub does not run Git in a checkout without the guard.
    """
    if entry := state.worktrees.get(command.worktree or command.origin):
        entries = [entry]
    else:
        # Any checkout of the project serves for a shared claim, and for a renewal that leaves out its worktree.
        entries = [entry for entry in state.worktrees.values() if entry.namespace == command.namespace]
    roots = (os_paths.from_wire(entry.root) for entry in entries)
    return next((root for root in roots if layout.guarded_root(root) == root), "")
