"""Find this machine's clones of one project, and observe them. Start at `ProjectClones.observe`.

No Git process is started for a clone that does not use the attribute ``lockable``, with one exception: in a team, the
remote's main branch is searched for the attribute once after each fetch.
"""

import logging
import os
import time
from collections.abc import Callable, Collection, Iterator
from typing import NamedTuple

from synapse_git.base import layout
from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, checkout_ids, lockable_files, settings, unused_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.edits import GitIsWriting
from synapse_hub.lockable.ledger import KEPT_S, CloneLedger, Ledger
from synapse_hub.lockable.observing import Clone, Hints, Scope, unseen

_MAX_ATTEMPTS = 3

log = logging.getLogger("synapse_hub")


class ProjectWorktrees(NamedTuple):
    """The ``worktrees`` of a project that the hub knows, whose times the wall clock is ``clock_ahead_s`` ahead of."""

    worktrees: list[WorktreeRegistered]
    clock_ahead_s: float
    is_team: bool

    def joined_at(self, repository: str) -> float:
        times = [entry.at for entry in self.worktrees if os.path.realpath(entry.repository) == repository]
        return min(times) + self.clock_ahead_s if times else time.time()


class _Found(NamedTuple):
    """A checkout of a clone or submodule that is to be observed."""

    here: Checkout
    has_lockable: bool


class ProjectClones:
    """Keeps a `Clone` for each clone that needs one. ``open_checkout`` takes a root.

    Attributes:
        by_key: by their keys in the ledger. Other threads read this, so it is replaced and never changed in place.
        with_lockable: the common git dirs of the clones with lockable files, as the hub has registered them.
        problems: why a clone could not be read at the last pass, by its common git dir.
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
        return bool(self.problems) or any(clone.unreadable for clone in self.by_key.values())

    def changes(self) -> list[UnmergedChange]:
        return [*clone.changes for clone in self._ledger.clones.values()]

    def observe(self, registered: ProjectWorktrees, hints: Hints, scope: Scope, *, needs_all: bool) -> None:
        """Bring the ledger up to date. With ``needs_all``, also read the clones that have no lockable files."""
        clones, with_lockable, problems = dict[str, Clone](), set[str](), dict[str, str]()
        for repository in sorted({entry.repository for entry in registered.worktrees}):
            try:
                for key, found in self._find(repository, is_team=registered.is_team, is_needed=needs_all):
                    clones[key] = clone = self._clone(key, found.here, registered)
                    if found.has_lockable:
                        with_lockable.add(repository)
                    _observe(clone, hints, scope._replace(has_lockable=found.has_lockable))
            except (SynapseError, OSError) as error:
                problems[os.path.realpath(repository)] = str(error)
        for repository, problem in problems.items() - self.problems.items():
            log.warning("the lockable files of %s stay as they are: %s", repository, problem)
        self.by_key, self.with_lockable, self.problems = clones, with_lockable, problems
        for key, stored in list(self._ledger.clones.items()):
            if key not in clones or stored.repository in problems:
                self._keep_or_forget(key, stored)

    def _find(self, repository: str, *, is_team: bool, is_needed: bool) -> Iterator[tuple[str, _Found]]:
        roots = {git_dir: checkout.work_tree(git_dir, os.environ) for git_dir in checkout.all_git_dirs(repository)}
        roots = {git_dir: root for git_dir, root in roots.items() if root != git_dir and os.path.isdir(git_dir)}
        in_use = {git_dir: root for git_dir, root in roots.items() if not unused_worktrees.is_unused(git_dir)}
        using = {*lockable_files.roots_using(root, git_dir) for git_dir, root in in_use.items()}
        has_lockable = not using.isdisjoint(roots.values()) or (is_team and _is_used_on_remote(repository, roots))
        # The attribute may be only on a branch that is not checked out now.
        has_lockable |= any(_has_lockable(one, repository) for one in self._ledger.clones.values())
        if not roots or not (using or has_lockable or is_needed):
            return
        first = self._open_checkout(next(iter(roots.values())))
        if not first.installed() or first.namespace() != self._namespace:
            return
        is_on = settings.LOCKABLE.is_on(first.settings)
        if (is_on and has_lockable) or is_needed:
            yield _key(first), _Found(first, is_on and has_lockable)
        submodules = [self._open_checkout(root) for root in sorted(using.difference(roots.values()))]
        yield from {_key(here): _Found(here, True) for here in submodules if is_on and here.prefix}.items()

    def _clone(self, key: str, here: Checkout, registered: ProjectWorktrees) -> Clone:
        repository = os.path.realpath(here.outer.common_dir)
        if key not in self._ledger.clones:
            self._ledger.clones[key] = CloneLedger(repository, registered.joined_at(repository))
        stored, clone = self._ledger.clones[key], self.by_key.get(key)
        stored.repository = repository
        is_same = clone and (clone.here.root, clone.here.settings) == (here.root, here.settings)
        return clone if clone and is_same and clone.ledger is stored else Clone(here, stored, self._open_checkout)

    def _keep_or_forget(self, key: str, stored: CloneLedger) -> None:
        """Deal with a clone that was not observed. One that cannot be seen is not gone: its disk may be unplugged."""
        is_readable = stored.repository not in self.problems and _is_there(key, stored.repository)
        is_recent = any(change.made_at > time.time() - KEPT_S for change in stored.changes)
        if is_readable or not (is_recent or os.path.isdir(stored.repository)):
            del self._ledger.clones[key]
        elif not all(change.place.is_unseen for change in stored.changes):
            stored.changes = [*map(unseen, stored.changes)]


def _observe(clone: Clone, hints: Hints, scope: Scope) -> None:
    """Observe a clone. If its refs keep moving, its changes stay as they are until the next pass."""
    for _ in range(_MAX_ATTEMPTS):
        try:
            clone.observe(hints, scope)
        except GitIsWriting:
            continue
        except SynapseError, OSError:
            clone.forget_checkouts()
            raise
        return


def _key(here: Checkout) -> str:
    """Identify a clone in a way that survives a move of its folder."""
    outer = here.outer.common_dir
    identity = checkout_ids.lookup(outer, "repository") or checkout_ids.ensure(outer, "repository")
    return f"{identity} {os.path.relpath(os.path.realpath(here.common_dir), os.path.realpath(outer))}"


def _is_there(key: str, repository: str) -> bool:
    """Return true if the clone with this key is still at its place, and has a checkout."""
    git_dirs = checkout.all_git_dirs(repository) if os.path.isdir(repository) else []
    if all(checkout.work_tree(git_dir, os.environ) == git_dir for git_dir in git_dirs):
        return False
    # `uninstall` removes the clone's id too.
    return not layout.has_guard(repository) or key.startswith(f"{checkout_ids.lookup(repository, 'repository')} ")


def _is_used_on_remote(repository: str, roots: Collection[str]) -> bool:
    return bool(roots) and lockable_files.is_used_on_remote(repository)


def _has_lockable(stored: CloneLedger, repository: str) -> bool:
    is_same = bool(stored.changes) and stored.repository == os.path.realpath(repository)
    return is_same and any(change.is_lockable and not change.place.prefix for change in stored.changes)
