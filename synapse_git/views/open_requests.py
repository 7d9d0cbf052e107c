"""Choose which of the user's requests to an agent are still open when another agent takes over its work.

A "turn" is the agent's work on one prompt.
"""

from collections.abc import Sequence
from contextlib import closing

from synapse_git.agents import agent_tasks
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review, undone
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.storage import turns
from synapse_git.history.storage.turns import Turn
from synapse_git.views.committed_turns import CommittedTurns


def still_open(work: CheckoutChanges, agent: str, requests: Sequence[str]) -> list[str]:
    """Return the ``requests`` (oldest first), except those whose turn was undone, committed or discarded."""
    recorded = turns.of(work.store, agent)
    by_prompt = {turn.prompt: turn for turn in recorded}
    wanted = []
    for request in requests:
        # A turn stores only the start of its prompt, which is what `summary` returns.
        turn = by_prompt.get(agent_tasks.summary(request))
        if turn and undone.is_surely_undone(work.store, turn):
            continue
        # Keep the last request even if its changes are committed. The agent may have stopped between two commits.
        if turn and request != requests[-1] and _is_closed(work, _with_replies(turn, recorded)):
            continue
        wanted.append(request)
    return wanted


def _with_replies(first: Turn, recorded: Sequence[Turn]) -> list[Turn]:
    """Return a request's turn, and the turns right after it whose prompts were only replies such as "go on"."""
    chain = [first]
    for turn in recorded[recorded.index(first) + 1 :]:
        if not agent_tasks.is_reply(turn.prompt):
            break
        chain.append(turn)
    return chain


def _is_closed(work: CheckoutChanges, chosen: Sequence[Turn]) -> bool:
    """Return true if these turns changed something, and all of it is committed or discarded.

    Return false if that cannot be determined.
    """
    try:
        with closing(review.TurnReview(work.store, work.tree)) as reviewed:
            # Leave out files marked assume-unchanged or skip-worktree. `counted=False` skips the line counts. A summary
            # has one "part" for each checkout that its turn changed.
            summaries = reviewed.summaries(chosen, review.not_hidden(), counted=False)
            with_changes = [summary for summary in summaries if summary.parts]
            return bool(with_changes) and all(map(CommittedTurns(work).has_left_nothing, with_changes))
    except CheckoutError:
        return False
