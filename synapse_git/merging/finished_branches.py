"""Recognise branches that will never be merged as they are, so that we do not report their conflicts.

A forge such as GitHub deletes the remote branch once it has merged the pull request. If a reviewer has changed a line
there, we cannot prove that the local branch was merged. It would then seem to conflict with main for ever.
"""

from collections.abc import Mapping

from synapse_git.agents import agent_names
from synapse_git.repo import pushed_branches
from synapse_git.repo.bases import Bases
from synapse_git.repo.branch_refs import LOCAL


def is_finished(known: Bases, ref: str, root: str, state_env: Mapping[str, str]) -> bool:
    """Return true if the branch ``ref`` is not going to be merged any more.

    That is so for a merge queue's temporary branch. It is also so if the branch's remote branch is gone, and no agent
    is still active in the worktree at ``root``. The caller must check for uncommitted changes.

    Raises: CheckoutError, HubUnreachable.
    """
    # GitHub tests each queued pull request on a temporary branch, which has a squashed copy of its work.
    if known.mainlines.name_of(ref).startswith("gh-readonly-queue/"):
        return True
    local = known.mainlines.refs.get(ref)
    # Go on only if the branch has an upstream whose remote-tracking ref is gone.
    if local is None or not local.upstream or local.upstream in known.mainlines.refs:
        return False
    # The upstream may be another branch, so also look for this branch's own copy on the remote.
    pushed = pushed_branches.find(known, ref.removeprefix(LOCAL))
    if pushed is None or pushed.ref in known.mainlines.refs:
        return False
    sessions = agent_names.sessions(state_env) if root else ()
    # A session's `places` are the roots of the checkouts in which it was started.
    return all(session.is_over() for session in sessions if root in session.places)
