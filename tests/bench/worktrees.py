"""Measure the first use, rebase and removal of a worktree in a large repository.

The baseline is plain Git in a worktree that the guard never sees. Each figure is the median processor time of the
command, its hooks, and the hub until the hub is idle again.

``python -m tests.bench.worktrees REPOSITORY [ROUNDS]`` measures a clone of a real repository, not a generated one.
"""

import contextlib
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from tests.bench.large import _append, _checked_out, _children_s, _generated, _text_files
from tests.bench.measure import Action, Row, hub_processor_s, report
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box

ROUNDS = 3
FILES = 27_000
# The branch has this many commits, and each changes this many files.
COMMITS = 3
INCOMING_FILES = 20
# The hub is quiet if it uses no more processor time than this during the pause.
_QUIET_S = 0.06
_PAUSE_S = 1.5
_TIMEOUT_S = 900


class _Samples:
    """Processor times by name. The hub's time counts once `has_hub` is set."""

    def __init__(self, box: Box) -> None:
        self._box = box
        self._taken_s: dict[str, list[float]] = defaultdict(list)
        self.has_hub = False

    @contextlib.contextmanager
    def taking(self, name: str, prepare: Action = lambda: None) -> Iterator[None]:
        """Record the processor time of the block under ``name``. For ``prepare``, only the hub's work counts."""
        hub_before_s = self._quiet_hub_s()
        prepare()
        caller_before_s = _children_s()
        yield
        caller_s = _children_s() - caller_before_s
        self._taken_s[name].append(caller_s + self._quiet_hub_s() - hub_before_s)

    def row(self, what: str, name: str, floor: str, goal: float) -> Row:
        value_ms, floor_ms = (statistics.median(self._taken_s[one]) * 1e3 for one in (name, floor))
        return Row(f"{what}; baseline: `{floor}`", value_ms, floor_ms, goal)

    def _quiet_hub_s(self) -> float:
        """Wait until the hub is quiet, and return its processor time so far."""
        if not self.has_hub:
            return 0.0
        while True:
            before_s = hub_processor_s(self._box)
            time.sleep(_PAUSE_S)
            after_s = hub_processor_s(self._box)
            if after_s - before_s <= _QUIET_S:
                return after_s


def rows(box: Box) -> list[Row]:
    return _measure(box, _generated(box, FILES), ROUNDS)


def _measure(box: Box, main: Path, rounds: int) -> list[Row]:
    samples = _Samples(box)
    _diverge(box, main)
    root = main.parent / "plain"
    for _ in range(rounds):
        _add_worktree(box, main, root)
        with samples.taking("git status"):
            _git(box, root, "status")
        with samples.taking("git rebase"):
            _git(box, root, "rebase", "-q", "main")
        with samples.taking("git worktree remove"):
            _git(box, main, "worktree", "remove", "--force", root)

    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.done("synapse-git", "install", cwd=main)
    # As on a working day, the hub watches the main checkout already.
    SimulatedAgent.started(box, main, route=InstalledHooks).run("ls")
    samples.has_hub = True
    for number in range(rounds):
        root = main.parent / f"guarded-{number}"
        # The hub may find the new worktree before the session starts. Its watches and scans count either way.
        with samples.taking("first call", partial(_add_worktree, box, main, root)):
            agent = SimulatedAgent.started(box, root, route=InstalledHooks)
            agent.event("UserPromptSubmit", prompt="Work")
            agent.run("ls")
        with samples.taking("rebase"):
            agent.run("synapse-git land --rebase main")
        agent.event("Stop")
        with samples.taking("removal"):
            box.done("git", "worktree", "remove", "--force", root, cwd=main, timeout_s=_TIMEOUT_S)

    size = f"{len(_git(box, main, 'ls-files').splitlines()):,} files"
    return [
        samples.row(f"a session's start, prompt and first call, {size}", "first call", "git status", 10),
        samples.row(f"an agent's `land --rebase` in a linked worktree, {size}", "rebase", "git rebase", 4),
        samples.row(f"removing a watched worktree, {size}", "removal", "git worktree remove", 1.5),
    ]


def _diverge(box: Box, main: Path) -> None:
    """Make the branch ``topic``, which has commits of its own and lacks one of main's."""
    paths = _text_files(box, main)
    _git(box, main, "switch", "-qc", "topic")
    for _ in range(COMMITS):
        _commit(box, main, paths[:COMMITS])
    _git(box, main, "switch", "-q", "main")
    _commit(box, main, paths[-INCOMING_FILES:])


def _add_worktree(box: Box, main: Path, root: Path) -> None:
    _git(box, main, "worktree", "add", "-q", "-B", root.name, root, "topic")
    # Wait, because every `git status` would reread files that are as new as the index.
    time.sleep(1.1)
    _git(box, root, "update-index", "-q", "--refresh", "--force-write-index")


def _commit(box: Box, root: Path, paths: list[str]) -> None:
    for path in paths:
        _append(root, path)
    _git(box, root, "commit", "-qm", "change", "--", *paths)


def _git(box: Box, root: Path, *words: str | Path) -> str:
    return box.done("git", "-c", f"core.hooksPath={os.devnull}", *words, cwd=root, timeout_s=_TIMEOUT_S)


def main(repository: str, rounds: str = str(ROUNDS)) -> None:
    source = Path(repository).resolve()
    with tempfile.TemporaryDirectory(prefix="bench-") as folder, contextlib.chdir(folder), Box(Path(folder)) as box:
        root = box.cwd / "clone"
        box.done("git", "clone", "-q", "--shared", "--no-checkout", source, root, timeout_s=_TIMEOUT_S)
        _git(box, _checked_out(box, root), "checkout", "-qB", "main")
        _git(box, root, "remote", "remove", "origin")
        print(report(_measure(box, root, int(rounds))))


if __name__ == "__main__":
    main(*sys.argv[1:])
