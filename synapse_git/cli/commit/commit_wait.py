"""Decide whether an agent's commit can be made now, or whom it must wait for, and keep the hub informed.

If Ana's changes depend on Ben's uncommitted changes (`Plan.ties`), she waits until he has committed. If each depends on
the other (a "circle"), one agent makes a joint commit once all have asked for it. The others are that agent's
"partners". The agents learn of each other through the `CommitRequest` that each stores at the hub (the background
server).

Start at `CommitWait.poll`. Both `commit` and the wait command that its refusal suggests call it repeatedly. Neither
holds a lock meanwhile.

A request's ``phase`` is "committing" while `commit` itself runs. Its ``terms`` are the commit that the agent asked for.
They have a message only if a partner may make that commit. ``joins`` lists the partners that the agent is committing
for right now.
"""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents import agent_tasks
from synapse_git.agents.rights import Relation
from synapse_git.agents.wait_graph import WaitEdge, WaitGraph
from synapse_git.base import repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.changes.commit import joint
from synapse_git.changes.commit.order import Order, Trials
from synapse_git.changes.commit.planning import CommitSpec, Plan
from synapse_git.changes.plumbing import index_lock
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called, written_by
from synapse_git.cli.commit import commit_tested
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
from synapse_git.client import commit_requests
from synapse_git.client.commit_requests import CommitRequest, JointResult, Phase
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import refs


class Waiting(NamedTuple):
    """The commit waits until ``agents`` have committed or, in a circle, until they have asked for their commit."""

    agents: Sequence[str]
    is_circle: bool = False


class BeingJoined(NamedTuple):
    """Another agent of the circle is making the commit."""


class Ready(NamedTuple):
    """The commit can be tried again, together with the changes of ``partners``."""

    partners: Sequence[CommitRequest] = ()


class Unjoinable(NamedTuple):
    """The agent is in a circle with ``agents``, but its request does not allow a joint commit."""

    agents: Sequence[str]


class Untestable(NamedTuple):
    """``--if-tested`` cannot be satisfied for the joint commit with ``agents``, even by repeating the test run."""

    agents: Sequence[str]


class Blocked(NamedTuple):
    """The commit needs the changes of a writer who will not commit without being prompted."""


Progress = Waiting | BeingJoined | Ready | Unjoinable | Untestable | Blocked | JointResult


