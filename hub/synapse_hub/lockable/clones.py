"""Observe this machine's clones of one project, and keep their entries in the ledger. Start at `ProjectClones.observe`.

The ledger stores each clone's unmerged changes. A clone that cannot be read keeps its entry, since its disk may only be
unplugged. Its changes are then marked as "unseen": they keep their claims, but take no new ones.

A "repository" is the common git dir of a clone. Each of its submodules is observed as a clone of its own.
"""

import logging
import os
import time
from collections.abc import Callable
from enum import Enum, auto
from typing import NamedTuple

from synapse_git.base.errors import SynapseError
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.lockable import finding
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_entries import CloneLedger
from synapse_hub.lockable.edits import GitIsWriting
from synapse_hub.lockable.finding import CloneFinder, FoundClone
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import KEPT_S, Ledger
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.scope import Scope

_MAX_ATTEMPTS = 3

log = logging.getLogger("synapse_hub")


class ProjectWorktrees(NamedTuple):
    """The ``worktrees`` of a project that the hub knows, whose times the wall clock is ``clock_ahead_s`` ahead of."""

    worktrees: list[WorktreeRegistered]
    clock_ahead_s: float
    is_team: bool

    def joined_at(self, repository: str) -> float:
        """Return the Unix time at which the first worktree of a repository was registered."""
        times = [entry.at for entry in self.worktrees if os.path.realpath(entry.repository) == repository]
        return min(times) + self.clock_ahead_s if times else time.time()


class ProjectClones:
    """Keeps a `Clone` for each clone that needs one. ``open_checkout`` takes a root.

    Attributes:
        by_key: the observed clones. Other threads read this, so it is replaced and never changed in place.
        with_lockable: the common git dirs of the clones with lockable files, as the hub has registered them.
        problems: why a clone could not be read at the last pass, by the real path of its common git dir.
    """

    def __init__(self, namespace: str, ledger: Ledger, open_checkout: Callable[[str], Checkout]) -> None:
        self.by_key: dict[str, Clone] = {}
        self.with_lockable = set[str]()
        self.problems: dict[str, str] = {}
        self._namespace = namespace
        self._ledger = ledger
        self._open_checkout = open_checkout

    def of(self, here: Checkout) -> Clone | None:
        """Return the clone that a checkout belongs to, if it is observed."""
        common_dir = os.path.realpath(here.common_dir)
        return next((one for one in self.by_key.values() if os.path.realpath(one.here.common_dir) == common_dir), None)

    @property
    def has_gaps(self) -> bool:
        """Whether a clone, or one of its checkouts, could not be read at the last pass."""
        return bool(self.problems) or any(clone.checkouts.has_unreadable for clone in self.by_key.values())

    def changes(self) -> list[UnmergedChange]:
        return [*clone.changes for clone in self._ledger.clones.values()]

    def observe(self, registered: ProjectWorktrees, hints: Hints, scope: Scope, *, all_clones: bool) -> None:
        """Bring the ledger up to date. With ``all_clones``, also read the clones that have no lockable files."""
        finder = CloneFinder(self._namespace, self._open_checkout, registered.is_team, all_clones)
        clones: dict[str, Clone] = {}
        with_lockable = set[str]()
        problems: dict[str, str] = {}
        for repository in sorted({entry.repository for entry in registered.worktrees}):
            try:
                for found in finder.find(repository, has_lockable_change=self._has_lockable_change(repository)):
                    # A clone is listed before it is read, so that hooks still find it if that fails.
                    clones[found.key] = self._clone(found, registered)
                    if found.has_lockable:
                        with_lockable.add(repository)
                    _observe(clones[found.key], hints, scope._replace(has_lockable=found.has_lockable))
            except (SynapseError, OSError) as error:
                problems[os.path.realpath(repository)] = str(error)

        for repository, problem in problems.items() - self.problems.items():
            log.warning("the lockable files of %s stay as they are: %s", repository, problem)
        self.by_key, self.with_lockable, self.problems = clones, with_lockable, problems
        for key, stored in list(self._ledger.clones.items()):
            match _fate(key, stored, was_found=key in clones, has_failed=stored.repository in problems):
                case _Fate.SKIPPED | _Fate.LONG_GONE:
                    del self._ledger.clones[key]
                case _Fate.UNSEEN:
                    stored.changes = [change.as_unseen() for change in stored.changes]

    def _has_lockable_change(self, repository: str) -> bool:
        """Return true if the ledger has a change of a lockable file in a clone itself, and not in a submodule."""
        for stored in self._ledger.clones.values():
            has_change = any(change.is_lockable and not change.place.prefix for change in stored.changes)
            if has_change and stored.repository == os.path.realpath(repository):
                return True
        return False

    def _clone(self, found: FoundClone, registered: ProjectWorktrees) -> Clone:
        """Return the last pass's `Clone`, with its caches, if it still fits. Otherwise return a new one."""
        stored = self._entry(found, registered)
        if last := self.by_key.get(found.key):
            is_same_checkout = (last.here.root, last.here.settings) == (found.here.root, found.here.settings)
            # A `Clone` writes to one entry of the ledger, which may have been deleted and created again since.
            if is_same_checkout and last.ledger is stored:
                return last
        return Clone(found.here, stored, self._open_checkout)

    def _entry(self, found: FoundClone, registered: ProjectWorktrees) -> CloneLedger:
        """Return a clone's entry in the ledger, and add it if it is missing."""
        repository = os.path.realpath(found.here.outer.common_dir)
        if found.key not in self._ledger.clones:
            self._ledger.clones[found.key] = CloneLedger(repository, registered.joined_at(repository))
        stored = self._ledger.clones[found.key]
        # The clone's folder may have been moved.
        stored.repository = repository
        return stored


class _Fate(Enum):
    """What a pass has found out about a clone in the ledger."""

    OBSERVED = auto()
    # It can be read, but has no lockable files any more, or has left the project.
    SKIPPED = auto()
    # It is missing, or Git has failed in it.
    UNSEEN = auto()
    # It is missing, and has no change from the last month.
    LONG_GONE = auto()


def _fate(key: str, stored: CloneLedger, *, was_found: bool, has_failed: bool) -> _Fate:
    if not has_failed:
        if was_found:
            return _Fate.OBSERVED
        if finding.is_at(key, stored.repository):
            return _Fate.SKIPPED
    has_recent_change = any(change.made_at > time.time() - KEPT_S for change in stored.changes)
    if has_recent_change or os.path.isdir(stored.repository):
        return _Fate.UNSEEN
    return _Fate.LONG_GONE


def _observe(clone: Clone, hints: Hints, scope: Scope) -> None:
    """Observe a clone. If its refs keep moving, its changes stay as they are until the next pass."""
    for _ in range(_MAX_ATTEMPTS):
        try:
            clone.observe(hints, scope)
        except GitIsWriting:
            continue
        except Exception:
            # The hints, and the edits that were just listed, are lost with this pass.
            clone.checkouts.forget_files()
            raise
        return
