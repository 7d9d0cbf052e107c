"""Drivers that perform the steps of `random_work`, with a recorder in this process or with a real hub."""

import os
import random
import signal
from itertools import zip_longest
from pathlib import Path

from synapse_git.base import processes
from synapse_git.history.lines.writers import Cause, Writer
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.recovery import stash_losses
from synapse_git.history.storage import location
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.watch import file_events
from tests.history.ownership_model import ADDED, FILE, REMOVED, Mark
from tests.history.random_work import PERSON, text_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.waiting import until


class Driver:
    """Base class that reads the line owners and losses from ``store``, in the terms of `ownership_model`."""

    guards = False
    store: Store

    def owners(self):
        """Yield each uncommitted change as a `Mark`, with the names of its owners."""
        (worktree,) = self.store.worktrees()
        for path, state in self.store.files(worktree.id, FileSet.NOT_IGNORED).items():
            owned = state.ownership.with_text(recorded_content(state, self.store.blobs).texts)
            if owned.lines is None or owned.whole:
                yield Mark(path, REMOVED, FILE), _names(owned.whole)
            lines = owned.lines or []
            for line, below in zip_longest(lines, lines[1:]):
                text = line.text.decode().removesuffix("\n")
                if line.added_by and not line.removed_by:
                    yield Mark(path, ADDED, text.strip()), _names(line.added_by)
                elif line.removed_by and not line.added_by:
                    # A removed line that a formatter would have changed is stored twice, the second time as removed.
                    last = below if below and below.is_crossing and below.removed_by else line
                    yield Mark(path, REMOVED, text), _names(last.removed_by)

    def losses(self, *, still_open=False):
        """Yield ``(entry id, path, owner, word)`` for each lost line. The word is '' for an undone removal."""
        for stored in self.store.removals() if still_open else self.store.entries():
            for hunk in stored.entry.lost:
                for owner in _names(hunk.owners & stored.entry.victims):
                    words = [text.decode() for text in hunk.added] + [""] * bool(hunk.removed)
                    yield from ((stored.id, stored.path, owner, word) for word in words)


class InProcess(Driver):
    """Performs steps and records them in this process, without a hub.

    ``watcher`` is ``on``, ``off`` or ``failing``. With ``failing``, file events are dropped at random, and the recorder
    is restarted at random.
    """

    def __init__(self, box, root, watcher="off", seed=0):
        self._box = box
        self._root = root
        self._watcher = watcher
        self._dice = random.Random(seed)
        self._open()
        self.record(Cause())

    def _open(self):
        self.store = Store(f"{self._root}-history")
        self._objects = GitObjects(f"{self._root}/.git")
        tree = WorkingTree(str(self._root), f"{self._root}/.git", self._objects)
        self.recorder = Recorder(self.store, self.store.worktree(tree.root), tree)
        self._events = None
        if self._watcher != "off":
            self._events = file_events.watch(tree, f"{self.store.folder}/markers", lambda: None)

    def close(self):
        for part in filter(None, (self._events, self._objects, self.store)):
            part.close()

    def perform(self, step):
        self._box.done("sh", "-c", step.script(), cwd=self._root)
        if self._watcher == "failing" and self._dice.random() < 0.15:
            self.close()
            self._open()
        agents = () if step.writer == PERSON else (step.writer,)
        writer = Writer(agents, "probably" if agents and step.how == "script" else "sure")
        self.record(Cause(writer, exact=step.how == "edit"))
        return True

    def record(self, cause):
        touched = self._events.take() if self._events else None
        dropped = self._watcher == "failing" and self._dice.random() < 0.3
        late = self._events and not self._events.ordered
        self.recorder.record(None if dropped or late else touched, lambda _: cause)
        holding = self.store.stashes_with_work().get(self.recorder.id, set())
        stash_losses.record(self.recorder, holding.difference(self.recorder.tree.stashes()), cause)


class RealHub(Driver):
    """Performs steps through simulated agents, their installed hooks and a real hub.

    ``faults`` maps a step's number to ``kill`` (the hub is killed) or ``overflow`` (its queue of file events
    overflows). The fault is in effect while the step writes its files.
    """

    guards = True

    def __init__(self, box, root, faults):
        self._box = box
        self._root = root
        self._faults = faults
        self._steps = 0
        self._script = box.home / "step.sh"
        box.done("git", "config", "synapse.guard.share", "*", cwd=root)
        box.done("synapse-git", "install", cwd=root)
        box.done("synapse-git", "agents", "install", "claude", cwd=root)
        self._agents = {
            name: SimulatedAgent(box, root, name, route=InstalledHooks) for name in ("claude-1", "claude-2")
        }
        for agent in self._agents.values():
            agent.start_session()
        self.store = Store(location.folder(box.env, f"{root}/.git"))

    def close(self):
        self.store.close()

    def perform(self, step):
        self._steps += 1
        self._script.write_text(step.script())
        if step.writer == PERSON:
            self._run_script()
            self._script.write_text("")
            sync_point = self._agents["claude-1"].run(f"sh {self._script}", check=False, yes=True)
            return not sync_point.refusal
        return not self._agents[step.writer].call(*self._tool(step), self._run_script, check=False, yes=True).refusal

    def _tool(self, step):
        if step.how == "script":
            return "Bash", {"command": f"sh {self._script}"}
        ((path, lines),) = step.writes.items()
        file = self._root / path
        if step.how == "named":
            return "Bash", {"command": f"sed -i -f {self._script} {path}"}
        old = file.read_text() if file.exists() else ""
        return "Edit", {"file_path": str(file), "old_string": old, "new_string": text_of(lines)}

    def _run_script(self):
        fault, hub = self._faults.get(self._steps), self._box.hub_pid()
        assert hub
        if fault == "kill":
            start = processes.look_up(hub).start
            os.kill(hub, signal.SIGKILL)
            until(lambda: not processes.is_running(hub, start))
        if fault == "overflow":
            os.kill(hub, signal.SIGSTOP)
        try:
            if fault == "overflow":
                self._flood()
            self._box.done("sh", self._script, cwd=self._root)
        finally:
            if fault == "overflow":
                os.kill(hub, signal.SIGCONT)

    def _flood(self):
        """Fill the kernel's event queue, so that the step's events are dropped.

        Two files are touched in turn, because the kernel merges consecutive equal events.
        """
        limit = Path("/proc/sys/fs/inotify/max_queued_events")
        files = [self._root / name for name in ("flood-1", "flood-2")]
        for file in files:
            file.touch()
        for number in range(int(limit.read_text()) if limit.exists() else 20_000):
            os.utime(files[number % 2])
        for file in files:
            file.unlink()


def _names(writers):
    return frozenset(writer.name for writer in writers)
