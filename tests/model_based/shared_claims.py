"""A state machine that checks how shared claims interact with plain claims in several worktrees.

A shared claim applies to every worktree, and a plain claim to only one. The oracle does not use the product's path
matching or epochs. It records when each task got each file, and derives from that who may commit the file.
"""

from dataclasses import dataclass, replace
from itertools import count, product

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from synapse_hub.core.commands import HandOff, ReleaseClaim, TakeClaim
from synapse_hub.core.decide import decide
from synapse_hub.core.refusals import Decided
from synapse_hub.core.state import State, apply_all
from synapse_hub.core.verdict import Query, Verdict
from synapse_hub.journal.rows_and_snapshots import GENESIS, capture, restore, seal

PROJECT = "local:1"
SHARED = ""
WORKTREES = ("wt:1", "wt:2")
AGENTS = ("ana", "ana/1", "ben", "cyd")
SAME_SESSION = {("ana", "ana/1"), ("ana/1", "ana"), *((agent, agent) for agent in AGENTS)}
# The paths that can be claimed, and the files that each includes. Nobody claims `src/c` directly, so `src` is more than
# `src/a` and `src/B` together.
FILES_OF = {
    "src/a": {"src/a"},
    "src/B": {"src/B"},
    "src": {"src/a", "src/B", "src/c"},
    "doc": {"doc"},
    "": {"src/a", "src/B", "src/c", "doc", "other"},
}
SCOPES = st.lists(st.sampled_from([*FILES_OF]), min_size=1, max_size=2, unique=True)
MOSTLY = st.sampled_from([True, True, True, False])


@dataclass(frozen=True)
class Task:
    """A claim as the oracle sees it.

    Attributes:
        files: For each file, the tick at which the task got it.
        heeds: Whether each of its requests had set ``heeds_shared``.
    """

    owner: str
    tree: str
    files: dict
    heeds: tuple
    ends: float


