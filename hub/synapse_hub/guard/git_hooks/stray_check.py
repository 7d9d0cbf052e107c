"""Keep an agent from committing links and worktrees by accident."""

from __future__ import annotations

from collections.abc import Mapping

from synapse_hub.guard.claims.proposed_change import Action, ProposedChange
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.rules.files import stray_entries
from synapse_hub.guard.rules.model.facts import Place, StrayEntries
from synapse_hub.guard.transport.hook_call import HookCall


def find(hook: HookCall, change: ProposedChange, env: Mapping[str, str]) -> StrayEntries | None:
    """Find the links and worktrees that an agent's commit adds by accident."""
    if change.author.person or change.overriding:
        return None
    here = change.here
    strays = stray_entries.staged(here, Place(here.root, is_current=False), change.changed.shared, env)
    if strays and change.action is Action.COMMIT and git_operation.under_way(here.git_dir, hook.name, hook.pid).way_out:
        return None  # a rebase or a pick repeats what is committed already
    return strays
