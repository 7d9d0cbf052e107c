"""Find this machine's clones of one project, and observe them. Start at `ProjectClones.observe`.

No Git process is started for a clone that does not use the attribute ``lockable``, with one exception: in a team, the
remote's main branch is searched for the attribute once after each fetch.

A "repository" is the common git dir of a clone. Each of its submodules is observed as a clone of its own.
"""

import logging
import os
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from synapse_git.base import layout
from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, checkout_ids, lockable_files, settings, unused_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_checkouts import unseen
from synapse_hub.lockable.edits import GitIsWriting
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import KEPT_S, CloneLedger, Ledger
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


class _Found(NamedTuple):
    """A checkout of a clone or submodule that is to be observed, and the ``key`` of that clone in the ledger."""

    key: str
    here: Checkout
    has_lockable: bool


class _AttributeUse(NamedTuple):
    """Where a repository uses the attribute ``lockable``.

    Attributes:
        roots: the roots of all its checkouts, whether they use it or not.
        in_clone: the clone itself uses it.
        submodule_roots: the roots of the submodules that use it.
    """

    roots: list[str]
    in_clone: bool
    submodule_roots: list[str]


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
        clones: dict[str, Clone] = {}
        with_lockable = set[str]()
        problems: dict[str, str] = {}
        for repository in sorted({entry.repository for entry in registered.worktrees}):
            try:
                for found in self._find(repository, is_team=registered.is_team, needs_all=needs_all):
                    # A clone is kept even if it cannot be read now.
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
            if key not in clones or stored.repository in problems:
                self._keep_or_forget(key, stored)

    def _find(self, repository: str, *, is_team: bool, needs_all: bool) -> Iterator[_Found]:
        """Yield a repository's clone and then its submodules, as far as they are to be observed."""
        use = self._attribute_use(repository, is_team=is_team)
        is_of_interest = use.in_clone or use.submodule_roots or needs_all
        if not use.roots or not is_of_interest:
            return
        any_checkout = self._open_checkout(use.roots[0])
        is_in_project = any_checkout.installed() and any_checkout.namespace() == self._namespace
        if not is_in_project:
            return
        is_enabled = settings.LOCKABLE.is_on(any_checkout.settings)
        has_lockable = is_enabled and use.in_clone
        if has_lockable or needs_all:
            yield _Found(_key(any_checkout), any_checkout, has_lockable)
        submodules = [self._open_checkout(root) for root in use.submodule_roots]
        if is_enabled:
            yield from _one_for_each_submodule(submodules)

    def _attribute_use(self, repository: str, *, is_team: bool) -> _AttributeUse:
        roots = _roots_by_git_dir(repository)
        in_use = {git_dir: root for git_dir, root in roots.items() if not unused_worktrees.is_unused(git_dir)}
        roots_using = {*lockable_files.roots_using(root, git_dir) for git_dir, root in in_use.items()}
        in_clone = any(root in roots_using for root in roots.values())
        if not in_clone and is_team and roots:
            in_clone = lockable_files.is_used_on_remote(repository)
        # The attribute may be only on a branch that is not checked out now.
        had_lockable = any(_has_lockable_change(stored, repository) for stored in self._ledger.clones.values())
        return _AttributeUse(
            roots=list(roots.values()),
            in_clone=in_clone or had_lockable,
            submodule_roots=sorted(roots_using.difference(roots.values())),
        )

    def _clone(self, found: _Found, registered: ProjectWorktrees) -> Clone:
        """Return the last pass's `Clone`, with its caches, if it still fits. Add a new clone to the ledger."""
        here = found.here
        repository = os.path.realpath(here.outer.common_dir)
        if found.key not in self._ledger.clones:
            self._ledger.clones[found.key] = CloneLedger(repository, registered.joined_at(repository))
        stored = self._ledger.clones[found.key]
        # The clone's folder may have been moved.
        stored.repository = repository
        if last := self.by_key.get(found.key):
            is_same_checkout = (last.here.root, last.here.settings) == (here.root, here.settings)
            # `_keep_or_forget` may have removed the entry that the last `Clone` writes to.
            if is_same_checkout and last.ledger is stored:
                return last
        return Clone(here, stored, self._open_checkout)

    def _keep_or_forget(self, key: str, stored: CloneLedger) -> None:
        """Deal with a clone that was not observed. One that cannot be seen is not gone: its disk may be unplugged."""
        # A clone that can be read was skipped on purpose: it has no lockable files, or has left the project.
        was_skipped = stored.repository not in self.problems and _is_there(key, stored.repository)
        has_recent_change = any(change.made_at > time.time() - KEPT_S for change in stored.changes)
        is_long_gone = not has_recent_change and not os.path.isdir(stored.repository)
        if was_skipped or is_long_gone:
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


def _roots_by_git_dir(repository: str) -> dict[str, str]:
    """Return the roots of those checkouts of a repository that exist on the disk."""
    roots = {}
    for git_dir in checkout.all_git_dirs(repository):
        root = _root_of(git_dir)
        if root and os.path.isdir(git_dir):
            roots[git_dir] = root
    return roots


def _root_of(git_dir: str) -> str | None:
    """Return the root of a checkout, or None if it is bare or its folder is missing."""
    root = checkout.work_tree(git_dir, os.environ)
    return None if root == git_dir else root


def _one_for_each_submodule(checkouts: list[Checkout]) -> list[_Found]:
    """Keep one checkout of each submodule's clone. A checkout without a prefix is in no submodule."""
    by_key = {_key(here): here for here in checkouts if here.prefix}
    return [_Found(key, here, has_lockable=True) for key, here in by_key.items()]


def _key(here: Checkout) -> str:
    """Identify a clone in a way that survives a move of its folder: as ``ID .``, or as ``ID modules/art``."""
    outer = here.outer.common_dir
    identity = checkout_ids.lookup(outer, "repository") or checkout_ids.ensure(outer, "repository")
    git_dir_in_outer = os.path.relpath(os.path.realpath(here.common_dir), os.path.realpath(outer))
    return f"{identity} {git_dir_in_outer}"


def _is_key_of(key: str, repository: str) -> bool:
    """Return true if a `_key` has the id of the clone that is now at ``repository``."""
    identity = checkout_ids.lookup(repository, "repository")
    return key.startswith(f"{identity} ")


def _is_there(key: str, repository: str) -> bool:
    """Return true if the clone with this key is still at its place, and has a checkout."""
    if not os.path.isdir(repository):
        return False
    if not any(_root_of(git_dir) for git_dir in checkout.all_git_dirs(repository)):
        return False
    if not layout.has_guard(repository):
        # `uninstall` removes the clone's id too, so take it for the same clone.
        return True
    return _is_key_of(key, repository)


def _has_lockable_change(stored: CloneLedger, repository: str) -> bool:
    """Return true if ``stored`` has a change of a lockable file in ``repository`` itself, not in a submodule."""
    if not stored.changes or stored.repository != os.path.realpath(repository):
        return False
    return any(change.is_lockable and not change.place.prefix for change in stored.changes)
