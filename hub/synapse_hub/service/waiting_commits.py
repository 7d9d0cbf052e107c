"""Track the commits that wait for other agents to commit first.

Ana's commit may need Ben's uncommitted changes, while Ben's needs Ana's. Neither could go first, so one of them commits
for both. That agent's request lists its partners in `joins`, and each partner gets a `result` afterwards.

Nothing is stored: after a restart, each waiting command sends its request again.
"""

import threading
from collections.abc import Mapping

from msgspec.structs import replace

from synapse_git.base import processes, repo_paths
from synapse_git.base.bounded import trim
from synapse_git.base.constants import MAX_WAITERS
from synapse_git.client.commit_requests import CommitRequest, JointResult


class WaitingCommits:
    """The waiting commits, at most one for each agent in a checkout. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        # Keyed by the checkout's root and the agent.
        self._requests: dict[tuple[str, str], CommitRequest] = {}

    def all(self) -> list[CommitRequest]:
        """List the requests. First drop each request whose process has died, unless it has an unread result."""
        with self._lock:
            for key, request in list(self._requests.items()):
                # `process` is the waiting command as `PID:START`, or '' while no command waits.
                if not request.process or _is_running(request.process):
                    continue
                if request.result:
                    self._requests[key] = replace(request, process="")
                else:
                    del self._requests[key]
            return list(self._requests.values())

    def in_checkout(self, root: str) -> dict[str, CommitRequest]:
        """Select the requests in one checkout, by agent."""
        return {request.agent: request for request in self.all() if repo_paths.from_wire(request.root) == root}

    def put(self, request: CommitRequest) -> CommitRequest:
        """Store a request, and return it as stored.

        Its ``joins`` are cleared if the agent may not commit for those partners.
        """
        root = repo_paths.from_wire(request.root)
        with self._lock:
            others = self.in_checkout(root)
            earlier = others.pop(request.agent, None)
            # `terms.at` is when the agent asked for the commit. If that time is the same, this is the same commit, and
            # any result that a partner has left for it stays.
            is_update = earlier is not None and earlier.terms.at == request.terms.at
            request = replace(request, result=earlier.result if earlier and is_update else None)
            if not _may_join(request, others):
                request = replace(request, joins=())
            self._requests[root, request.agent] = request
            trim(self._requests, MAX_WAITERS)
            return request

    def end(self, root: str, agent: str, results: Mapping[str, JointResult]) -> None:
        """Remove the request of ``agent``, and leave ``results`` for the agents whose work it has committed."""
        with self._lock:
            own = self._requests.pop((root, agent), None)
            for partner, result in results.items():
                if request := self._requests.get((root, partner)):
                    self._requests[root, partner] = replace(request, result=result)
                # The partner withdrew its request too late to stop the commit. Store the result anyway, so that the
                # partner's next hook can report it.
                elif own:
                    self._requests[root, partner] = replace(own, agent=partner, process="", joins=(), result=result)

    def note_commit(self, root: str, agent: str) -> None:
        """Record that ``agent`` has committed, so that it is not told that others still wait for its commit."""
        with self._lock:
            for name, request in self.in_checkout(root).items():
                if request.is_waiting:
                    others = tuple(holder for holder in request.waits_for if holder != agent)
                    self._requests[root, name] = replace(request, waits_for=others)
                elif name == agent and not request.result:
                    # The agent has retried its commit, and succeeded. Delete its old request, so that a later wait for
                    # the same file does not resume it.
                    del self._requests[root, name]

    def partners(self, root: str, agent: str) -> list[CommitRequest]:
        """List the requests of the partners that ``agent`` is committing for, if they are still waiting."""
        requests = self.in_checkout(root)
        joins = requests[agent].joins if agent in requests else ()
        return [requests[name] for name in joins if _is_joinable(requests.get(name))]


def _may_join(request: CommitRequest, others: Mapping[str, CommitRequest]) -> bool:
    """Return true if the request's agent may commit for all the partners in ``request.joins``."""
    members = {request.agent, *request.joins}
    # No agent may be part of two joint commits at once.
    for other in others.values():
        if other.joins and not members.isdisjoint((other.agent, *other.joins)):
            return False
    return request.is_waiting and all(_is_joinable(others.get(name)) for name in request.joins)


def _is_joinable(request: CommitRequest | None) -> bool:
    """Return true if another agent may make this commit. The request has a message only if that is allowed."""
    return request is not None and request.is_waiting and bool(request.terms.message)


def _is_running(process: str) -> bool:
    pid, _, start = process.partition(":")
    return pid.isdecimal() and processes.is_running(int(pid), start)
