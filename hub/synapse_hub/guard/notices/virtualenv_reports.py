"""Report that an install in a worktree has made the main checkout's virtualenv import that worktree's code."""

from synapse_git.agents.agent_names import session_of
from synapse_git.isolation.environment import leads_back
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.sessions.notices import Notices

_KEY_PREFIX = "repointed "


def tell_person(notices: Notices, agent: str, here: Checkout) -> None:
    """Queue a report for the user about each such virtualenv. Raises: CheckoutError.

    Each session reports a virtualenv once, unless it is repaired and the problem then comes back.
    """
    session, prefix = session_of(agent), f"{_KEY_PREFIX}{here.common_dir} "
    current = {f"{prefix}{found.virtualenv} {found.worktree}": found for found in leads_back.repointed(here.common_dir)}
    notices.forget_key(session, *(key for key in notices.told_keys(session, prefix) if key not in current))
    for key, found in current.items():
        if notices.remember_if_new(session, key):
            notices.add_for_person(session, f"{found.problem}. {found.repair}")
