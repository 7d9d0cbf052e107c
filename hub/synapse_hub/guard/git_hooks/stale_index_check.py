"""Refuse a commit that would revert an earlier commit only because the index is stale.

A commit that is made from a separate index file moves HEAD, but leaves the checkout's index as it was. The next
ordinary commit would then undo it. This check applies to the user as well as to agents.
"""

import os

from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import stale_index
from synapse_hub.guard.claims.checking import overrides, proposed_change
from synapse_hub.guard.git_hooks import running_commit
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.rules import enforcement
from synapse_hub.guard.rules.model.facts import Finding, Place, StaleIndex
from synapse_hub.guard.rules.model.shown_contents import WorkSources
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall


def check(sources: WorkSources, hook: HookCall, author: Author, here: Checkout) -> list[str]:
    """Compare the index with the commits that bypassed it. The returned remarks are always empty. Raises: Denied."""
    env = proposed_change.index_env(hook, here)
    folder, name = os.path.split(env["GIT_INDEX_FILE"])
    # `git commit FILE` builds a temporary index from HEAD, so it reverts nothing. But a stale index stays stale, and
    # that must be remembered for a later commit.
    if name.startswith("next-index-"):
        stale_index.remember(here.git_dir)
        return []
    # This commit uses a separate index file, so it may leave the checkout's index stale.
    if name not in ("index", "index.lock") or os.path.realpath(folder) != os.path.realpath(here.git_dir):
        stale_index.note_private_commit(here.git_dir)
        return []
    stale = stale_index.reverted(here.root, here.git_dir, env)
    if not stale or overrides.reason(hook.env):
        return []
    if git_operation.under_way(here.git_dir, "", hook.pid).name != "revert":
        place = Place(here.root, is_current=not running_commit.may_be_typed_elsewhere(hook))
        fact = StaleIndex(place, tuple(stale.behind), tuple(stale.staged))
        enforcement.enforce(sources, author.name, [Finding("this commit", fact)])
    return []
