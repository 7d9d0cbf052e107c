"""Let a new session inherit a claim that lasts until a merge, once the holder's session has ended.

Say an agent claims a file with ``--until-merged``, opens a pull request, and quits. The next day a new session on that
branch answers the review. It gets the claim as soon as it needs it, so that others stay out of the file throughout.
"""

from collections.abc import Collection

from synapse_git.agents.agent_names import session_of
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services


def inheritable(services: Services, sessions: Sessions, agent: str, here: Checkout) -> list[Claim]:
    """List the ``--until-merged`` claims that the agent may inherit in the checkout ``here``."""
    session = sessions.actors.get(session_of(agent))
    if not session:
        return []
    found = []
    for key, work_branches in services.merges.branches().items():
        claim = services.claims.state().live(key, services.hub.now())
        if not claim or not claim.until_merged or claim.revoked:
            continue
        if not _applies_in(here, claim):
            continue
        # In a submodule, `outer` is the superproject.
        if checkout.branch(here.outer.git_dir) not in work_branches:
            continue
        holder_ended_before_session_began = sessions.actors.has_preceded(session_of(claim.holder), session)
        if holder_ended_before_session_began:
            found.append(claim)
    return found


def _applies_in(here: Checkout, claim: Claim) -> bool:
    """Return true if the claim is on this worktree, or on all worktrees (''), of this checkout's project."""
    return claim.namespace == here.namespace() and claim.worktree in ("", here.tree())


def inherit(
    services: Services, loop: EventLoop, sessions: Sessions, agent: str, here: Checkout, paths: Collection[str]
) -> None:
    """Give the agent's session the `inheritable` claims that overlap ``paths``, with their uncommitted lines.

    ``paths`` are spelled as in claims. This blocks, so do not call it on the event loop.
    """
    heir = session_of(agent)
    for claim in inheritable(services, sessions, agent, here):
        if not _overlaps(claim, paths):
            continue
        loop.wait(services.claims.hand_over(claim, heir))
        # The handoff is refused if the ended session has another claim on the same files.
        was_handed_over = any(held.key == claim.key for held in services.claims.owned(heir))
        if was_handed_over:
            for pass_on_lines in services.on_handoff:
                pass_on_lines(claim, heir)


def _overlaps(claim: Claim, paths: Collection[str]) -> bool:
    """Return true if one of ``paths`` is a claimed path, is inside one, or is a folder above one."""
    claimed = Paths(claim.scope())
    # A claim on all worktrees is compared regardless of case and accents.
    wanted = comparable(claim.worktree, list(paths))
    return any(claimed.touch(path) for path in wanted)
