"""May `land` run, and may it touch a branch's worktree and main's checkout?"""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import Refused
from synapse_git.landing import claims, state, uncommitted_files
from synapse_git.landing.branches import Branch
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.outcome import NotLanded, Reason
from synapse_git.landing.people import with_owners

# The guard's question about landing has these words, however the command is spelled.
_AT_STAKE = "would move the main branch"


def check_approved(invocation: Invocation) -> None:
    """Raises Refused if an agent lacks the user's yes. A yes to another question of the same call does not count."""
    caller = invocation.caller
    if not agent_names.by_agent(caller.env):
        return
    from synapse_git.agents import pending_calls  # loads hashlib

    if not any(_AT_STAKE in reason for reason in pending_calls.yes_reasons(caller.hub, caller.agent)):
        how = pending_calls.refuse_running(caller.hub, caller.agent, f"synapse-git land {_AT_STAKE}")
        detail = "an agent needs the user's yes to land a branch"
        fix = f"{how} They can also allow it for good: git config synapse.land.agents allow"
        raise Refused({"reason": "NOT_AUTHORISED", "detail": detail, "fix": fix})


def check_finished(invocation: Invocation, branch: Branch, known: state.State) -> None:
    """Raises NotLanded unless the branch's worktree, if it has one, is there and has no uncommitted work."""
    if not branch.root:
        return
    if not os.path.isdir(branch.root):
        raise NotLanded(
            Reason.BUSY, f"its worktree {repo_paths.show(branch.root)} is gone", "Forget it: git worktree prune"
        )
    _check_idle(branch, "its worktree")
    if paths := uncommitted_files.work(branch.root, known.leftovers.get(branch.root, {})):
        detail = f"its worktree has uncommitted work: {with_owners(invocation, branch.root, paths)}"
        raise NotLanded(Reason.UNCOMMITTED, detail, "Commit or remove that, then land again", paths=paths)


def check_main(invocation: Invocation, main: Branch, paths: Sequence[str], people: Sequence[str]) -> None:
    """Raises NotLanded if changing ``paths`` on main would hurt somebody."""
    if main.root:
        if not os.path.isdir(main.root):
            raise NotLanded(Reason.BUSY, f"the checkout of {main.shown} is gone", "Forget it: git worktree prune")
        _check_idle(main, f"the checkout of {main.shown}")
        if found := uncommitted_files.in_the_way(main.root, paths):
            files_named = with_owners(invocation, main.root, found)
            detail = f"it would overwrite uncommitted work in the checkout of {main.shown}: {files_named}"
            raise NotLanded(Reason.IN_THE_WAY, detail, "Land again once that is committed or moved away", paths=found)
    claims.check_claims(invocation, main, paths, people)


def _check_idle(branch: Branch, place: str) -> None:
    if operation := uncommitted_files.operation(branch.root):
        fix = f"Finish it, or give it up: git -C {texts.shell(branch.root)} {operation} --abort"
        raise NotLanded(Reason.BUSY, f"a {operation} is unfinished in {place}", fix)
