"""Open the checkouts that hooks refer to, and find the guarded checkout that contains a path.

A checkout is "guarded" if synapse-git is installed in it. If a checkout is a submodule, ``outer`` is the checkout
around it.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import AnotherHub, CheckoutError, SynapseError
from synapse_git.repo import checkout, checkout_ids, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors import git_settings, real_directories
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.writer import Hub


class Located(NamedTuple):
    """A guarded checkout, and paths in it in the form that claims on files use."""

    here: Checkout
    paths: list[str]


class Checkouts:
    """A factory for `Checkout` objects whose settings are already loaded.

    Methods may raise `CheckoutError`, or `AnotherHub` if a different hub is responsible for the repository.
    """

    def __init__(self, hub: Hub) -> None:
        self._hub = hub
        self._git_env = git.scrubbed(os.environ)

    def of_git_hook(self, call: HookCall) -> Checkout:
        here = checkout.around_hook(call.directory, call.git_env())
        checkout_ids.repair(here.outer.common_dir, here.outer.git_dir)
        return self._with_settings(here, git_settings.for_git_hook(call, here.outer))

    def at(self, root: str) -> Checkout:
        return self.opened(checkout.around_hook(root, self._git_env))

    def opened(self, here: Checkout) -> Checkout:
        """Load the settings of ``here``, check that this hub grants the claims there, and return it."""
        return self._with_settings(here, git_settings.of(here.outer))

    def _with_settings(self, here: Checkout, settings: dict[str, str]) -> Checkout:
        outer = here.outer
        outer.settings = settings
        if here is not outer:
            here.take_outer_settings(git_settings.of(here))
        bound = checkout_ids.read(outer.common_dir)
        if bound and bound.hub_id != self._hub.hub_id:
            raise AnotherHub(
                f"claims in this repository are granted by the hub of {bound.state or bound.socket}, and this is not "
                "it: that state directory was lost, moved or replaced. Put it back, or if it is gone for good, start "
                "over: synapse-git install"
            )
        return here


class CheckoutLookup:
    """A cache of guarded checkouts for one run of a hook, so that each is opened only once.

    Methods may raise `CheckoutError` and `AnotherHub`.
    """

    def __init__(self, checkouts: Checkouts, known: Checkout | None = None) -> None:
        self._checkouts = checkouts
        self._by_root: dict[str, Checkout | None] = {known.root: known} if known else {}
        self._by_path: dict[str, tuple[Checkout, str] | None] = {}
        # The checkouts in which the agent's tool call would change core.hooksPath.
        self.with_new_hooks_path: list[Checkout] = []

    def around(self, directory: str) -> Checkout | None:
        """Return the guarded checkout that contains ``directory``, or None."""
        return next((here for here, _ in self.locate([f"{directory}/."])), None)

    def locate(self, paths: Sequence[str], *, follows: bool = True) -> list[Located]:
        """Group the absolute ``paths`` by the guarded checkout that contains them.

        Paths outside any repository, in an unguarded repository, or in a git dir are left out. A symlink is listed
        under its own path. If ``follows`` is true, because the tool follows symlinks, the link's target is listed too.
        """
        claimable: dict[Checkout, dict[str, None]] = {}
        linked = [os.path.realpath(path) for path in paths if follows and os.path.islink(path)]
        for path in [*paths, *linked]:
            if path not in self._by_path:
                self._by_path[path] = self._find(path)
            if location := self._by_path[path]:
                checkout_of_path, claim_path = location
                claimable.setdefault(checkout_of_path, {})[claim_path] = None
        return [Located(here, [*spelled]) for here, spelled in claimable.items()]

    def visited(self) -> list[Checkout]:
        """Return the guarded checkouts that have been looked up so far."""
        return [here for here in self._by_root.values() if here]

    def worktrees(self, here: Checkout, *, on_branch: str | None = None) -> Iterator[Checkout]:
        """Yield all worktrees of the repository that can be opened, including ``here``.

        Opening a worktree may run Git, and there can be hundreds. So pass ``on_branch`` if only the worktree on that
        branch matters.
        """
        for git_dir in checkout.all_git_dirs(here.common_dir):
            with suppress(SynapseError):
                if on_branch is not None and refs.branch(git_dir) != on_branch:
                    continue
                is_here = git_dir == here.git_dir
                yield here if is_here else self._checkouts.opened(checkout.beside(here, git_dir, os.environ))

    def _find(self, path: str) -> tuple[Checkout, str] | None:
        folder, name = os.path.split(path)
        folder = real_directories.of(folder)
        root = checkout.root_around(folder)
        if root and (here := self._guarded_at(root)):
            with suppress(CheckoutError):
                return here, here.claimable(repo_paths.from_bytes(os.fsencode(f"./{folder.removeprefix(root)}/{name}")))
        return None

    def _guarded_at(self, root: str) -> Checkout | None:
        if root not in self._by_root:
            here = self._checkouts.at(root)
            here.cache_ids()
            # Check whether synapse-git is installed, and not whether its Git hooks are active. Another tool may have
            # replaced the Git hooks, and that should not turn off the checks in the agents' hooks.
            self._by_root[root] = here if here.installed() or here.outer.installed() else None
        return self._by_root[root]
