"""How `log` tells claims and refusals."""

import pytest

from synapse_git.cli.log.narrator import Narrator
from synapse_git.views.reader import Reader

PERSON = "ana@laptop"


def granted(at, owner, task, *paths, worktree=""):
    claim = {"namespace": "n", "task_id": task, "owner": owner, "paths": [*paths], "worktree": worktree, "note": "make"}
    return {"kind": "claim_granted", "at": at, "cause": "renewed", "claim": claim}


def released(at, owner, task, **more):
    return {"kind": "claim_released", "at": at, "namespace": "n", "task_id": task, "owner": owner, "by": owner, **more}


def refused(at, agent, why=""):
    held = {"paths": ["a"], "holders": [{"owner": "claude-1", "task_id": "auto:1"}]}
    return {
        "kind": "guard_denial",
        "at": at,
        "agent": agent,
        "action": "edit",
        "reason_text": why,
        **({} if why else held),
    }


def told(*events, amends=True, is_agent=False, verbose=False):
    narrator = Narrator(Reader(PERSON, is_agent), amends=amends, verbose=verbose)
    return [str(line).partition("  ")[2] for line in [*map(narrator.tell, events)] if line and line.times]


def test_an_automatic_claim_is_told_only_on_request_and_by_its_new_files():
    events = [granted(at, "claude-1", "auto:1", *paths) for at, paths in ((0, "a"), (5, "ab"), (9, "ab"), (900, "abc"))]
    events.append(released(901, "claude-1", "auto:1"))
    assert told(*events) == []
    assert told(*events, verbose=True) == ["claude-1 claimed a, b", "claude-1 claimed c"]
    assert told(*events, amends=False, verbose=True) == [f"claude-1 claimed {path}" for path in "abc"]


def test_a_wait_is_no_refusal_whether_it_is_followed_live_or_read_later():
    denial = refused(0, "ben") | {"kind": "claim_denial", "task_id": "t", "worktree": "", "reason": "SCOPE_CONFLICT"}
    assert told(denial) == ["ben was refused a (SCOPE_CONFLICT), held by claude-1"]
    assert told(denial | {"waits": True}, amends=False) == ["ben waits for a, held by claude-1"]
    assert told(denial | {"waits": True}) == ["ben waited for a, held by claude-1"]


def test_a_wait_for_a_task_names_it_and_is_over_once_the_agent_waits_for_somebody_else():
    wait = {"kind": "claim_denial", "task_id": "t", "worktree": "", "reason": "LEASE_LIVE", "waits": True}
    for holder, verb in (("claude-1", "waits"), ("cleo", "waited")):
        narrator = Narrator(Reader(PERSON), amends=True, waiting=[("ben", "t", holder)])
        assert narrator.tell(refused(0, "ben") | wait).text == f"ben {verb} for task t, held by claude-1"


def test_taking_an_automatic_claim_away_is_told():
    taken = released(1, "claude-1", "auto:1", by=PERSON, forced=True, reason_text="stuck")
    assert told(granted(0, "claude-1", "auto:1", "a"), taken) == ['you took a away from claude-1: "stuck"']


@pytest.mark.parametrize(("is_agent", "name"), [(False, "you"), (True, "the user")])
def test_the_person_is_you_and_to_an_agent_the_user(is_agent, name):
    events = granted(0, PERSON, "with:1", "src/a.py"), released(1, PERSON, "with:1"), refused(2, PERSON)
    assert told(*events, is_agent=is_agent) == [
        f'{name} claimed src/a.py for a command: "make"',
        f"{name} released src/a.py",
        f"{name} {'was' if is_agent else 'were'} refused a change (edit) of a, held by claude-1",
    ]


def test_a_wait_in_the_landing_queue_is_no_refusal():
    queued = {"kind": "claim_denial", "task_id": "with:1", "worktree": "names", "reason": "SCOPE_CONFLICT"}
    assert told(refused(0, "claude-2") | queued | {"paths": ["land"]}) == ["claude-2 waited for another landing to end"]


def test_each_refusal_is_told_once():
    why = "git reset would take away a (claude-1), b (the user's edit)"
    call = [refused(0, "claude-2"), refused(0.1, "claude-2", why)]
    line = f'claude-2 was refused: "{why}"'
    assert told(*call) == [line]
    assert len(told(*call, amends=False)) == 1
    assert told(*call, refused(30, "claude-2", why)) == [f"{line} (2 times)"]
    assert told(*call, refused(70, "claude-2"), refused(70.1, "claude-2", why)) == [f"{line} (2 times)"]
    assert len(told(refused(0, "claude-2"), refused(5, "claude-2", why))) == 2
    assert len(told(refused(0, "claude-2"), refused(0.1, "claude-3", why))) == 2


def test_a_change_by_hand_names_a_claim_only_if_that_was_taken_by_hand():
    def changed(task):
        holders = [{"owner": "claude-1", "task_id": task}]
        return {"kind": "foreign_edit", "at": 0, "agent": "", "paths": ["a"], "holders": holders}

    assert told(changed("auto:1")) == ["a changed after an edit by claude-1; the writer is unknown"]
    assert "held by claude-1 (task login)" in told(changed("login"))[0]
