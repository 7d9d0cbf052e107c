"""Compares the real hub, on a real journal, with the shadow model.

Besides the claim commands, the steps include waiting claims, failed journal appends, restarts and crashes.
"""

import queue
import shutil
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import invariant, precondition, rule

from synapse_hub.core.commands import Command, ExpireDue, Keyed, SendMessage, TakeClaim
from synapse_hub.core.events import ClaimGranted, TaskHandedOff
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State
from synapse_hub.journal.rows_and_snapshots import Record
from synapse_hub.journal.sqlite_store import SqliteStore, StoreError
from synapse_hub.waiting_claims import Deadline
from synapse_hub.writer import Answered
from tests.faults.scale import times
from tests.hub.services import FakeClock, Rig
from tests.model_based.shadow import CAP
from tests.model_based.shadowed_core import AGENTS, KEYS, PRINCIPALS, SCOPES, TREES, CoreMachine, take
from tests.support.waiting import until

UNKNOWN = "JOURNAL_UNAVAILABLE"
_FILES = ("journal.mark", "journal.db", "journal.db-wal")


class ShakyStore(SqliteStore):
    """A store whose next append raises once, "before" or "after" the rows are committed, as ``fail`` says."""

    fail = ""

    def append(self, records: Sequence[Record]) -> None:
        how, ShakyStore.fail = ShakyStore.fail, ""
        if how != "before":
            super().append(records)
        if how:
            raise StoreError("injected")


class Asleep:
    """A waiting claim in the model: its command, its deadline, and the queue that receives its answer."""

    def __init__(self, command: TakeClaim, until: float) -> None:
        self.command = command
        self.until = until
        self.answers: queue.SimpleQueue[Answered] = queue.SimpleQueue()


