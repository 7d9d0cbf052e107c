"""Report commits that were dropped when a branch or tag was moved or deleted.

Each loss is reported once: to the agent whose tool call dropped the commits, to the agents that made them, and to the
user through the hub's log.
"""

import os
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_git.views import lost_commits
from synapse_git.views.lost_commits import LostCommits
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import WorkLost
from synapse_hub.guard.sessions.notice_kinds import CommitsDropped
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.histories import Histories
from synapse_hub.writer import Hub

_MAX_NAMED_COMMITS = 5


def report(
    hub: Hub, sessions: Sessions, histories: Histories, here: Checkout, loss: LostCommits, *, since: float
) -> None:
    """Record and report the loss, unless a parallel tool call has already done so.

    ``since`` is the Unix time at which the tool call began.

    Raises: CheckoutError.
    """
    if not lost_commits.record(histories.of(here).store, loss, since=since):
        return
    if not loss.approved:
        _tell_agents(sessions, loss)
    event = WorkLost(
        at=0.0,
        agent=loss.agent,
        namespace=here.namespace(),
        worktree=here.tree(),
        paths=tuple(repo_paths.paths_to_wire([loss.ref])),
        holders=(),
        paths_total=1,
        owners=loss.owners,
        reason_text="",
        fix=texts.safe(_way_back(loss), most=None),
        entry=0,
        approved=loss.approved,
    )
    hub.transact(RecordEvent(event))


def tell_of_own_reset(notices: Notices, loss: LostCommits, commits: Sequence[Commit]) -> None:
    """Tell the agent which of its own commits its reset has dropped. Raises: CheckoutError.

    The agent may do that, so nothing is recorded, and the user is not told.
    """
    named = [f'{commit.id[:12]} "{texts.safe(commit.subject)}"' for commit in commits]
    notices.add(
        loss.agent,
        f"synapse-git: The branch {texts.safe(loss.branch)} was reset, and no longer has unpushed work of yours: "
        f"{texts.few(named, _MAX_NAMED_COMMITS)}. If you meant that, go on. {loss.way_back()}",
    )


def report_unchecked(notices: Notices, agent: str, branch: str, tip: str) -> None:
    """Tell the agent that a branch has changed, but could not be checked for dropped commits."""
    notices.add(
        agent,
        f"synapse-git: The branch {texts.safe(branch)} changed during this call, and could not be checked for "
        f"dropped commits. To list them:  git log --oneline {tip[:12]} --not --all",
    )


def render(notice: CommitsDropped) -> str:
    """Return the text of ``notice``, or '' if the commits are back. Raises: CheckoutError."""
    loss = notice.loss
    if not os.path.isdir(loss.raw_repository) or not loss.is_open():
        return ""
    kind = "tag" if loss.is_tag else "branch"
    # `target` is the commit to which the ref was moved, or '' if it was deleted.
    if loss.target:
        what = f"The {kind} {texts.safe(loss.branch)} was moved"
    else:
        what = f"The {kind} {texts.safe(loss.branch)} was deleted"
    # `by_reader` is true for the agent whose call dropped the commits, and false for those who made them.
    if not notice.by_reader:
        return f"synapse-git: {what} during a call of {loss.agent}, which dropped commits of yours. {loss.way_back()}"
    names = {"": "the user", loss.agent: "yours"}
    whose = " and ".join(names.get(name) or texts.safe(name) for name in loss.owners)
    return (
        f"synapse-git: {what} during this call. That dropped work of {whose} which is on no other branch: "
        f"{loss.summary()}. If this call did that and you were not asked to, undo it. {_way_back(loss)}"
    )


def _way_back(loss: LostCommits) -> str:
    """Return the advice on how to restore the commits."""
    # A deleted branch can be made again from any worktree.
    return loss.way_back() if loss.target else loss.way_back(loss.root)


def _tell_agents(sessions: Sessions, loss: LostCommits) -> None:
    sessions.notices.post(loss.agent, CommitsDropped(loss, by_reader=True))
    for name in set(loss.owners) - {"", loss.agent}:
        sessions.notices.post(sessions.listener(name), CommitsDropped(loss, by_reader=False))
