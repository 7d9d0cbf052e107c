"""Refuse a tool call once if it would act on a branch or a checkout that the agent does not expect.

Somebody may have switched the branch, or removed the agent's worktree, since the agent's last call. A notice about that
would reach the agent only after the call has run. So we refuse the call instead, and let its repeat through.
"""

from contextlib import suppress

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.notices.whereabouts import Whereabouts, places_using_branch
from synapse_hub.shell.parser import TooComplex

_REPEAT = "If that is the right branch, run the call again."
_NEW_WORKTREE = "Make a new worktree, and work in the folder that this prints:  synapse-git new BRANCH"
_REPEAT_THERE = "Only if the user wants you to change that checkout, run the call again."


def check(whereabouts: Whereabouts, run: HookRun) -> None:
    """Refuse the call if its checkout or branch is not what the agent last knew. Raises: Denied."""
    # If this check fails, the call's other checks must still run.
    with suppress(CheckoutError, TooComplex):
        if warning := whereabouts.warn_of_removed_worktree(run):
            raise Denied(Explanation(warning, (_NEW_WORKTREE, _REPEAT_THERE)))
        if run.home:
            whereabouts.compare_checkout(run, run.home.outer)
            whereabouts.compare_branch(run, run.home)
        for here in places_using_branch(run):
            # `compare_branch` queues a notice if the branch was switched. Take that notice back, and refuse with its
            # text instead.
            whereabouts.compare_branch(run, here)
            if switch := whereabouts.take_switch(run.agent, here):
                notice, text = switch
                split = f"synapse-git split BRANCH --from {texts.shell(notice.before or 'COMMIT')}"
                way = f"If not, switch back, or move your changes to a worktree:  {split}"
                raise Denied(Explanation(text, (_REPEAT, way)))
