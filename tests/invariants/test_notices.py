"""The notices that the hub sends to agents about their claims, and the limits that keep a loop from flooding them."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from synapse_git.base import constants
from synapse_git.base.constants import HUB_AGENT, MAX_MAILBOX_NOTICES, NOTICE_COALESCE_SECONDS, REVOCATION_SECONDS
from synapse_hub.core.commands import (
    ExpireDue,
    HandOff,
    RecordEvent,
    RecordOverride,
    RegisterWorktree,
    ReleaseClaim,
    SaveCheckpoint,
    SendMessage,
)
from synapse_hub.core.events import ForeignEditSeen, GuardDenied, Holder
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.rows_and_snapshots import capture, restore
from tests.hub.services import FakeClock, Rig, keyed, running, take


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    with running(tmp_path, FakeClock()) as made:
        yield made


def told(rig: Rig, agent: str) -> list[str]:
    """Return the texts of the hub's unacknowledged notices to ``agent``."""
    return [one.sent.body for one in rig.hub.state.mail.box(agent) if one.sent.sender == HUB_AGENT]


CHANGE: dict[str, Any] = {"agent": "ben", "namespace": "", "worktree": "wt:1", "paths": ("src/a",)}
ANA = Holder("", "t1", "ana")


def denied(change: dict[str, Any], action: str, *holders: Holder, total: int = 1, moved: bool = False) -> RecordEvent:
    """Return the command with which the guard records a refusal."""
    return RecordEvent(GuardDenied(at=0.0, **change, action=action, paths_total=total, holders=holders, moved=moved))


def edited(change: dict[str, Any], *holders: Holder, total: int = 1) -> RecordEvent:
    """Return the command that records an edit of claimed files that was not prevented."""
    return RecordEvent(ForeignEditSeen(at=0.0, **change, paths_total=total, holders=holders))


DENIAL = denied(CHANGE, "commit", ANA)


def test_a_holder_is_notified_when_its_claim_blocks_another_claim(rig: Rig) -> None:
    """The notice says who wanted which paths, and what to run. The refused agent gets no notice."""
    rig.answer(take("t1", "ana", ("src",)))
    rig.answer(take("my docs", "cyd", ("docs",)))
    rig.reason(take("t2", "ben", ("src/a", "docs/x")))
    assert told(rig, "ana") == [
        "ben was refused a claim of src/a, docs/x, which overlaps your claim for task t1. When you are done: "
        "synapse-git release --agent ana -t t1, or hand it over: synapse-git handoff ben -t t1 --agent ana"
    ]
    assert "synapse-git release --agent cyd -t 'my docs'" in told(rig, "cyd")[0] and told(rig, "ben") == []
    rig.reason(take("t1", "dee", ("elsewhere",)))
    assert told(rig, "ana")[1].startswith("dee was refused the task itself, which you hold for task t1.")


@pytest.mark.parametrize("action", ["edit", "commit", "merge", "push", "ref"])
def test_a_holder_is_notified_of_a_refused_change_and_its_paths(rig: Rig, action: str) -> None:
    rig.answer(take("t1", "ana", ("src",)))
    rig.answer(denied(CHANGE, action, ANA, Holder("", "gone", ""), total=30))
    (text,) = told(rig, "ana")
    assert text.startswith("ben ") and "refused" in text and "src/a and 29 more, which you hold for task t1" in text


def test_each_notice_names_the_checkout(rig: Rig) -> None:
    """An agent that works in several checkouts might otherwise look in the wrong one."""
    place: dict[str, Any] = {"repository": "", "namespace": "", "branch": "", "agent": "", "layers": ()}
    rig.answer(RegisterWorktree(worktree="wt:1", root="/work/a b", **place))
    rig.answer(take("t1", "ana", ("src",)))
    rig.reason(take("t2", "ben", ("src/a",)))
    rig.answer(denied(CHANGE, "ref", ANA, moved=True))
    rig.answer(RecordOverride(**CHANGE, action="commit", reason_text="urgent " * 100))
    texts = told(rig, "ana")
    assert len(texts) == 3 and all("in /work/a b" in text for text in texts)
    assert all(len(text) < 500 for text in texts)


