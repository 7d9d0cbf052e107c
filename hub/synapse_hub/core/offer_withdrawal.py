"""Withdraw a resource offer before it expires."""

from synapse_hub.core.commands import Acting
from synapse_hub.core.events import ResourceWithdrawn, event_from
from synapse_hub.core.messages import offer_document
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State


class WithdrawResource(Acting, frozen=True, kw_only=True):
    name: str
    namespace: str = ""


def decide_withdraw(state: State, command: WithdrawResource, now: float) -> Outcome:
    """Withdraw an offer, and answer with it. Refuses with NOT_HELD if the agent offers no such thing."""
    for offer in state.board.open_offers(now):
        if (offer.agent, offer.namespace, offer.name) == (command.agent, command.namespace, command.name):
            return Decided([event_from(ResourceWithdrawn, command, now)], offer_document(offer))
    return Refusal(
        "NOT_HELD",
        f"{command.agent} offers no {command.name}",
        "It was withdrawn, or it expired. See: synapse-git status",
    )
