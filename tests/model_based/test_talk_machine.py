"""Compares the core's messages, notices, notes and offers with the `Talk` model.

The size limits are made small so that they are reached. The steps include restarts and snapshots.
"""

from typing import Any

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import invariant, rule

from synapse_git.base import constants
from synapse_git.base.constants import HUB_AGENT
from synapse_hub.core.commands import (
    Acknowledge,
    AddNote,
    OfferResource,
    RecordEvent,
    SendMessage,
    TakeClaim,
)
from synapse_hub.core.events import GuardDenied, Holder
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.rows_and_snapshots import capture, restore
from tests.faults.scale import times
from tests.model_based.core import CoreMachine
from tests.model_based.shadow import Talk

AGENTS = st.sampled_from(["ana", "ben", "cyd"])
TEXTS = st.sampled_from(["x", "y"])
TASKS = st.sampled_from(["", "t1", "t2"])
# How far before the newest sequence number to acknowledge. Negative values try a number from the future.
BACK = st.integers(-3, 12)
BOUNDS = {
    (constants, "MAX_RETAINED_CHAT"): 4,
    (constants, "MAX_MAILBOX_LETTERS"): 3,
    (constants, "MAX_LETTERS"): 5,
    (constants, "MAX_MAILBOX_NOTICES"): 2,
    (constants, "MAX_TASK_NOTES"): 2,
    (constants, "MAX_AGENT_NOTES"): 3,
    (constants, "MAX_NOTES"): 4,
    (constants, "MAX_RESOURCES"): 2,
}


class TalkMachine(CoreMachine):
    def __init__(self) -> None:
        super().__init__()
        self.patch = pytest.MonkeyPatch()
        for (module, name), most in BOUNDS.items():
            self.patch.setattr(module, name, most)
        self.talk = Talk((4, 3, 5, 2, 2, 3, 4, 2), HUB_AGENT)
        self.tries = 0
        self.seen: dict[str, int] = {}
        claim = TakeClaim(
            agent="ana", principal="uid:1", namespace="", task_id="held", worktree="wt:1", paths=("src",), ttl_s=1e9
        )
        self.do(claim)

    @rule(sender=AGENTS, to=st.none() | AGENTS, body=TEXTS)
    def send(self, sender: str, to: str | None, body: str) -> None:
        """INV-DG-1, INV-DG-3: a message is accepted exactly if the model accepts it.

        The recipient need not be connected, and the same message may be sent repeatedly.
        """
        expected = self.talk.send(self.state.seq + 1, self.now, sender, to, body)
        outcome = self.do(SendMessage(agent=sender, to=to, body=body))
        assert (outcome.reason if isinstance(outcome, Refusal) else "") == expected
        if not isinstance(outcome, Refusal):
            assert outcome.answer == {"timestamp": self.now, "delivered": False}

    @rule(agent=AGENTS, back=BACK)
    def acknowledge(self, agent: str, back: int) -> None:
        """INV-DG-3: the watermark never falls or exceeds the newest event. Only raising it records an event."""
        seq, before = max(self.state.seq - back, 0), self.state.mail.watermark(agent)
        watermark = self.talk.acknowledge(agent, seq, self.state.seq)
        outcome = self.do(Acknowledge(agent=agent, seq=seq))
        assert not isinstance(outcome, Refusal)
        assert outcome.answer == {"watermark": watermark, "pending": len(self.talk.waiting(agent, self.now))}
        assert bool(outcome.events) is (watermark > before)

    @rule(agent=st.sampled_from(["ben", "cyd"]))
    def deny(self, agent: str) -> None:
        """Each denial is recorded, but the holder is notified only occasionally, even if the path is new."""
        self.tries += 1
        told = self.talk.notify(self.state.seq + 2, self.now, "ana", agent)
        denial = GuardDenied(
            at=0.0, agent=agent, namespace="", worktree="wt:1", action="edit", paths=(f"src/{self.tries}",),
            paths_total=1, holders=(Holder("", "held", "ana"),),
        )  # fmt: skip
        assert len(self.do(RecordEvent(denial)).events) == 1 + told

    @rule(agent=AGENTS, task=TASKS, text=TEXTS)
    def note(self, agent: str, task: str, text: str) -> None:
        """Add a note. At a limit, the oldest notes are dropped."""
        self.talk.note(self.now, agent, task, text)
        self.do(AddNote(agent=agent, namespace="", task_id=task, text=text))

    @rule(agent=AGENTS, name=TEXTS, ttl=st.sampled_from([30.0, 300.0]))
    def offer(self, agent: str, name: str, ttl: float) -> None:
        """Offer a resource, which is listed until it expires."""
        self.talk.offer(self.now, agent, name, ttl)
        self.do(OfferResource(agent=agent, namespace="", name=name, note="", ttl_s=ttl))

    @rule(seconds=st.sampled_from([30.0, 599.0, 600.0, 86_399.0, 86_400.0, 2_592_000.0]))
    def wait(self, seconds: float) -> None:
        """Time passes."""
        self.now += seconds

    @rule(snapshot=st.booleans())
    def restart(self, snapshot: bool) -> None:
        """INV-RR-1, INV-RR-2: replaying the rows or restoring a snapshot gives the same mail and board."""
        again = (
            restore(capture(self.state, b"")) if snapshot else apply_all(State(), (row.event() for row in self.rows))
        )
        assert again.mail.chat == self.state.mail.chat and again.mail.boxes == self.state.mail.boxes
        assert again.board == self.state.board and again.seq == self.state.seq
        self.state = again

    @invariant()
    def unread_messages_match_the_model(self) -> None:
        """INV-DG-3, INV-CK-1: each agent has exactly the expected messages, with the hub's order and times."""
        for agent in ("ana", "ben", "cyd", "newcomer"):
            found = self.state.mail.waiting(agent, self.now)
            assert [message.seq for message in found] == self.talk.waiting(agent, self.now)
            assert self.state.mail.pending(agent, self.now) == len(found)
            expected: dict[int, Any] = {one.seq: one for one in self.talk.said}
            for message in found:
                one = expected[message.seq]
                assert (message.sent.sender, message.sent.to, message.sent.at) == (one.sender, one.to, one.at)
                assert one.sender == HUB_AGENT or message.sent.body == one.body

    @invariant()
    def watermarks_never_fall(self) -> None:
        """INV-DG-3."""
        for agent in ("ana", "ben", "cyd"):
            mark = self.state.mail.watermark(agent)
            assert self.seen.get(agent, 0) <= mark <= self.state.seq
            self.seen[agent] = mark

    @invariant()
    def the_board_matches_the_model(self) -> None:
        """The notes and open offers are the expected ones, in order."""
        notes = [(n.added.at, n.added.agent, n.added.task_id, n.added.text) for n in self.state.board.notes]
        assert notes == self.talk.notes
        offers = [(o.at, o.expires_at, o.agent, o.name) for o in self.state.board.open_offers(self.now)]
        assert offers == self.talk.listed(self.now)

    @invariant()
    def the_claim_is_unaffected(self) -> None:
        """INV-RR-3: no message, note or offer changes a lease."""
        assert self.state.epoch == 1 and list(self.state.claims) == [("", "held")]

    def teardown(self) -> None:
        """Restore the real size limits."""
        self.patch.undo()


TestTalk = TalkMachine.TestCase
TestTalk.settings = settings(max_examples=times(25, 1000), stateful_step_count=40, deadline=None)