def test_a_holder_is_notified_when_a_merge_changes_its_files(rig: Rig) -> None:
    """This notice does not suppress the notice of a refusal."""
    rig.answer(take("t1", "ana", ("src",)))
    rig.answer(denied(CHANGE, "ref", ANA, moved=True))
    rig.answer(DENIAL)
    assert told(rig, "ana")[0].startswith("src/a, which you hold for task t1, changed under you: ben merged")
    assert len(told(rig, "ana")) == 2


def test_a_holder_is_notified_of_each_override(rig: Rig) -> None:
    """The notice quotes the reason, with control characters escaped."""
    rig.answer(take("t1", "ana", ("src",)))
    for reason in ("urgent\x1b[2J", "again"):
        rig.answer(RecordOverride(**CHANGE, action="commit", reason_text=reason))
    first, second = told(rig, "ana")
    assert first.startswith(
        "ben overrode your claim: the guard let through a commit that changes src/a, which you hold for task t1, "
        'because "urgent\\x1b[2J". To see if it happened: git log'
    )
    assert '"again"' in second


def test_an_override_lists_only_the_claimed_paths(rig: Rig) -> None:
    """Unclaimed paths are only counted. If none of the paths is claimed, the record lists them all."""
    rig.answer(take("t1", "ana", ("src/a",)))
    free = tuple(f"free/{number}" for number in range(20))
    command = RecordOverride(**CHANGE, action="commit", reason_text="urgent")
    command = msgspec.structs.replace(command, paths=(*free, "src/a"))
    rig.answer(command)
    assert "changes src/a, which you hold for task t1, because" in told(rig, "ana")[0]
    rig.answer(msgspec.structs.replace(command, paths=free))
    held, none = (msgspec.json.decode(one.body) for one in rig.journal._store.replay(0) if "overr" in one.kind)
    assert (held["paths"], held["paths_total"], held["changed_total"]) == (["src/a"], 1, 21)
    assert (len(none["paths"]), none["paths_total"], none["holders"]) == (20, 20, [])


def test_a_revoked_claim_causes_no_additional_expiry_notice(rig: Rig) -> None:
    """A revoked claim blocks others for a while, but its former holder no longer has a lease that could expire."""
    rig.answer(take("t1", "b/ben", ("src",), principal="b/uid:1"))
    rig.answer(ReleaseClaim(agent=HUB_AGENT, namespace="", task_id="t1", force=True, reason_text="b left the team"))
    rig.clock.at += REVOCATION_SECONDS
    rig.answer(ExpireDue(tasks=(("", "t1"),)))
    (text,) = told(rig, "b/ben")
    assert text.startswith("task t1 (src) was taken away from you, since b left the team. ")
    assert not rig.hub.state.claims


def test_a_notice_lists_only_the_holders_own_paths(rig: Rig) -> None:
    """A holder of several claims gets one notice for all of them."""
    rig.answer(take("t1", "ana", ("src/a", "lib")))
    rig.answer(take("t2", "ana", ("src/new",)))
    rig.answer(take("t3", "cyd", ("docs",)))
    changed: dict[str, Any] = CHANGE | {"paths": ("docs/x", "lib/x", "src/a", "src/new")}
    holders = ANA, Holder("", "t2", "ana"), Holder("", "t3", "cyd")
    rig.answer(denied(changed, "commit", *holders, total=4))
    rig.answer(RecordOverride(**changed, action="commit", reason_text="urgent"))
    rig.answer(edited(changed, *holders, total=4))
    which = "lib/x, src/a, src/new, which you hold for tasks t1 and t2"
    assert [which in text for text in told(rig, "ana")] == [True, True, True]
    assert all("docs/x, which you hold for task t3" in text for text in told(rig, "cyd"))
    assert any("docs/x, which cyd holds for task t3" in text for text in told(rig, "ben"))


