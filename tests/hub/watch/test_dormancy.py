"""An unused worktree becomes dormant: the hub stops watching it until something names or changes it."""

import json
import re
import shutil
import sys
from contextlib import closing
from pathlib import Path

import pytest

from synapse_git.history.storage import worktree_tips
from synapse_git.repo import checkout
from synapse_hub.watch import dormancy
from synapse_hub.watch.histories import Histories
from tests.history.in_process import store_of
from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent
from tests.support import forgotten_worktrees
from tests.support.waiting import until


@pytest.fixture
def histories(box, place):
    box.write(".git/info/exclude", "*.env\n")
    with closing(Histories(str(box.state), box.env, lambda _, watched: watched.edits.clear() or True)) as running:
        yield running


@pytest.fixture
def history(box, place, histories):
    return histories.of(checkout.find(str(place), box.env))


@pytest.fixture
def old(box, history):
    """A dormant worktree."""
    root = forgotten_worktrees.add(box, "../old")
    assert awake(history) == set()
    return root


def awake(history):
    """Run a sync point, and return the names of the watched checkouts other than the main one."""
    history.dormancy.poll_git()
    for watched in history.discover():
        watched.sync()
    return {Path(watched.root).name for watched in history.checkouts()} - {"repo"}


def awake_after_retiring(history):
    awake(history)
    history.dormancy.retire_unused()
    return awake(history)


def copy_of(store, root, path):
    state = store.file(store.worktree(str(root)).id, path)
    return state and store.blobs.get(state.copy.blob)


def test_an_inspection_leaves_a_clean_worktree_dormant_and_remembers_its_tip(history, old):
    assert history.dormancy.is_inspection_due()
    history.dormancy.inspect_due()
    assert awake(history) == set() and not history.dormancy.is_inspection_due()
    assert [tip.raw_branch for tip in worktree_tips.present(history.store)] == [b"old"]


def test_a_later_inspection_copies_an_edit_and_wakes_the_worktree(box, histories, history, old, monkeypatch):
    history.dormancy.inspect_due()
    box.write("src/a.py", "by hand\n", cwd=old)
    monkeypatch.setattr(dormancy, "INSPECT_EVERY_S", 0.0)
    monkeypatch.setattr(dormancy, "AWAKE_S", 0.0)
    histories.run_upkeep()
    until(lambda: copy_of(history.store, old, "src/a.py") == b"by hand\n")
    assert awake_after_retiring(history) == {"old"}


def test_an_ignored_file_is_copied_but_does_not_keep_the_worktree_awake(box, history, old, monkeypatch):
    monkeypatch.setattr(dormancy, "INSPECT_EVERY_S", 0.0)
    for text in ("KEY=1\n", "KEY=2\n"):
        box.write("my.env", text, cwd=old)
        history.dormancy.inspect_due()
        assert copy_of(history.store, old, "my.env") == text.encode()
        until(lambda: not awake_after_retiring(history))
    box.done("git", "worktree", "remove", "--force", old)
    awake(history)
    history.dormancy.inspect_due()
    removal = history.store.latest_entries_of(history.store.worktree(str(old)).id, "my.env", 1)[0].entry
    assert not removal.after.mode and history.store.blobs.get(removal.before.blob) == b"KEY=2\n"


@pytest.mark.parametrize(("remove", "is_named"), [("rm -rf", False), ("rm -rf", True), ("git worktree remove", False)])
def test_deleting_a_dormant_worktree_is_recorded_without_an_inspection(box, history, old, remove, is_named):
    box.write("my.env", "KEY=1\n", cwd=old)
    history.dormancy.inspect_due()
    until(lambda: not awake_after_retiring(history))
    box.done(*remove.split(), old)
    if is_named:
        history.dormancy.wake([str(old)])
    history.sync({}, thorough=True)
    removal = history.store.latest_entries_of(history.store.worktree(str(old)).id, "my.env", 1)[0].entry
    assert not removal.after.mode and history.store.blobs.get(removal.before.blob) == b"KEY=1\n"


@pytest.mark.parametrize("command", ["git commit -q --allow-empty -m more", "git switch -qc other"])
def test_a_commit_or_a_switch_wakes_the_worktree(box, history, old, command):
    box.done("sh", "-c", command, cwd=old)
    assert awake(history) == {"old"}


def test_garbage_collection_does_not_wake_the_worktree(box, history, old):
    box.done("git", "gc", "-q")
    assert awake(history) == set()


def test_a_stash_popped_in_a_dormant_worktree_is_not_lost(box, history, old):
    box.write("src/a.py", "my work in progress\n")
    history.sync({})
    box.done("git", "stash", "-q")
    history.sync({})
    box.done("git", "stash", "pop", "-q", cwd=old)
    history.sync({})
    assert copy_of(history.store, old, "src/a.py") == b"my work in progress\n"
    assert not any(stored.entry.victims for stored in history.store.unreported_removals())


def test_a_named_worktree_stays_awake_for_a_while(box, history, old, monkeypatch):
    watched = history.checkout(checkout.find(str(old), box.env))
    assert awake_after_retiring(history) == {"old"}
    monkeypatch.setattr(dormancy, "AWAKE_S", 0.0)
    assert awake_after_retiring(history) == set()
    box.write("src/a.py", "just as the watch ended\n", cwd=old)
    history.dormancy.inspect_due()
    assert copy_of(history.store, old, "src/a.py") == b"just as the watch ended\n"
    assert history.started(str(old)) not in (None, watched)


def test_a_session_or_a_claim_keeps_the_worktree_awake(box, histories, history, old):
    here = checkout.find(str(old), box.env)
    histories.of(here)
    history.watcher_at(here.root, here.git_dir).sync()
    histories.keep({"any": here.root})
    assert awake_after_retiring(history) == {"old"}


