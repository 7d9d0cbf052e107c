"""Warn about commits that somebody made in a worktree while a landing was rebasing or merging there.

If the landing fails, it resets the branch to where it was, and such a commit is no longer on the branch. The caller
notes `reflog_length` before the rebase or merge, and passes it to `warnings` afterwards.
"""

from synapse_git.base import texts
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import checkout, reflogs, refs

# The prefixes of the reflog messages that `git commit` writes. The landing's own commits have other prefixes.
_COMMITTED = ("commit: ", "commit (amend): ", "commit (merge): ")


def reflog_length(branch: Branch) -> int:
    """Return the number of entries in the HEAD reflog of the branch's worktree. Raises: CheckoutError."""
    return len(reflogs.commits(branch.root, "HEAD"))


def warnings(branch: Branch, earlier_length: int) -> list[str]:
    """Return a warning for each commit made in the worktree since its reflog had ``earlier_length`` entries.

    The oldest commit comes first. Raises: CheckoutError.
    """
    # The branch was not reset to its commit from before the landing.
    if not branch.is_checked_out_at(branch.commit):
        return []
    new_entry_count = max(reflog_length(branch) - earlier_length, 0)
    messages = []
    for entry in reversed(refs.head_log(checkout.at(branch.root), new_entry_count)):
        if entry.message.startswith(_COMMITTED):
            commit, subject = entry.commit[:10], texts.safe(entry.message.partition(": ")[2])
            messages.append(
                f'warning: the commit {commit} "{subject}" was made during the landing, and is not on {branch.shown}. '
                f"To bring it back: git -C {texts.shell(branch.root)} cherry-pick -m 1 {commit}"
            )
    return messages