class CommitWait:
    """The state of one command that waits to commit. Methods may raise `SynapseError`.

    Attributes:
        request: the agent's request, as it is stored at the hub.
    """

    def __init__(self, context: Context, work: CheckoutChanges, request: CommitRequest) -> None:
        self._context = context
        self._work = work
        self.request = request
        flags = request.terms.flags
        self._wanted = CommitSpec(
            [request.agent],
            [*map(repo_paths.from_wire, request.terms.pathspecs)],
            force="--force" in flags,
            without_corrections="--no-corrections" in flags,
        )
        self._trials = Trials(work, self._wanted)
        self._planned_state: object = None
        self._waiting: Waiting | None = None

    @property
    def plan(self) -> Plan:
        """The plan for the agent's own commit, as of the last poll."""
        return self._trials.plan([self.request.agent])

    def start_from(self, plan: Plan, head: str) -> None:
        """Reuse the plan that the command has just made at the commit ``head``, to save planning again."""
        self._trials = Trials(self._work, self._wanted, known=plan)
        self._planned_state = self._state(head)
        self.request = replace(self.request, head=head)

    def poll(self) -> Progress:
        """Check once whether the commit can go ahead, and update the request at the hub.

        If a running `commit` gets `Ready`, the hub has granted it the right to commit for the partners.
        """
        requests = self._fetch()
        progress = self._as_partner(requests) or self._assess(requests)
        if not isinstance(progress, Waiting):
            # A partner may have committed this agent's changes while `_assess` was planning. It would then look as if
            # the changes were gone, so ask the hub again.
            progress = self._as_partner(self._fetch()) or progress
        self._waiting = progress if isinstance(progress, Waiting) else None
        stored = requests.get(self.request.agent)
        is_known = stored is not None and replace(stored, process=self.request.process) == self.request
        if not is_known and not isinstance(progress, JointResult):
            is_granted = commit_requests.put(self._context.hub, self.request)
            if self.request.joins and not is_granted:
                self.request = replace(self.request, joins=())
                return BeingJoined()
        return progress

    def stands(self, request: CommitRequest) -> bool:
        """Return true if ``request`` is still what its agent wants. A new prompt or new changes invalidate it."""
        return not request.is_called_off(self._context.hub) and not joint.has_new_lines(self._work, request)

    def are_waiting(self, agents: Sequence[str]) -> bool:
        """Return true if all ``agents`` are waiting with a valid request. Return false if the hub does not answer."""
        with suppress(SynapseError):
            waiting = [request for request in self._fetch().values() if request.is_waiting and self.stands(request)]
            return {request.agent for request in waiting}.issuperset(agents)
        return False

    def is_tested_for(self, request: CommitRequest, head: str, plan: Plan) -> bool:
        """Return true if ``request`` lacks ``--if-tested``, or if a commit of ``plan`` satisfies that option."""
        if commit_tested.OPTION not in request.terms.flags:
            return True
        return commit_tested.has_passed(self._context, self._work, [request.agent], head, plan.parts)

    def leave(self, phase: Phase, *, has_failed: bool = False) -> None:
        """Stop waiting, but have the hub remember the request. No partner may commit for the agent meanwhile."""
        self.request = replace(self.request, phase=phase, process="", joins=(), has_failed=has_failed)
        # If this fails, the suggested wait command finds no request, and simply waits for the file.
        with suppress(SynapseError):
            commit_requests.put(self._context.hub, self.request)

    def end(self, results: Mapping[str, JointResult] | None = None) -> None:
        """Withdraw the request. ``results`` has the answer for each partner whose changes were committed."""
        self.request = replace(self.request, process="")
        # If this fails, the hub drops the request anyway when this process ends.
        with suppress(SynapseError):
            commit_requests.end(self._context.hub, self.request, results)

    def _fetch(self) -> dict[str, CommitRequest]:
        return commit_requests.in_checkout(self._context.hub, self.request.worktree, self.request.root)

    def _as_partner(self, requests: Mapping[str, CommitRequest]) -> JointResult | BeingJoined | None:
        """Return the state of a joint commit that another agent is making or has made for this agent, if any."""
        agent = self.request.agent
        own = requests.get(agent)
        if own and own.result and own.terms.at == self.request.terms.at:
            return own.result
        return BeingJoined() if any(agent in other.joins for other in requests.values()) else None

    def _assess(self, requests: Mapping[str, CommitRequest]) -> Progress:
        """Work out from the uncommitted changes and the others' ``requests`` whom the commit has to wait for."""
        git_dir = self._work.tree.git_dir
        # A commit is running, and its hooks may have stashed everybody's changes. Do not plan on that state.
        if self._waiting and os.path.lexists(index_lock.path(git_dir)):
            return self._waiting
        has_changed = self._renew_trials()
        others = [other for other in requests.values() if other.agent != self.request.agent and other.is_waiting]
        needs_review = has_changed or bool(others)
        if (
            self._waiting
            and not needs_review
            and will_commit(self._context, self._waiting.agents) == self._waiting.agents
        ):
            return self._waiting
        # `order.needed` are the agents whose changes the commit needs, and `order.first` are those of them who can
        # commit before it. The result is None if the commit also needs changes that no agent has made.
        order = self._trials.order()
        self.request = replace(self.request, waits_for=(), joins=(), untested=())
        if order is None:
            return Blocked()
        if not order.needed:
            return Ready()
        # Two agents may see the order differently, for example if one has named a file with lines whose writer is
        # uncertain. If the agents who should go first are waiting for this agent's commit, treat it as a circle.
        graph = WaitGraph(_edges(others, self.request.head))
        if order.first and not graph.needs_commit_of(order.first, self.request.agent):
            return self._wait_for(order.first, is_circle=False)
        return self._assess_circle(order, others)

    def _assess_circle(self, order: Order, others: Sequence[CommitRequest]) -> Progress:
        """Decide whether the joint commit of a circle can be made, and whether this agent should make it."""
        own = self.request
        asking = [other for other in others if other.terms.message and self.stands(other)]
        partners, missing = [], []
        for name in order.needed:
            of_session = [other for other in asking if is_called(other.agent, name)]
            partners += of_session
            if not of_session:
                missing.append(name)
        waiting = self._wait_for(missing or order.needed, is_circle=True)
        if isinstance(waiting, Blocked):
            return waiting
        if not own.terms.message or not self.stands(own):
            is_awaited = WaitGraph(_edges(others, own.head)).needs_commit_of(order.needed, own.agent)
            return Unjoinable(order.needed) if is_awaited or own.phase == "committing" else waiting
        if missing:
            return waiting
        plan = self._trials.plan([own.agent, *(partner.agent for partner in partners)])
        if plan.ties:  # a subagent has asked, but the commit also needs other lines of its session
            return waiting
        if (progress := self._assess_tests(order, partners, plan)) is not None:
            return progress
        if own.phase == "committing":
            self.request = replace(self.request, joins=tuple(partner.agent for partner in partners))
        elif any(partner.phase == "committing" for partner in partners):
            # That partner's `commit` is running and will make the joint commit, so this agent need not wake.
            return waiting
        elif own.has_failed and not all(partner.has_failed for partner in partners):
            # Let a partner try next, so that it sees what the hook says about its lines.
            return waiting
        return Ready(partners)

    def _assess_tests(self, order: Order, partners: Sequence[CommitRequest], plan: Plan) -> Progress | None:
        """Check the joint ``plan`` against each member's ``--if-tested``. Return None if it satisfies all of them."""
        own, names = self.request, [partner.agent for partner in partners]
        if not self.is_tested_for(own, own.head, plan):
            # The test command `alone` takes the changes of whole sessions, but a subagent asks to commit only its own
            # part. If the whole sessions have passed, testing again would not help.
            if self.is_tested_for(own, own.head, self._trials.plan([own.agent, *order.needed])):
                return Untestable(names)
            return Ready(partners)  # the attempt refuses, and says what to test
        untested = [partner for partner in partners if not self.is_tested_for(partner, own.head, plan)]
        if not untested:
            return None
        # Two agents may each find only their own test run, for example if they have different temporary directories.
        # They would wait for each other forever, so the one with the later request gives up. A request's `untested` has
        # the times (`terms.at`) of the requests for which its agent has found no matching run.
        doubters = [partner for partner in untested if own.terms.at in partner.untested]
        if any(partner.terms.at < own.terms.at for partner in doubters):
            return Untestable(names)
        self.request = replace(own, untested=tuple(partner.terms.at for partner in untested))
        return self._wait_for([partner.agent for partner in untested], is_circle=True)

    def _wait_for(self, agents: Sequence[str], *, is_circle: bool) -> Waiting | Blocked:
        """Record that the request waits for ``agents``.

        Return `Blocked` if it needs one that will not commit by itself.
        """
        files = self._work.files()
        paths = [file.path for file in files if any(map(written_by(*agents), file.owners))]
        tied = [dependency.path for dependency in self.plan.ties]
        # Choose the file that the suggested wait command names. Prefer one in which the commit depends on those agents.
        path = next(filter(paths.__contains__, tied), (paths or tied)[0])
        self.request = replace(self.request, waits_for=tuple(agents), path=repo_paths.to_wire(path))
        active = will_commit(self._context, agents)
        for name in set(agents).difference(active):
            # An inactive agent may be just one candidate for a line whose writer is uncertain. That does not block the
            # commit while another candidate is active, since that candidate can still adopt the line.
            if not active or any(any(map(written_by(name), file.owners)) for file in files):
                return Blocked()
        self.request = replace(self.request, waits_for=tuple(active))
        return Waiting(active, is_circle)

    def _renew_trials(self) -> bool:
        """Discard the cached plans if HEAD, a file or a line's writer has changed. Return true in that case."""
        work = self._work
        if self._state() == self._planned_state:
            return False
        head = refs.head(work.tree.git_dir)
        work_access.refresh(self._context, work.store, work.tree.root)
        self._planned_state = self._state(head)
        self._trials = Trials(work, self._wanted)
        self.request = replace(self.request, head=head)
        return True

    def _state(self, head: str = "") -> object:
        work = self._work
        return head or refs.head(work.tree.git_dir), work.store.files(work.worktree, FileSet.NOT_IGNORED)


def will_commit(context: Context, names: Sequence[str]) -> list[str]:
    """Return the agents among ``names`` that are worth waiting for.

    They continue without a new prompt, and are not themselves waiting for the caller to end.
    """
    view = work_access.viewpoint(context)
    with_hooks = [name for name in names if agent_tasks.of(context.hub, name)]
    return [name for name in with_hooks if view.relation_to(name) in (Relation.WORKING, Relation.WAITING)]


def _edges(requests: Sequence[CommitRequest], head: str) -> list[WaitEdge]:
    """Return who waits for whose commit. Skip requests from before the commit ``head``, which may be outdated."""
    edges = []
    for request in requests:
        if request.head == head:
            edges += [WaitEdge(request.agent, holder, for_commit=True) for holder in request.waits_for]
    return edges
