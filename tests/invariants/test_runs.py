"""A run is a claim that names a process. Each run counts as a separate holder, even under one agent name."""

from synapse_hub.core.commands import HandOff, ReleaseClaim, TakeClaim
from synapse_hub.core.decide import decide
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.rows_and_snapshots import capture, restore
from synapse_hub.waiting_claims import Deadline, WaitQueue


def run(task, path, pid, agent="ci", **more):
    return TakeClaim(agent=agent, task_id=task, paths=(path,), process=f"{pid}:0", ttl_s=60.0, **more)


def after(*commands):
    state = State()
    for command in commands:
        state = apply_all(state, decide(state, command, 0.0).events)
    return state


def test_runs_of_one_name_exclude_each_other_but_not_its_other_claims():
    state = after(TakeClaim(agent="ci", task_id="manual", paths=("src",)), run("job", "src/a", 1))
    assert len(state.claims) == 2
    assert decide(state, run("other", "src", 2), 1.0).reason == "SCOPE_CONFLICT"
    assert decide(state, run("job", "docs", 2), 1.0).reason == "LEASE_LIVE"


def test_extending_a_run_keeps_its_epoch_and_fails_after_expiry():
    state, extension = after(run("job", "src", 1)), TakeClaim(agent="ci", task_id="job", process="1:0")
    answer = decide(state, extension, 10.0).answer
    assert (answer["epoch"], answer["lease_expires_at"]) == (state.epoch, 70.0)
    assert decide(state, extension, 60.0).reason == "NOT_HELD"


def test_a_run_cannot_extend_or_end_the_next_holders_claim():
    handed = after(run("job", "src", 1), HandOff(agent="ci", task_id="job", to="bob"))
    for state in (after(run("job", "src", 2)), handed):
        late = {"agent": "ci", "task_id": "job", "process": "1:0"}
        assert decide(state, TakeClaim(**late), 1.0).reason == "NOT_HELD"
        assert decide(state, ReleaseClaim(**late, force=True, reason_text="gone"), 1.0).reason == "NOT_HELD"


def test_mutual_waits_are_a_cycle_only_if_they_start_inside_the_runs():
    state, room = after(run("a", "a", 1, "eva"), run("b", "b", 2, "max")), WaitQueue()

    def wait(command):
        return room.admit(command.task_id, command, Deadline(9.0, lambda: True), decide(state, command, 1.0), 1.0)

    assert wait(run("c", "b", 3, "eva", within=("1:0",))) is None
    assert wait(run("d", "a", 4, "max")) is None
    assert wait(run("e", "a", 5, "max", within=("2:0",))).reason == "WAIT_CYCLE"


def test_a_snapshot_keeps_the_failed_runs():
    state = after(run("job", "src", 1), ReleaseClaim(agent="ci", task_id="job", force=True, reason_text="failed"))
    assert list(restore(capture(state, b"")).failed_runs.entries) == [("", "job")]
