"""Wait in the queue of calls that test and then publish. The hub knows the call's steps, and keeps the queue."""

from __future__ import annotations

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
    """Wait for earlier calls, if this call pushes to ``base`` after it has updated from it."""
    _wait(context, base)


def wait_before_tests(context: Context) -> None:
    """Wait for earlier calls, if this call goes on to `commit --if-tested`."""
    _wait(context, "")


def _wait(context: Context, base: str) -> None:
    if context.prompted_in or not agent_names.by_agent(context.env):
        return
    with suppress(SynapseError):  # the queue only saves work, so no failure stops the command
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
    """How long this call may wait. Half of its timeout is left for the tests that follow."""
    call = process_calls.own(context.env, agent)
    if call and call.timeout_s:
        return min(call.timeout_s / 2, _MAX_WAIT_S)
    return _MAX_WAIT_S


def _why(ahead: list[str]) -> str:
    if len(ahead) == 1:
        return "That agent is testing its work and about to publish it. Your call then goes on by itself."
    return "Those agents test and publish their work first. Your call then goes on by itself."


def _ask(context: Context, request: dict[str, object], action: str) -> list[str]:
    """List the agents that are ahead. A new hub would know of none, so this starts none. Raises: SynapseError."""
    line = hub_client.connect_running(context.hub, deadline=time.monotonic() + CLIENT_DEADLINE_SECONDS)
    if line is None:
        return []
    body = json.dumps(request | {"action": action}).encode()
    with line:
        answer = line.ask("POST", _ROUTE, [("Content-Type", "application/json")], body)
    ahead: list[str] = hub_client.require_success(answer, context.hub).document["ahead"]
    return ahead
