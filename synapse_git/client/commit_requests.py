"""Exchange pending commit requests between `synapse-git commit` and the hub (our background server).

An agent's commit may have to wait until another agent has committed its changes. The hub stores each waiting request.
If several agents wait for each other in a cycle, one of them makes a "joint commit" for all.

The functions that contact the hub may raise `Refused` and `HubUnreachable`.
"""

from collections.abc import Mapping
from typing import Literal

import msgspec

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base.repo_paths import WirePath
from synapse_git.client import hub_client

ROUTE = "/v2/commit_requests"

Phase = Literal["committing", "paused", "sleeping", "refused"]
"""The state of a request.

committing: the `commit` command is running.
paused: `commit` has printed a command with which the agent can wait.
sleeping: that waiting command is running.
refused: `commit` has found that waiting would not help.
"""


class RequestedCommit(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The commit that an agent asked for at the Unix time ``at``.

    Attributes:
        message: the commit message, if another agent may make the commit. Otherwise ''.
        flags: the switches that were passed to `commit`.
        sources: the agents whose changes this agent had received at that time, for example by a handoff.
    """

    at: float
    message: str = ""
    flags: tuple[str, ...] = ()
    pathspecs: tuple[WirePath, ...] = ()
    sources: frozenset[str] = frozenset()


class JointResult(msgspec.Struct, frozen=True):
    """The result for an agent whose changes the agent ``maker`` has included in a joint commit.

    ``writers`` and ``files`` are as in `commit --json`. ``report`` is the text to show to the agent.
    """

    commit: str
    maker: str
    writers: tuple[str, ...]
    files: tuple[dict[str, object], ...]
    report: str


class CommitRequest(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A pending commit of ``agent`` in the checkout at ``root``.

    Attributes:
        worktree: the id of the worktree that is, or contains, that checkout.
        process: the waiting command as ``PID:START``, or '' while no command waits.
        waits_for: the agents that must commit first, as long as HEAD is ``head``.
        path: one file that has those agents' changes.
        joins: the agents whose changes the command is including in a joint commit right now.
        has_failed: Git has rejected this agent's joint commit, so one of the other agents should try next.
        untested: the `RequestedCommit.at` of those partners' requests for which no matching test run was found.
    """

    agent: str
    root: WirePath
    worktree: str
    terms: RequestedCommit
    phase: Phase = "committing"
    process: str = ""
    head: str = ""
    waits_for: tuple[str, ...] = ()
    path: WirePath = ""
    joins: tuple[str, ...] = ()
    has_failed: bool = False
    untested: tuple[float, ...] = ()
    result: JointResult | None = None

    @property
    def is_waiting(self) -> bool:
        """True if a command is waiting for this commit. The hub forgets the request of a killed command."""
        return bool(self.process) and self.result is None

    def is_called_off(self, env: Mapping[str, str]) -> bool:
        """Return true if, since the request, the user has prompted the agent or given its task to another agent."""
        task = agent_tasks.of(env, agent_names.session_of(self.agent))
        return task is not None and (task.request_start > self.terms.at or bool(task.taken_by))


def in_checkout(env: Mapping[str, str], worktree: str, root: WirePath) -> dict[str, CommitRequest]:
    """Fetch the requests in one checkout, by agent."""
    listed = hub_client.query(env, ROUTE, worktree=worktree).document["requests"]
    requests = msgspec.convert(listed, list[CommitRequest])
    return {request.agent: request for request in requests if request.root == root}


def put(env: Mapping[str, str], request: CommitRequest) -> bool:
    """Store a request, and return true if the hub has granted its ``joins``.

    Of the agents that wait for each other, only one may make the joint commit.
    """
    return bool(hub_client.command(env, ROUTE, msgspec.to_builtins(request)).document["joins"])


def end(env: Mapping[str, str], request: CommitRequest, results: Mapping[str, JointResult] | None = None) -> None:
    """Remove a request. After a joint commit, ``results`` has the result for each of the other agents."""
    body = {"agent": request.agent, "root": request.root, "results": msgspec.to_builtins(results or {})}
    hub_client.command(env, f"{ROUTE}/end", body)
