"""Make agents take turns when each runs tests and then publishes the result, by a commit or a push.

If Ana publishes while Ben's tests are running, his tests are outdated and he has to repeat them. So his tool call first
waits in a queue. The hub keeps the queue, and knows which commands each tool call is going to run.
"""

import json
import os
import time
from contextlib import suppress

from synapse_git.agents import agent_names, process_calls
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming, hub_client

_ROUTE = "/v2/publish_queue"
_MAX_WAIT_S = 90.0
_POLL_S = 0.3


def wait_before_update(context: Context, base: str) -> None:
    """Wait for the tool calls ahead, if this call will update from the branch ``base`` and then push to it."""
    _wait(context, base)


def wait_before_tests(context: Context) -> None:
    """Wait for the tool calls ahead, if this call will go on to run `commit --if-tested`."""
    _wait(context, "")


def _wait(context: Context, base: str) -> None:
    """Wait until no tool call is ahead in the queue, or the time is over.

    ``base`` is the branch that this call will push to, or '' if it will run `commit --if-tested`.
    """
    # Only agents queue. `prompted_in` is set if the user has entered this command at an agent's prompt.
    if context.prompted_in or not agent_names.by_agent(context.env):
        return
    # The queue only avoids repeated work, so an error here must not stop the command.
    with suppress(SynapseError):
        caller = agent_names.who(None, context.hub, context.checkout.outer.git_dir)
        request: dict[str, object] = {
            "agent": caller,
            "root": repo_paths.to_wire(context.checkout.root),
            "process": claiming.process_id(os.getpid()),
            "base": repo_paths.to_wire(base),
        }
        deadline = time.monotonic() + _patience_s(context, caller)
        announced = ""
        ahead = _ask(context, request, "join")
        while ahead:
            names = texts.few([texts.safe(agent) for agent in ahead])
            left_s = deadline - time.monotonic()
            if left_s <= 0:
                output.message(f"Going on without waiting longer for {names}.")
                _ask(context, request, "leave")
                return
            if names != announced:
                output.message(f"Waiting up to {left_s:.0f} s in the queue, behind {names}. {_why(ahead)}")
                announced = names
            time.sleep(_POLL_S)
            ahead = _ask(context, request, "poll")


def _patience_s(context: Context, agent: str) -> float:
    """Return how many seconds this tool call may wait. Half of its timeout is left for the tests that follow."""
    call = process_calls.own(context.env, agent)
    if call and call.timeout_s:
        return min(call.timeout_s / 2, _MAX_WAIT_S)
    return _MAX_WAIT_S


def _why(ahead: list[str]) -> str:
    if len(ahead) == 1:
        return "That agent is testing its work and about to publish it. Your call then goes on by itself."
    return "Those agents test and publish their work first. Your call then goes on by itself."


def _ask(context: Context, request: dict[str, object], action: str) -> list[str]:
    """Send ``action`` to the queue, and return the agents that are ahead. Raises: SynapseError.

    This does not start a hub, since a new hub's queue would be empty.
    """
    connection = hub_client.connect_running(context.hub, deadline=time.monotonic() + CLIENT_DEADLINE_SECONDS)
    if connection is None:
        return []
    body = json.dumps(request | {"action": action}).encode()
    with connection:
        answer = connection.ask("POST", _ROUTE, [("Content-Type", "application/json")], body)
    ahead: list[str] = hub_client.require_success(answer, context.hub).document["ahead"]
    return ahead
