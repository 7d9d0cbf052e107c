"""Keep an agent from accidentally committing a linked worktree, or a symlink that stands in for ignored files."""

from collections.abc import Mapping

from synapse_hub.guard.claims.checking.proposed_change import Action, ProposedChange
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.rules.files import stray_entries
from synapse_hub.guard.rules.model.facts import Place, StrayEntries
from synapse_hub.guard.transport.hook_call import HookCall


def find(hook: HookCall, change: ProposedChange, env: Mapping[str, str]) -> StrayEntries | None:
    """Return the symlinks and worktrees that an agent's commit adds by accident, or None."""
    if change.author.person or change.overriding:
        return None
    here = change.here
    strays = stray_entries.staged(here, Place(here.root, is_current=False), change.changed.shared, env)
    # `way_out` is set during an operation that can be aborted.
    if strays and change.action is Action.COMMIT and git_operation.under_way(here.git_dir, hook.name, hook.pid).way_out:
        # A rebase or cherry-pick only repeats what has already been committed.
        return None
    return strays