def test_submodules_fall_dormant_and_wake_with_their_worktree(box, place, history):
    root = forgotten_worktrees.add(box, "../old")
    add = f"git -c protocol.file.allow=always submodule -q add {place} lib && git commit -qm lib"
    box.done("sh", "-c", add, cwd=root)
    assert awake(history) == {"old", "lib"}
    forgotten_worktrees.age(box, root)
    until(lambda: not awake_after_retiring(history))
    box.write("lib/src/a.py", "in the submodule\n", cwd=root)
    history.dormancy.inspect_due()
    assert awake_after_retiring(history) == {"old", "lib"}
    assert copy_of(history.store, root / "lib", "src/a.py") == b"in the submodule\n"


# ---- with a hub ----


@pytest.fixture
def edited(box, repo):
    """An agent in the main checkout, and a dormant worktree below it with an edit that the hub has not seen."""
    box.write(".git/info/exclude", "trees/\n")
    root = forgotten_worktrees.add(box, "trees/old")
    agent = SimulatedAgent.started(box)
    agent.run("touch notes")
    with store_of(box.env, repo) as store:
        until(lambda: worktree_tips.present(store))
    box.write("src/a.py", "by hand\n", cwd=root)
    return agent, root


@pytest.mark.parametrize(
    "command",
    [
        "git -C trees/old reset --hard",
        "cd trees/old && git checkout .",
        "git worktree remove --force trees/old",
        "rm -rf trees",
        "git clean -ffdx",
    ],
)
def test_the_guard_stops_a_discard_that_names_a_dormant_worktree(edited, command):
    agent, _ = edited
    assert "src/a.py" in agent.dry_run(command).refusal


@pytest.mark.parametrize("command", ["sh ~/wipe trees", "cd trees/old && sh ~/wipe", "sh ~/wipe --in=trees/old/src"])
def test_work_is_copied_before_a_script_that_names_a_dormant_worktree_runs(box, edited, command):
    agent, root = edited
    box.write("wipe", f"git -C {root} checkout -q .\n", cwd=box.home)
    agent.run(command)
    assert lost(box, root).keys() == {"src/a.py"}
    box.done("synapse-git", "recover", "src/a.py", cwd=root)
    assert (root / "src/a.py").read_text() == "by hand\n"


def test_a_nested_worktree_is_not_woken_by_commands_for_the_outer_checkout(box, repo, edited):
    """A synapse-git command inside the nested worktree does wake it."""
    agent, root = edited
    box.write("format", "", cwd=box.home)
    agent.run("sh ~/format . && git add . && rm -rf docs")
    with store_of(box.env, repo) as store:
        assert copy_of(store, root, "src/a.py") is None
    assert "+by hand" in box.done("synapse-git", "diff", cwd=root)


def test_status_folds_only_the_worktrees_without_work(box, repo):
    roots = [forgotten_worktrees.add(box, f"../{name}") for name in ("clean", "ahead", "edited", "deleted")]
    _, ahead, with_edit, deleted = roots
    box.done("git", "commit", "-q", "--allow-empty", "-m", "unmerged", cwd=ahead)
    forgotten_worktrees.age(box, ahead)
    box.write("src/a.py", cwd=with_edit)
    shutil.rmtree(deleted)
    SimulatedAgent.started(box).append("src/a.py")
    shown = box.done("synapse-git", "status")
    assert "\n2 dormant worktrees, 1 with unmerged commits" in shown and "synapse-git tidy" in shown
    assert "\nedited " in shown and "\nclean " not in shown
    assert re.search(r"\nclean .*\(dormant\)", box.done("synapse-git", "status", "-v"))
    rows = json.loads(box.done("synapse-git", "status", "--json"))["branches"]
    assert {row["name"] for row in rows if row["dormant"]} == {"clean", "ahead"}
    assert "clean (here)" in box.done("synapse-git", "status", cwd=roots[0])


@pytest.mark.skipif(sys.platform != "linux", reason="inotify is Linux's")
def test_the_hub_has_one_inotify_instance(box, repo):
    for number in range(3):
        box.done("git", "worktree", "add", "-q", f"../new-{number}")
    SimulatedAgent.started(box).run("touch notes")
    descriptors = Path(f"/proc/{box.hub_pid()}/fd")
    assert box.run("ls", "-l", descriptors).out.count("anon_inode:inotify") == 1


@pytest.mark.parametrize("old_place_is_seen_first", [False, True])
def test_a_moved_worktree_keeps_its_history_and_loses_nothing(box, place, history, old_place_is_seen_first):
    box.done("git", "worktree", "add", "-q", "../first")
    box.write("src/a.py", "by hand\n", cwd=place.parent / "first")
    assert awake(history) == {"first"}
    for old_name, name in (("first", "second"), ("second", "third")):
        watched = history.started(str(place.parent / old_name))
        box.done("git", "worktree", "move", f"../{old_name}", f"../{name}")
        if old_place_is_seen_first:
            watched.sync()
        assert awake(history) == {name}
        assert history.store.worktree_at(str(place.parent / name)).id == watched.recorder.id
        assert len(history.store.latest_entries_of(watched.recorder.id, "src/a.py", 5)) == 1


def test_scans_begin_when_the_events_fail_later_on(box, place, history, monkeypatch):
    monkeypatch.setattr("synapse_hub.watch.watched_checkout.DEGRADED_SCAN_EVERY_S", 0.1)
    awake(history)
    watched = history.started(str(place))
    watched._events.problem = "the limit of watches is reached"
    box.write("src/a.py", "by hand\n")
    until(lambda: copy_of(history.store, place, "src/a.py") == b"by hand\n")
