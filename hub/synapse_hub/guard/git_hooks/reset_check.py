"""Keep an agent's commit from taking out what a reset has just brought in. The person only gets a warning."""

from __future__ import annotations

from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.reset_reverts import ResetReverts, Reverted
from synapse_hub.guard.claims import proposed_change
from synapse_hub.guard.claims.proposed_change import ProposedChange
from synapse_hub.guard.git_hooks.inspection import Staged
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.rules.model.facts import Finding, RevertingCommit
from synapse_hub.guard.rules.wording import git_changes
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall


def find(resets: ResetReverts, hook: HookCall, author: Author, here: Checkout) -> tuple[Reverted | None, list[str]]:
    """Find what an agent's commit takes out after a reset has brought it in, and the warning for anybody's."""
    reverted = resets.find(here, proposed_change.index_env(hook, here))
    if not reverted or git_operation.under_way(here.git_dir, "", hook.pid).way_out:
        return None, []
    return None if author.person else reverted, [git_changes.revert_warning(reverted, here.root)]


def objection(_hook: HookCall, change: ProposedChange, staged: Staged) -> Finding | None:
    """Object to a commit that reverts."""
    return Finding("", RevertingCommit(change.here.root, staged.reverted)) if staged.reverted else None
