"""Queue the tool calls that run tests and then publish, so that they go one at a time.

Say Ana and Ben both rebase, test and push to main. If Ben pushes during Ana's tests, her push is rejected and she must
test again. So the later call waits inside its `land` or `alone` command, which calls `PublishQueue.join` and then
`PublishQueue.poll`. A "place" is one call's entry in the queue.

The queue only saves work. It refuses nothing, takes no part in deadlock detection, and is not stored. Nobody reports
that a call has finished with its place. Instead, each poll checks the places ahead of the polling call.
"""

import threading
import time
from dataclasses import dataclass
from typing import NamedTuple

from synapse_git.agents import process_calls, running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import processes
from synapse_git.repo import ancestry, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.own_commands import publish_targets
from synapse_hub.guard.own_commands.publish_targets import PublishTarget
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services


class _Process(NamedTuple):
    pid: int
    start: str


class _Caller(NamedTuple):
    """One run of a tool call. If a call has no id of its own, its repeats have the same ``call_id``."""

    agent: str
    call_id: str
    shell: _Process


@dataclass(eq=False)
class _QueuedCall:
    """A call's place in the queue.

    Attributes:
        start: a revision that lacks the commits that the call will publish. It is resolved to a commit when the
            wait ends.
        waiter: the process of the waiting command. None once the wait has ended.
        has_left: the call continues without a place, and does not get another one in this checkout.
    """

    caller: _Caller
    began: float
    here: Checkout
    target: PublishTarget
    start: str = ""
    waiter: _Process | None = None
    has_left: bool = False


class PublishQueue:
    """The queues of all repositories. It is thread-safe, but must not be called on the event loop."""

    def __init__(self, services: Services, checkouts: Checkouts, sessions: Sessions) -> None:
        self._services = services
        self._checkouts = checkouts
        self._env = sessions.env
        self._started_at = time.time()
        self._lock = threading.Lock()
        # In the order of arrival.
        self._places: dict[_Caller, _QueuedCall] = {}

    def join(self, agent: str, pid: int, root: str, base: str) -> list[str]:
        """Queue the call that runs the process ``pid``, and return the agents ahead of it. If none, it may proceed.

        ``base`` is the branch from which `land` is about to update, such as ``origin/main``. It is '' for `alone`.

        Raises: SynapseError.
        """
        place = self._find_or_add(agent, pid, root, base)
        if place is None or place.has_left:
            return []
        place.waiter = _process(pid)
        # A call that waits in `land` may have committed already, so HEAD may contain the commits to publish. A call
        # that waits in `alone` has yet to commit.
        place.start = place.target.ref if base and place.target.ref else "HEAD"
        return self.poll(pid)

    def poll(self, pid: int, *, gives_up: bool = False) -> list[str]:
        """Return the agents ahead of the waiting process ``pid``. Raises: SynapseError.

        With ``gives_up``, the process's call leaves the queue and continues without a place.
        """
        with self._lock:
            self._places = {caller: place for caller, place in self._places.items() if self._is_open(place)}
            places = [place for place in self._places.values() if not place.has_left]
        waiter = _process(pid)
        own = next((place for place in places if waiter and place.waiter == waiter), None)
        if own is None:
            return []
        if gives_up:
            own.has_left = True
            return []
        rivals = [place for place in places[: places.index(own)] if place.target.competes_with(own.target)]
        for place in filter(self._is_done, rivals):
            place.has_left = True
        ahead = [place.caller.agent for place in rivals if not place.has_left]
        if not ahead:
            own.start = git.commit_id(own.here.root, own.start)
            own.waiter = None
        return list(dict.fromkeys(ahead))

    def _find_or_add(self, agent: str, pid: int, root: str, base: str) -> _QueuedCall | None:
        """Return the call's place, adding one at the end of the queue if needed. Return None if it need not queue."""
        call = process_calls.find(self._env, agent, pid)
        # A call that began before this hub started may already have waited in the queue of the previous hub.
        if call is None or call.began < self._started_at:
            return None
        shell = _shell_of(call, pid)
        if shell is None:
            return None
        caller, here = _Caller(agent, call.id, shell), self._checkouts.at(root)
        place = self._places.get(caller)
        if place and (place.began, place.here.root) == (call.began, here.root):
            return place
        target = publish_targets.find(call, here, base)
        if target is None:
            return None
        place = _QueuedCall(caller, call.began, here, target, waiter=_process(pid))
        with self._lock:
            # A call that has moved on to another checkout gives up its first place, or it could wait for itself.
            self._places.pop(caller, None)
            self._places[caller] = place
        return place

    def _is_open(self, place: _QueuedCall) -> bool:
        """Return true if the call is still running.

        Two checks are needed. No hook reports the end of some calls, so the call may stay listed. And some agents keep
        one shell for all calls, so the shell may outlive the call.
        """
        agent, call_id, shell = place.caller
        calls = running_calls.of(self._env, agent)
        is_listed = any((call.id, call.began) == (call_id, place.began) for call in calls)
        return is_listed and processes.is_running(*shell)

    def _is_done(self, place: _QueuedCall) -> bool:
        """Return true if a call that is still running no longer needs its place."""
        if waiter := place.waiter:
            return not processes.is_running(*waiter)
        # If the call has a pending request to commit, it may need the commit of a call behind it. Let that call
        # proceed.
        for request in self._services.waiters.commits.all():
            if request.agent == place.caller.agent and request.terms.at >= place.began:
                return True
        return _has_pushed(place)


def _has_pushed(place: _QueuedCall) -> bool:
    """Return true if the remote-tracking branch contains the commit that the call set out to publish."""
    repository, head = place.here.common_dir, refs.head(place.here.git_dir)
    if not place.target.ref or not head or not ancestry.contains(repository, place.target.ref, head, if_missing=False):
        return False
    return not ancestry.contains(repository, place.start, head, if_missing=False)


def _shell_of(call: RunningCall, pid: int) -> _Process | None:
    """Return the outermost ancestor of ``pid`` that ``call`` has started.

    If there is none, the agent keeps one shell for all its calls. That shell is the parent of ``pid``, and is returned.
    """
    pids, _ = running_calls.ancestry(pid, call.agent_pid)
    ancestors = pids[1:]
    started = [ancestor for ancestor in ancestors if call.may_have_started(processes.started_at(ancestor) or 0.0)]
    if started:
        return _process(started[-1])
    return _process(ancestors[0]) if ancestors else None


def _process(pid: int) -> _Process | None:
    found = processes.look_up(pid)
    return _Process(pid, found.start) if found else None
