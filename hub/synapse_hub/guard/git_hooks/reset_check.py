"""Keep an agent's commit from reverting changes that a reset has just brought in. The user only gets a warning.

For example, ``git reset --soft main`` moves HEAD but not the index. If main has new commits, the next commit undoes
them.
"""

from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.reset_reverts import ResetReverts, Reverted
from synapse_hub.guard.claims.checking import proposed_change
from synapse_hub.guard.claims.checking.proposed_change import ProposedChange
from synapse_hub.guard.git_hooks.inspection import Staged
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.rules.model.facts import Finding, RevertingCommit
from synapse_hub.guard.rules.wording import git_changes
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall


def find(resets: ResetReverts, hook: HookCall, author: Author, here: Checkout) -> tuple[Reverted | None, list[str]]:
    """Return what the commit would revert after a recent reset, and a list with a warning about it.

    The user's commit is not refused, so for the user the first value is always None.
    """
    reverted = resets.find(here, proposed_change.index_env(hook, here))
    # Skip the check during an operation that can be aborted, such as a merge or rebase.
    if not reverted or git_operation.under_way(here.git_dir, "", hook.pid).way_out:
        return None, []
    warnings = [git_changes.revert_warning(reverted, here.root)]
    if author.person:
        return None, warnings
    return reverted, warnings


def objection(_hook: HookCall, change: ProposedChange, staged: Staged) -> Finding | None:
    """Object to the commit if `find` has found that it reverts something."""
    return Finding("", RevertingCommit(change.here.root, staged.reverted)) if staged.reverted else None