def test_a_foreign_edit_is_reported_to_both_holder_and_writer(rig: Rig) -> None:
    """If the writer is unknown, only the holder is notified."""
    rig.answer(take("t1", "ana", ("src",)))
    rig.answer(edited(CHANGE, ANA))
    rig.answer(edited({**CHANGE, "agent": ""}, ANA))
    assert told(rig, "ben")[0].startswith("you changed src/a, which ana holds for task t1.")
    known, unknown = told(rig, "ana")
    assert known.startswith("ben changed src/a") and "has changed; the writer is unknown" in unknown
    assert "synapse-git recover" in unknown and set(rig.hub.state.mail.boxes) == {"ana", "ben"}


def test_a_holder_is_notified_of_a_forced_release(rig: Rig) -> None:
    """The notice gives the checkout, the reason and the next step. Releasing one's own claim causes no notice."""
    place = RegisterWorktree(
        worktree="wt:1", root="/srv/shop", repository="", namespace="", branch="", agent="", layers=()
    )
    rig.answer(place)
    rig.answer(take("t1", "ana", ("src", "a b")))
    rig.answer(ReleaseClaim(agent="ben", namespace="", task_id="t1", force=True, reason_text="ana is away"))
    assert told(rig, "ana") == [
        'ben took task t1 (src, a b in /srv/shop) away from you: "ana is away". Before you continue, claim it '
        "again: synapse-git claim -t t1 src 'a b' --agent ana"
    ]
    rig.answer(take("t2", "cyd", ()))
    rig.answer(ReleaseClaim(agent="cyd", namespace="", task_id="t2", force=True, reason_text="mine"))
    assert told(rig, "cyd") == []


def test_the_recipient_of_a_handoff_is_notified(rig: Rig) -> None:
    """The notice mentions the checkpoint. A retry with the same idempotency key sends no second notice."""
    rig.answer(take("t1", "ana", ()))
    rig.answer(SaveCheckpoint(agent="ana", namespace="", task_id="t1", data=1))
    rig.answer(keyed(HandOff(agent="ana", namespace="", task_id="t1", to="ben")))
    rig.answer(keyed(HandOff(agent="ana", namespace="", task_id="t1", to="ben")))
    assert told(rig, "ben") == [
        "ana handed task t1 (the whole tree) over to you; you hold it now. Its checkpoint: "
        "synapse-git checkpoint --show -t t1"
    ]
    assert told(rig, "ana") == []


@pytest.mark.usefixtures("before_the_sweep")
def test_a_holder_is_notified_of_expired_leases(rig: Rig) -> None:
    """Leases that expire together share one notice. If a task has a new holder, the notice names that agent.

    An agent that claims its own expired task again gets no notice.
    """
    for number in range(12):
        rig.answer(take(f"t{number:02}", "ana", (f"d{number:02}",), ttl_s=30.0))
    rig.answer(take("b1", "ben", ("b1",), ttl_s=30.0))
    rig.answer(take("b2", "ben", ("b2",), ttl_s=30.0))
    rig.clock.at += 30
    rig.answer(take("b1", "cyd", ("b1",)))
    rig.answer(ExpireDue(tasks=tuple(sorted(rig.hub.state.claims))))
    (text,) = told(rig, "ana")
    assert text.startswith("your lease ran out on tasks t00 (d00), t01 (d01), ")
    assert text.endswith(
        "t09 (d09) and 2 more. If you are still working on it, "
        "claim again: synapse-git claim -t t00 d00 --ttl 30 --agent ana"
    )
    one, other = sorted(told(rig, "ben"))
    assert one == (
        "your lease ran out on task b1 (b1). cyd holds the task now; ask before you continue: "
        "synapse-git send --to cyd TEXT"
    )
    assert other.endswith("claim again: synapse-git claim -t b2 b2 --ttl 30 --agent ben")
    rig.answer(take("d1", "dee", ("x",), ttl_s=30.0))
    rig.clock.at += 30
    rig.answer(take("d1", "dee", ("x",)))
    assert told(rig, "dee") == []