class SharedClaimsMachine(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.state, self.now = State(), 1000.0
        self.tasks = {}
        self.ticks = count(1)

    def is_granted(self, command):
        outcome = decide(self.state, command, self.now)
        self.state = apply_all(self.state, [seal(event, 1, 1, "batch", GENESIS).event() for event in outcome.events])
        return isinstance(outcome, Decided)

    def held(self, data):
        """Draw the name of a live task."""
        return data.draw(st.sampled_from(sorted(self.tasks)))

    def first_got(self, owner, tree, file, tick):
        """Return the tick from which a grant counts.

        In a worktree, that is the earliest tick at which any of the agent's tasks there got the file.
        """
        own = [task for task in self.tasks.values() if (task.owner, task.tree) == (owner, tree) and tree != SHARED]
        return min([tick, *(task.files[file] for task in own if file in task.files)])

    def take(self, name, owner, tree, typed, *, add, heeds):
        """Request a claim, and assert that it is granted exactly if the oracle finds its files free."""
        before, tick = self.tasks.get(name), next(self.ticks)
        had = before.files if before else {}
        files = set().union(*(FILES_OF[path] for path in typed), had if add else ())
        others = [task for other, task in self.tasks.items() if other != name]
        is_taken = any(task.tree == tree and task.owner != owner and files & task.files.keys() for task in others)
        got = {file: self.first_got(owner, tree, file, had.get(file, tick)) for file in files}
        if heeds and tree != SHARED:
            strangers = [task for task in others if task.tree == SHARED and (task.owner, owner) not in SAME_SESSION]
            for task in strangers:
                is_taken = is_taken or any(
                    task.files[new] < got[new] for new in (files - had.keys()) & task.files.keys()
                )

        paths = () if "" in typed else tuple(typed)
        asked = {"agent": owner, "namespace": PROJECT, "task_id": name, "worktree": tree, "paths": paths}
        assert self.is_granted(TakeClaim(**asked, ttl_s=60.0, add=add, heeds_shared=heeds)) is not is_taken
        if not is_taken:
            self.tasks[name] = Task(owner, tree, got, (*(before.heeds if before else ()), heeds), self.now + 60)

    @rule(owner=st.sampled_from(AGENTS), tree=st.sampled_from([SHARED, SHARED, *WORKTREES]), typed=SCOPES, heeds=MOSTLY)
    def claim(self, owner, tree, typed, heeds):
        self.take(f"task-{next(self.ticks)}", owner, tree, typed, add=False, heeds=heeds)

    @precondition(lambda self: self.tasks)
    @rule(data=st.data(), typed=SCOPES, add=st.booleans(), heeds=MOSTLY)
    def change_paths(self, data, typed, add, heeds):
        name = self.held(data)
        self.take(name, self.tasks[name].owner, self.tasks[name].tree, typed, add=add, heeds=heeds)

    @precondition(lambda self: self.tasks)
    @rule(data=st.data(), heeds=st.booleans())
    def renew(self, data, heeds):
        name = self.held(data)
        task = self.tasks[name]
        assert self.is_granted(
            TakeClaim(agent=task.owner, namespace=PROJECT, task_id=name, ttl_s=60.0, heeds_shared=heeds)
        )
        files = {file: self.first_got(task.owner, task.tree, file, tick) for file, tick in task.files.items()}
        all_heeds = (*task.heeds, heeds) if heeds else task.heeds
        self.tasks[name] = replace(task, files=files, heeds=all_heeds, ends=self.now + 60)

    @precondition(lambda self: self.tasks)
    @rule(data=st.data(), to=st.sampled_from(AGENTS))
    def hand_off(self, data, to):
        """A handoff to another agent is refused only if two agents would share a file, or a commit be blocked."""
        name = self.held(data)
        task = self.tasks[name]
        after = self.tasks | {name: replace(task, owner=to, ends=self.now + 60)}
        neighbours = [other for key, other in self.tasks.items() if key != name and other.tree == task.tree]
        is_taken = any(other.owner != to and other.files.keys() & task.files.keys() for other in neighbours)
        does_harm = to == task.owner or is_taken or bool(stopped(after) - stopped(self.tasks))

        assert self.is_granted(HandOff(agent=task.owner, namespace=PROJECT, task_id=name, to=to)) is not does_harm
        if not does_harm:
            self.tasks = after

    @precondition(lambda self: self.tasks)
    @rule(data=st.data())
    def release(self, data):
        name = self.held(data)
        assert self.is_granted(ReleaseClaim(agent=self.tasks.pop(name).owner, namespace=PROJECT, task_id=name))

    @rule()
    def wait(self):
        self.now += 25
        self.tasks = {name: task for name, task in self.tasks.items() if task.ends > self.now}

    @rule()
    def restart(self):
        self.state = restore(capture(self.state, b""))

    def shared_claims_against(self, agent, worktree, file):
        verdict = Verdict(self.state, Query(agent, PROJECT, worktree, "commit"), self.now)
        verdict.judge([file])
        return {conflict.claim.task_id for conflict in verdict.conflicts() if conflict.claim.worktree == SHARED}

    @invariant()
    def no_shared_claim_refuses_the_commit_of_a_claim_that_heeded_them(self):
        """INV-ME-3."""
        for task in self.tasks.values():
            if task.tree != SHARED and all(task.heeds):
                for file in task.files:
                    assert not self.shared_claims_against(task.owner, task.tree, file)

    @invariant()
    def shared_claims_block_other_sessions_that_did_not_claim_first(self):
        for agent, worktree, file in product(AGENTS, WORKTREES, FILES_OF[""]):
            own = [
                task for task in self.tasks.values() if task.tree == worktree and (task.owner, agent) in SAME_SESSION
            ]
            came = min((task.files[file] for task in own if file in task.files), default=float("inf"))
            expected = set()
            for name, task in self.tasks.items():
                is_strangers = task.tree == SHARED and (task.owner, agent) not in SAME_SESSION
                if is_strangers and file in task.files and task.files[file] < came:
                    expected.add(name)
            assert self.shared_claims_against(agent, worktree, file) == expected


def stopped(tasks):
    """Return the pairs of a plain claim and a shared claim that would block its commit.

    The plain claim was requested with ``heeds_shared``. The shared claim belongs to another session, and got one of the
    same files earlier.
    """
    pairs = set()
    for (name, plain), (other, shared) in product(tasks.items(), repeat=2):
        is_pair = plain.tree != SHARED and any(plain.heeds) and shared.tree == SHARED
        is_later = any(shared.files[file] < plain.files[file] for file in plain.files.keys() & shared.files.keys())
        if is_pair and is_later and (plain.owner, shared.owner) not in SAME_SESSION:
            pairs.add((name, other))
    return pairs
