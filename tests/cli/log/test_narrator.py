"""Tests for how `log` describes claims, waits and refusals."""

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


def log_lines(*events, amends=True, is_agent=False, verbose=False):
    """Return the lines that `log` prints for ``events``, without their timestamps."""
    narrator = Narrator(Reader(PERSON, is_agent), amends=amends, verbose=verbose)
    return [str(line).partition("  ")[2] for line in [*map(narrator.tell, events)] if line and line.times]


def test_an_automatic_claim_is_logged_only_if_verbose():
    """Each line lists only the files that are new in the claim."""
    events = [granted(at, "claude-1", "auto:1", *paths) for at, paths in ((0, "a"), (5, "ab"), (9, "ab"), (900, "abc"))]
    events.append(released(901, "claude-1", "auto:1"))
    assert log_lines(*events) == []
    assert log_lines(*events, verbose=True) == ["claude-1 claimed a, b", "claude-1 claimed c"]
    assert log_lines(*events, amends=False, verbose=True) == [f"claude-1 claimed {path}" for path in "abc"]


def test_a_wait_is_not_described_as_a_refusal():
    """It is "waits" while the log is followed, and "waited" when the log is read later."""
    denial = refused(0, "ben") | {"kind": "claim_denial", "task_id": "t", "worktree": "", "reason": "SCOPE_CONFLICT"}
    assert log_lines(denial) == ["ben was refused a (SCOPE_CONFLICT), held by claude-1"]
    assert log_lines(denial | {"waits": True}, amends=False) == ["ben waits for a, held by claude-1"]
    assert log_lines(denial | {"waits": True}) == ["ben waited for a, held by claude-1"]


def test_a_wait_for_a_task_is_logged_in_the_past_tense_once_the_holder_changes():
    wait = {"kind": "claim_denial", "task_id": "t", "worktree": "", "reason": "LEASE_LIVE", "waits": True}
    for holder, verb in (("claude-1", "waits"), ("cleo", "waited")):
        narrator = Narrator(Reader(PERSON), amends=True, waiting=[("ben", "t", holder)])
        assert narrator.tell(refused(0, "ben") | wait).text == f"ben {verb} for task t, held by claude-1"


def test_a_forced_release_of_an_automatic_claim_is_logged():
    taken = released(1, "claude-1", "auto:1", by=PERSON, forced=True, reason_text="stuck")
    assert log_lines(granted(0, "claude-1", "auto:1", "a"), taken) == ['you took a away from claude-1: "stuck"']


@pytest.mark.parametrize(("is_agent", "name"), [(False, "you"), (True, "the user")])
def test_the_user_is_called_you_unless_an_agent_reads_the_log(is_agent, name):
    events = granted(0, PERSON, "with:1", "src/a.py"), released(1, PERSON, "with:1"), refused(2, PERSON)
    assert log_lines(*events, is_agent=is_agent) == [
        f'{name} claimed src/a.py for a command: "make"',
        f"{name} released src/a.py",
        f"{name} {'was' if is_agent else 'were'} refused a change (edit) of a, held by claude-1",
    ]


def test_a_wait_in_the_landing_queue_is_not_called_a_refusal():
    queued = {"kind": "claim_denial", "task_id": "with:1", "worktree": "names", "reason": "SCOPE_CONFLICT"}
    assert log_lines(refused(0, "claude-2") | queued | {"paths": ["land"]}) == [
        "claude-2 waited for another landing to end"
    ]


def test_duplicate_refusal_events_are_merged_into_one_line():
    why = "git reset would take away a (claude-1), b (the user's edit)"
    call = [refused(0, "claude-2"), refused(0.1, "claude-2", why)]
    line = f'claude-2 was refused: "{why}"'
    assert log_lines(*call) == [line]
    assert len(log_lines(*call, amends=False)) == 1
    assert log_lines(*call, refused(30, "claude-2", why)) == [f"{line} (2 times)"]
    assert log_lines(*call, refused(70, "claude-2"), refused(70.1, "claude-2", why)) == [f"{line} (2 times)"]
    assert len(log_lines(refused(0, "claude-2"), refused(5, "claude-2", why))) == 2
    assert len(log_lines(refused(0, "claude-2"), refused(0.1, "claude-3", why))) == 2


def test_an_edit_by_an_unknown_writer_names_only_an_explicit_claim():
    def changed(task):
        holders = [{"owner": "claude-1", "task_id": task}]
        return {"kind": "foreign_edit", "at": 0, "agent": "", "paths": ["a"], "holders": holders}

    assert log_lines(changed("auto:1")) == ["a changed after an edit by claude-1; the writer is unknown"]
    assert "held by claude-1 (task login)" in log_lines(changed("login"))[0]


def test_a_takeover_of_a_lockable_file_is_not_described_as_a_release():
    narrowed = granted(0, PERSON, "lockable:1", "b.png") | {"freed": ["a.png"], "taken_by": "b/ben"}
    narrowed["claim"]["epoch"] = 2
    ended = released(1, "b/ben", "lockable:2", paths=["a.png"], taken_by=PERSON)
    assert log_lines(narrowed, ended) == [
        "b/ben took a.png over from you, by building on that version",
        "you took a.png over from b/ben, by building on that version",
    ]


def test_the_return_of_a_lockable_file_has_a_line_and_a_dropped_holder_has_none():
    event = granted(0, PERSON, "lockable:1", "a.png")
    event["claim"]["epoch"] = 2
    (line,) = log_lines(event | {"cause": "returned"}, event | {"cause": "amended"})
    assert line.startswith("you got files back from a colleague who gave up, and now holds a.png")
