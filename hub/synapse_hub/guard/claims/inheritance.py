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
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services


def inheritable(services: Services, sessions: Sessions, agent: str, here: Checkout) -> list[Claim]:
    """List the claims that count in ``here``, have work on its branch, and whose session ended before the agent's."""
    found = []
    for key, branches in services.merges.branches().items():
        claim = services.claims.state().live(key, services.hub.now())
        session = sessions.actors.get(session_of(agent))
        if not session or not claim or not claim.until_merged or claim.revoked:
            continue
        counts_here = claim.namespace == here.namespace() and claim.worktree in ("", here.tree())
        is_on_its_branch = counts_here and checkout.branch(here.outer.git_dir) in branches
        if is_on_its_branch and sessions.actors.has_preceded(session_of(claim.owner), session):
            found.append(claim)
    return found


def inherit(
    services: Services, loop: EventLoop, sessions: Sessions, agent: str, here: Checkout, paths: Collection[str]
) -> None:
    """Give the agent's session the `inheritable` claims that overlap ``paths``, with their uncommitted lines.

    ``paths`` are spelled as in claims. This blocks, so do not call it on the event loop.
    """
    heir = session_of(agent)
    for claim in inheritable(services, sessions, agent, here):
        if any(map(Paths(claim.scope()).touch, comparable(claim.worktree, [*paths]))):
            loop.wait(services.claims.hand_over(claim, heir))
            # The handoff is refused if the ended session has another claim on the same files.
            if any(held.key == claim.key for held in services.claims.owned(heir)):
                for pass_lines in services.on_handoff:
                    pass_lines(claim, heir)
