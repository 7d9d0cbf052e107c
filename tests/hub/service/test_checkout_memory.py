"""What the hub remembers of checkouts: who is at work there, and how they are watched."""

from synapse_git.base.constants import MAX_REMEMBERED_EDITS
from synapse_hub.core.activity import CheckoutActivity
from synapse_hub.service.checkout_memory import CheckoutMemory, WatchState

NOW = 1_700_000_000.0


def test_an_agent_is_present_for_an_hour_after_its_last_activity():
    activity = CheckoutActivity()
    activity.enter("claude-1", NOW)
    activity.wrote("a", "claude-2", NOW + 3000)
    assert activity.present(NOW + 3001) == {"claude-1", "claude-2"}
    assert activity.present(NOW + 3601) == {"claude-2"}


def test_an_edit_is_announced_until_it_is_made():
    activity = CheckoutActivity()
    activity.editing("a", "claude-1", NOW)
    assert [activity.announcers("a", NOW + at) for at in (-1, 2)] == [(), ("claude-1",)]
    activity.wrote("a", "claude-1", NOW + 3)
    assert activity.announcers("a", NOW + 4) == ()


def test_edited_since_includes_an_edit_that_was_in_progress_at_that_time():
    activity = CheckoutActivity()
    activity.editing("a", "claude-1", NOW)
    activity.wrote("a", "claude-1", NOW + 3)
    assert [activity.edited_since("claude-1", NOW + at) for at in (-1, 2, 4)] == [["a"], ["a"], []]


def test_memory_is_bounded():
    activity = CheckoutActivity()
    for number in range(MAX_REMEMBERED_EDITS + 1):
        activity.wrote(f"f{number}", f"claude-{number}", NOW)
    assert activity.edited_since("claude-0", 0.0) == [] and activity.edited_since("claude-1", 0.0) == ["f1"]
    assert len(activity.active) == 1000


def test_an_unwatched_worktree_keeps_the_reason_and_drops_its_conflicts():
    memory = CheckoutMemory()
    memory.set_conflicts(["wt:1"], {("", "wt:1"): ["a"]}, NOW)
    memory.set_watch_state("wt:1", WatchState("off", "its directory is gone"))
    assert memory.watched("wt:1").reason == "its directory is gone" and memory.watched("wt:2").state == "off"
    assert memory.conflicts("wt:1") == []
