"""Identify who is making a change: an agent or a human, and under which name."""

import os
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.agents import agent_names, mcp_servers
from synapse_git.base.constants import PRIVATE_INDEX
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.service.callers import digest


class Author(NamedTuple):
    """The agent or human who makes a change.

    Attributes:
        person: the author is a human.
        session: a digest of the secret that proves which session the author belongs to, or ''.
        is_user: the author is the user for whom this machine's agents work. A human who has set a name with
            ``SYNAPSE_AGENT`` in this shell counts as somebody else.
        picks_writers: Git was started by `synapse-git commit`, which has been told whose work to commit.
        mcp_agents: the agents whose MCP servers were started by a program that is also an ancestor of this Git process.
    """

    name: str
    person: bool
    session: str = ""
    is_user: bool = False
    picks_writers: bool = False
    mcp_agents: frozenset[str] = frozenset()


def of_git_hook(call: HookCall, here: Checkout, state_env: Mapping[str, str]) -> Author:
    """Return the author who is running the Git command that called this hook.

    ``state_env`` has the environment variables that locate the hub's state directory.

    Raises: UsageError, CheckoutError.
    """
    env = {**call.env, **state_env}
    name = agent_names.who(None, env, here.outer.git_dir, call.pid)
    secret = dict(agent_names.session_header(env)).get("Synapse-Session", "")
    person = not agent_names.by_agent(env, call.pid)
    is_user = person and not env.get("SYNAPSE_AGENT")
    picks_writers = os.path.basename(env.get("GIT_INDEX_FILE", "")).startswith(PRIVATE_INDEX)
    mcp_agents = frozenset[str]() if env.get("SYNAPSE_AGENT") else mcp_servers.agents_above(env, call.pid)
    return Author(name, person, digest(secret) if secret else "", is_user, picks_writers, mcp_agents)