def test_an_agent_is_not_notified_of_its_own_refusal(rig: Rig) -> None:
    """Here the blocking claim has meanwhile been handed to the refused agent."""
    rig.answer(take("t1", "ana", ("src",)))
    rig.answer(HandOff(agent="ana", namespace="", task_id="t1", to="ben"))
    rig.answer(DENIAL)
    assert len(told(rig, "ben")) == 1  # of the handover


def test_repeated_refusals_of_one_agent_cause_one_notice(rig: Rig) -> None:
    """This holds even if each attempt names a new task and path. After a while, the notice is sent again."""
    rig.answer(take("t1", "ana", ("src",)))
    for number in range(200):
        rig.reason(take(f"try-{number}", "ben", (f"src/{number}",)))
        rig.answer(denied({**CHANGE, "paths": (f"src/{number}",)}, "commit", ANA))
    assert len(told(rig, "ana")) == 1
    again = restore(capture(rig.hub.state, b""))
    assert list(again.mail.noticed.items()) == list(rig.hub.state.mail.noticed.items()) != []
    rig.clock.at += NOTICE_COALESCE_SECONDS - 1
    rig.reason(take("late", "ben", ("src/x",)))
    assert len(told(rig, "ana")) == 1
    rig.clock.at += 1
    rig.reason(take("later", "ben", ("src/y",)))
    assert len(told(rig, "ana")) == 2


def test_inv_rr_2_notices_are_bounded_and_crowd_out_no_letter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The oldest notices are dropped, and letters are kept. A replay and a snapshot have the same limits."""
    monkeypatch.setattr(constants, "MAX_NOTICES", 100)
    monkeypatch.setattr(constants, "MAX_REMEMBERED_NOTICES", 7)
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(SendMessage(agent="dee", to="ana", body="keep me"))
        for owner in ("ana", "cyd"):
            rig.answer(take(f"t-{owner}", owner, (owner,)))
            for number in range(MAX_MAILBOX_NOTICES + 10):
                rig.reason(take("x", f"b{number}", (owner,)))
        live = rig.hub.state
    journal = Journal(str(tmp_path))
    replayed = journal.replay()
    journal.close()
    for state in (live, replayed, restore(capture(live, b""))):
        ana, cyd = state.mail.box("ana"), state.mail.box("cyd")
        assert [one.sent.body for one in ana if not one.notice] == ["keep me"]
        assert len(cyd) == MAX_MAILBOX_NOTICES and len(ana) == 100 - MAX_MAILBOX_NOTICES + 1  # and the letter
        assert len(state.mail.notices) == 100 and len(state.mail.noticed) == 7 and len(state.mail.letters) == 1
        assert ana[-1].sent.about.startswith("conflict b73 ")


def test_notices_do_not_count_towards_the_limit_of_letters(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(constants, "MAX_MAILBOX_LETTERS", 2)
    rig.answer(take("t1", "ana", ("src",)))
    for agent in ("ben", "cyd", "dee"):
        rig.reason(take("t2", agent, ("src",)))
    rig.answer(SendMessage(agent="ben", to="ana", body="may I?"))
    assert len(rig.hub.state.mail.box("ana")) == 4


def test_inv_rr_3_notices_change_no_claim(rig: Rig) -> None:
    rig.answer(take("t1", "ana", ("src",)))
    before = rig.hub.state
    rig.reason(take("t2", "ben", ("src",)))
    rig.answer(DENIAL)
    after = rig.hub.state
    assert told(rig, "ana") and (after.claims, after.trees, after.epoch) == (before.claims, before.trees, before.epoch)
    assert apply_all(State(), ()).mail == State().mail
