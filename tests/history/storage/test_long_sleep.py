"""After a machine has slept for weeks, every record is old. Records that are still current must not expire."""

import os
import time
from contextlib import closing

import pytest

from synapse_git.agents import agent_tasks
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.agents.known_actors import KnownActors, WorkState
from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.changes.uncommitted import earlier_work
from synapse_git.history.recovery import dropped_stashes
from synapse_git.history.storage import worktree_tips
from synapse_git.history.storage.records import STAGED
from synapse_git.repo import checkout
from synapse_hub.guard.sessions.notice_files import NoticeFiles, Record
from synapse_hub.watch.histories import Histories
from tests.simulated_agent.agent import SimulatedAgent


def after_the_sleep():
    return time.time() + HISTORY_RETENTION_SECONDS + 60


def make_old(folder):
    for file in folder.iterdir():
        os.utime(file, (1, 1))


@pytest.fixture
def histories(box):
    box.cwd = box.init()
    with closing(Histories(str(box.state), box.env, lambda *_: True)) as made:
        yield made


def watched_at(histories, box, root):
    here = checkout.find(str(root), box.env)
    watched = histories.of(here).checkout(here)
    watched.sync()
    return watched


def test_a_watched_checkout_keeps_its_uncommitted_files(box, histories):
    box.write("notes", "mine\n")
    watched = watched_at(histories, box, box.cwd)
    store, worktree = watched.recorder.store, watched.recorder.id
    histories.thin_all(after_the_sleep())
    assert not store.entries()
    assert store.blobs.get(store.file(worktree, "notes").copy.blob) == b"mine\n"
    woke_at = time.time()
    watched.heartbeat()
    assert store.periods(worktree)[-1].end >= woke_at


def test_a_watched_repository_keeps_its_current_facts(box, histories):
    for name in ("kept", "removed"):
        box.done("git", "worktree", "add", "-q", box.home / name)
        watched = watched_at(histories, box, box.home / name)
        watched.note_tip()
        watched.recorder.store.put_fact(STAGED, str(watched.recorder.id), b"something")
    watched.close()
    box.done("git", "worktree", "remove", box.home / "removed")
    store = watched.recorder.store
    dropped_stashes.remember(store, ["1" * 40])
    histories.thin_all(after_the_sleep())
    assert [tip.raw_branch for tip in worktree_tips.recorded(store)] == [b"kept"]
    assert list(store.facts(STAGED)) == [str(store.worktree_at(str(box.home / "kept")).id)]
    assert dropped_stashes.newly_dropped(store, []) == ["1" * 40]


def test_a_running_session_keeps_the_record_of_earlier_work(box):
    box.cwd = box.init()
    box.write("notes")
    here = checkout.find(str(box.cwd), box.env)
    earlier_work.record(box.env, "running", here)
    earlier_work.FORMAT.write(f"{box.state}/earlier-work/killed.json", {"pid": os.getpid(), "start": "another"})
    make_old(box.state / "earlier-work")
    earlier_work.record(box.env, "new", here)
    assert sorted(os.listdir(box.state / "earlier-work")) == ["new.json", "running.json"]


def test_an_open_session_keeps_its_notices(box, repo):
    agent = SimulatedAgent.started(box)
    box.stop_hub()
    stored = NoticeFiles(box.env)
    for name in (agent.name, "gone-1"):
        stored.write(name, Record())
    make_old(box.state / "notices")
    before = set(os.listdir(box.state / "notices"))
    stored.write("new-1", Record())
    assert len(before & set(os.listdir(box.state / "notices"))) == 1
    stored.remove(agent.name)
    assert before.isdisjoint(os.listdir(box.state / "notices"))


def test_an_idle_session_stays_idle(box, repo):
    idle = SimulatedAgent.started(box)
    idle.play_turn("Look around", ["true"])
    agent_tasks.put(box.env, "long-gone", AgentTask("An old task"))
    make_old(box.state / "tasks")
    SimulatedAgent.started(box, program="codex").play_turn("Look too", ["true"])
    assert KnownActors(box.env).activity(idle.name) is WorkState.IDLE
    assert agent_tasks.of(box.env, "long-gone") is None
