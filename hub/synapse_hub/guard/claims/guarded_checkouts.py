"""Find the guarded checkouts that paths lie in, and the other worktrees of a checkout."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.repo import checkout, git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.judge import Judge


def guarded(
    judge: Judge, paths: Sequence[str], known: Checkout | None = None, *, follows: bool = True
) -> list[tuple[Checkout, list[str]]]:
    """The guarded checkouts that the absolute ``paths`` lie in, each with those paths as its claims call them.

    What lies outside of any repository, in one without the guard, or in a git dir, is left out. A link counts for
    itself, and if the tool ``follows`` it for the file that it leads to. ``known``: one that need not be looked at.
    """
    found: dict[str, tuple[Checkout, list[str]] | None] = {known.root: (known, [])} if known else {}
    linked = [os.path.realpath(path) for path in paths if follows and os.path.islink(path)]
    for folder, name in map(os.path.split, [*paths, *linked]):
        folder = os.path.realpath(folder)
        root = checkout.root_around(folder)
        if root and root not in found:
            here = judge.opened(checkout.around_hook(root, git.scrubbed(os.environ)))
            # Whoever displaces hooks of Git's does not mean these.
            found[root] = (here, []) if here.installed() or here.outer.installed() else None
        if root and (entry := found[root]):
            inner = f"./{folder.removeprefix(root)}/{name}"
            with suppress(CheckoutError):
                entry[1].append(entry[0].claimable(repo_paths.from_bytes(os.fsencode(inner))))
    return [(entry[0], [*dict.fromkeys(entry[1])]) for entry in found.values() if entry and entry[1]]


def worktrees(judge: Judge, here: Checkout) -> Iterator[Checkout]:
    for git_dir in checkout.every(here.common_dir):
        try:
            yield here if git_dir == here.git_dir else judge.opened(checkout.beside(here, git_dir, os.environ))
        except SynapseError:
            continue
