"""The commits that wait for other agents, as commands and the hub exchange them.

The functions that ask the hub may raise `Refused` and `HubUnreachable`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

import msgspec

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base.repo_paths import WirePath
from synapse_git.client import hub_client

ROUTE = "/v2/commit_requests"

Phase = Literal["committing", "paused", "sleeping", "refused"]
"""`commit` runs; it has printed a wait; that wait runs; or `commit` has found that no wait would help."""


class RequestedCommit(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What an agent has asked for, at the Unix time ``at``.

    ``message``: '' unless another agent may make the commit. ``flags``: the switches of `commit`.
    ``sources``: from whom the agent had its changes then, such as by a handoff.
    """

    at: float
    message: str = ""
    flags: tuple[str, ...] = ()
    pathspecs: tuple[WirePath, ...] = ()
    sources: frozenset[str] = frozenset()


class JointResult(msgspec.Struct, frozen=True):
    """The result for an agent whose work ``maker`` has committed with its own. ``report``: what it is told.

    ``writers``, ``files``: as in `commit --json`.
    """

    commit: str
    maker: str
    writers: tuple[str, ...]
    files: tuple[dict[str, object], ...]
    report: str


class CommitRequest(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A commit of ``agent`` in the checkout at ``root``, which is or lies in the worktree with the id ``worktree``.

    ``process``: the command that waits, as ``PID:START``; '' while none does.
    ``waits_for``: the agents whose commit it needs while HEAD is ``head``. ``path``: a file with their work.
    ``joins``: the agents whose work the command is committing with its own right now.
    ``has_failed``: Git has rejected its joint commit, so a partner is to try next.
    ``untested``: `RequestedCommit.at` of the partners' requests for which it has found no matching test run.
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
        """Does a command wait for this commit? The hub forgets the request of one that was killed."""
        return bool(self.process) and self.result is None

    def is_called_off(self, env: Mapping[str, str]) -> bool:
        """Has the person told the agent anything since, or given its task to another?"""
        task = agent_tasks.of(env, agent_names.session_of(self.agent))
        return task is not None and (task.request_start > self.terms.at or bool(task.taken_by))


def in_checkout(env: Mapping[str, str], worktree: str, root: WirePath) -> dict[str, CommitRequest]:
    """Fetch the requests in one checkout, by agent."""
    listed = hub_client.query(env, ROUTE, worktree=worktree).document["requests"]
    requests = msgspec.convert(listed, list[CommitRequest])
    return {request.agent: request for request in requests if request.root == root}


def put(env: Mapping[str, str], request: CommitRequest) -> bool:
    """Store a request. Returns whether its ``joins`` were granted: only one agent of a circle may make the commit."""
    return bool(hub_client.command(env, ROUTE, msgspec.to_builtins(request)).document["joins"])


def end(env: Mapping[str, str], request: CommitRequest, results: Mapping[str, JointResult] | None = None) -> None:
    """Remove a request. ``results``: by agent, the answers to the requests that it has joined."""
    body = {"agent": request.agent, "root": request.root, "results": msgspec.to_builtins(results or {})}
    hub_client.command(env, f"{ROUTE}/end", body)
