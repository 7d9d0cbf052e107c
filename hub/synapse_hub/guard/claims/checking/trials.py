"""Helpers that the checks of edits and of commits share.

A "claim" reserves paths for one agent, and the "hub" is the background server that grants claims. A "trial" is one
check of paths against the claims; see `service.verdicts.Trial`.
"""

from synapse_git.base import texts
from synapse_hub.core.name_ownership import name_owned_refusal
from synapse_hub.core.refusals import Rejected
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking.problems import Problem
from synapse_hub.service.problems import problem_document
from synapse_hub.service.services import Services


def is_shared(namespace: str) -> bool:
    """Return true if other machines can have claims in this namespace (project)."""
    return bool(namespace) and not namespace.startswith("local:")


def is_impostor(services: Services, agent: str, session: str) -> bool:
    """Return true if the name ``agent`` is reserved for a session other than ``session``."""
    return name_owned_refusal(services.hub.state, agent, session, services.hub.now()) is not None


def wait_for_feeds(services: Services, loop: EventLoop, namespace: str) -> None:
    """Wait briefly for the team's claims, if this hub has just started or the project is moving to another hub.

    The claims arrive through "feeds", the streams of updates from other machines' hubs.
    """
    if is_shared(namespace):
        loop.wait(services.peer_feeds.wait_for_feeds(namespace))


def problem_of(services: Services, rejected: Rejected) -> Problem:
    """Turn the error that kept a trial from starting into a problem document."""
    return problem_document(rejected.refusal, services.hub.state.seq, services.hub.now())


def why_unchecked(why: str) -> str:
    """Return the end of a sentence which says that a change was not checked against other machines' claims."""
    return f"was not checked against the claims of other machines: {texts.safe(why, most=None)}."