class HubMachine(CoreMachine):
    """Runs the rules of `CoreMachine` against a real hub. The clock stands still within a step."""

    def __init__(self) -> None:
        self.scratch = TemporaryDirectory(prefix="machine-")
        self.directory = Path(self.scratch.name) / "0"
        self.directory.mkdir()
        self.clock = FakeClock(1000.0)
        self.starts = 0
        self.seq = 0
        self.waiting: list[Asleep] = []
        self.arrivals = 0
        self.letters: list[str] = []
        ShakyStore.fail = ""
        self.rig = Rig(self.directory, self.clock, ShakyStore)
        super().__init__()

    @property
    def state(self) -> State:
        return self.rig.hub.state

    @state.setter
    def state(self, _: State) -> None:
        """Ignore the assignment in the base class, since the hub owns the state."""

    def do(self, command: Command) -> Outcome:
        """Run a command on the hub, and let the hub serve the claims that waited for it."""
        before = self.living()
        answered = self.rig.hub.transact(command)
        assert answered.now == self.now, "an answer was decided at another time than it says"
        assert answered.seq >= self.seq, "an answer was decided on an older state than one before it"
        self.seq = answered.seq
        outcome = answered.outcome
        if isinstance(outcome, Refusal):
            assert self.waiting or self.living() == before, "a refusal left a lease changed (INV-RR-3)"
        else:
            self.note_epochs(outcome)
        self.settle()
        return outcome

    def note_epochs(self, outcome: Decided) -> None:
        self.epochs += [
            event.claim.epoch for event in outcome.events if isinstance(event, ClaimGranted | TaskHandedOff)
        ]

    def check(self, outcome: Outcome, expected: str) -> None:
        super().check(outcome, expected)
        self.serve()

    def living(self) -> dict[Any, Any]:
        return {key: claim for key, claim in self.state.claims.items() if claim.live(self.now)}

    def settle(self) -> None:
        """Wait until the hub has expired the due claims and served the waiters.

        This takes two rounds of the writer: the first one's work is complete when the second one answers.
        """
        for _ in range(2):
            self.rig.hub.transact(ExpireDue(tasks=()))

    def serve(self) -> None:
        """Check the hub's answers to waiting claims.

        The model times out the overdue ones, and retries the others in order of arrival until none is granted.
        """
        for one in [one for one in self.waiting if one.until <= self.now]:
            self.woken(one, "SCOPE_CONFLICT", "LEASE_LIVE")
        moved = True
        while moved:
            moved = False
            for one in list(self.waiting):
                expected = self.expect(one.command)
                if expected not in ("SCOPE_CONFLICT", "LEASE_LIVE"):
                    self.woken(one, expected)
                    moved = moved or not expected

    def woken(self, one: Asleep, *reasons: str) -> None:
        """Assert that a waiting claim was answered with one of ``reasons``, where '' is a grant."""
        self.waiting.remove(one)
        outcome = one.answers.get(timeout=10).outcome
        assert (outcome.reason if isinstance(outcome, Refusal) else "") in reasons
        if isinstance(outcome, Decided):
            self.note_epochs(outcome)

    def expect(self, c: TakeClaim) -> str:
        """Apply a claim to the model, and return the expected reason for refusal, or ''."""
        paths = None if c.paths is None else list(c.paths)
        key = (c.namespace, c.task_id)
        return self.shadow.claim(self.now, c.agent, c.principal, key, c.worktree, paths, c.ttl_s, c.add, c.epoch)

    @rule(seconds=st.sampled_from([0.5, 10.0, 15.0, 29.9, 30.0, 60.0, 700.0]))
    def wait(self, seconds: float) -> None:
        """Time passes, and the sweeper sees it."""
        self.now += seconds
        self.clock.at = self.now
        self.settle()
        self.serve()

    @rule()
    def sweep(self) -> None:
        """INV-LL-2."""
        super().sweep()

    @rule(agent=AGENTS, key=KEYS, given=st.sampled_from(["none", "current", "stale"]), force=st.booleans())
    def release(self, agent: str, key: Any, given: str, force: bool) -> None:
        """INV-EF-2. The freed paths go to the claim that has waited longest."""
        super().release(agent, key, given, force)

    @precondition(lambda self: len(self.waiting) < 4)
    @rule(
        key=KEYS, tree=TREES, paths=st.lists(st.sampled_from(["", "a", "a/b", "ab", "b"]), min_size=1, max_size=2),
        seconds=st.sampled_from([5.0, 100.0, 1000.0]),
    )  # fmt: skip
    def wait_for(self, key: Any, tree: str, paths: list[str], seconds: float) -> None:
        """Submit a claim that may wait. It is granted at once, refused for good, or waits for a release.

        Each waiter is a new agent, so waiters cannot deadlock.
        """
        self.arrivals += 1
        asked = take(f"newcomer {self.arrivals}", "uid:3", key, tree, paths, 60.0, False)
        one = Asleep(asked, self.now + seconds)
        self.rig.hub.submit(asked, one.answers.put, Deadline(one.until, lambda: True))
        self.settle()
        self.waiting.append(one)
        self.serve()
        assert (one in self.waiting) is one.answers.empty() or one not in self.waiting

    @rule(
        agent=AGENTS, principal=PRINCIPALS, key=KEYS, paths=SCOPES, how=st.sampled_from(["before", "after"]),
        restarted=st.booleans(),
    )  # fmt: skip
    def fail_and_retry(self, agent: str, principal: str, key: Any, paths: Any, how: str, restarted: bool) -> None:
        """INV-JA-2, INV-CR-1: after a failed append the result is "unknown", and a keyed retry applies once."""
        command = take(agent, principal, key, None, paths, 60.0, False)
        self.arrivals += 1
        sent = Keyed(sender=agent, verb="claim", key=f"shaky {self.arrivals}", digest="d", command=command)
        ShakyStore.fail = how
        first = self.rig.hub.transact(sent).outcome
        attempted, ShakyStore.fail = not ShakyStore.fail, ""
        assert not attempted or (isinstance(first, Refusal) and first.reason == UNKNOWN)
        self.await_granting()
        if restarted:
            self.restart()
        expected = self.expect(command)
        again = self.do(sent)
        self.check(again, expected)
        if isinstance(again, Decided):
            assert again.answer.get("replayed", False) is (how == "after")
            self.epochs += [] if again.events else [again.answer["epoch"]]

    @rule(how=st.sampled_from(["", "before", "after"]), restarted=st.booleans())
    def say(self, how: str, restarted: bool) -> None:
        """INV-DG-3, INV-JA-2: an accepted message is kept. After a failed append, the journal decides."""
        self.arrivals += 1
        body = f"letter {self.arrivals}"
        ShakyStore.fail = how
        outcome = self.rig.hub.transact(SendMessage(agent="ana", to="ben", body=body)).outcome
        assert (isinstance(outcome, Refusal) and outcome.reason == UNKNOWN) is bool(how)
        ShakyStore.fail = ""
        self.await_granting()
        if how != "before":
            self.letters.append(body)
        if restarted:
            self.restart()
        self.settle()
        self.serve()

    def await_granting(self) -> None:
        until(lambda: self.rig.hub.granting, 10)

    @rule()
    def restart(self) -> None:
        """INV-RR-1: a restart keeps claims and mailboxes, and loses only the waiting claims."""
        before = self.living(), self.state.mail.boxes
        self.rig.hub.stop()
        self.dismiss()
        self.rig = Rig(self.directory, self.clock, ShakyStore)
        assert (self.living(), self.state.mail.boxes) == before

    @rule()
    def crash(self) -> None:
        """Simulate a crash: start a new hub on a copy of the running hub's files, without a clean shutdown."""
        before = self.living(), self.state.mail.boxes
        self.starts += 1
        directory = Path(self.scratch.name) / str(self.starts)
        directory.mkdir()
        for name in _FILES:
            if (self.directory / name).exists():
                shutil.copy(self.directory / name, directory / name)
        self.rig.hub.stop()
        self.dismiss()
        self.directory = directory
        self.rig = Rig(directory, self.clock, ShakyStore)
        assert (self.living(), self.state.mail.boxes) == before

    def dismiss(self) -> None:
        """Assert that stopping the hub has answered every waiting claim with a refusal."""
        for one in list(self.waiting):
            self.woken(one, "SCOPE_CONFLICT", "LEASE_LIVE")

    @precondition(lambda self: len(self.shadow.live(self.now)) < 20)
    @rule(principal=PRINCIPALS, owner=AGENTS)
    def fill(self, principal: str, owner: str) -> None:
        """INV-ME-5: submit claims beyond the cap all at once. They are decided in order of arrival."""
        answers: queue.SimpleQueue[Answered] = queue.SimpleQueue()
        keys = [("fill", f"{principal}-{number}") for number in range(CAP + 1)]
        commands = [take(f"{owner}{key[1]}", principal, key, f"wt:f{key[1]}", [], 30.0, False) for key in keys]
        for command in commands:
            self.rig.hub.submit(command, answers.put)
        for command in commands:
            outcome = answers.get(timeout=10).outcome
            CoreMachine.check(self, outcome, self.expect(command))
            if isinstance(outcome, Decided):
                self.note_epochs(outcome)
        self.settle()
        self.serve()

    @invariant()
    def waiting_claims_have_no_answer(self) -> None:
        """The hub has not answered any claim that still waits in the model."""
        assert all(one.answers.empty() for one in self.waiting)

    @invariant()
    def the_mailbox_has_the_stored_messages(self) -> None:
        """INV-DG-3: the mailbox has exactly the messages that reached the journal, in order."""
        assert [one.sent.body for one in self.state.mail.box("ben") if not one.notice] == self.letters

    def teardown(self) -> None:
        """Let every claim expire, and check that a last restart keeps the epoch counter."""
        try:
            self.now += 10_000.0
            self.clock.at = self.now
            self.settle()
            self.serve()
            self.settle()
            self.now += 10_000.0
            self.clock.at = self.now
            self.do(ExpireDue(tasks=tuple(sorted(self.state.claims))))
            assert not self.state.claims and not self.state.trees
            self.restart()
            assert self.state.epoch == self.shadow.epoch
        finally:
            self.rig.hub.stop()
            self.scratch.cleanup()


TestHub = HubMachine.TestCase
TestHub.settings = settings(
    max_examples=times(4, 250), stateful_step_count=30, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
