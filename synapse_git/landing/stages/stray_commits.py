"""A commit that somebody makes during a landing's rebase or merge leaves the branch when that is put back."""

from __future__ import annotations

from synapse_git.base import texts
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import checkout, reflogs, refs

# How `git commit` begins its entries in a reflog. A landing's own commits have other words.
_COMMITTED = ("commit: ", "commit (amend): ", "commit (merge): ")


def reflog_length(branch: Branch) -> int:
    """Of the HEAD of its worktree. Raises: CheckoutError."""
    return len(reflogs.commits(branch.root, "HEAD"))


def warnings(branch: Branch, earlier_length: int) -> list[str]:
    """One for each commit that was made in its worktree since then, oldest first. Raises: CheckoutError."""
    if not branch.is_checked_out_at(branch.commit):  # it was not put back
        return []
    added = max(reflog_length(branch) - earlier_length, 0)
    found = []
    for entry in reversed(refs.head_log(checkout.at(branch.root), added)):
        if entry.message.startswith(_COMMITTED):
            commit, subject = entry.commit[:10], texts.safe(entry.message.partition(": ")[2])
            found.append(
                f'warning: the commit {commit} "{subject}" was made during the landing, and is not on {branch.shown}. '
                f"To bring it back: git -C {texts.shell(branch.root)} cherry-pick -m 1 {commit}"
            )
    return found
