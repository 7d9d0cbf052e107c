"""Find the `Spelling` for the paths that the running command prints."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Protocol

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.client.hub_client import Answer
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling

_CACHE_KEY = f"{__name__}.spellings"


class Context(Protocol):
    """What is needed here of the running command's context."""

    env: Mapping[str, str]

    @property
    def directory(self) -> str: ...

    @property
    def checkout_if_any(self) -> Checkout | None: ...

    def query(self, route: str, **filters: str) -> Answer: ...


def spelling(tree: str = "") -> Spelling:
    """For the worktree with the id ``tree``; '' stands for the one that the command runs in."""
    ctx = click.get_current_context(silent=True)
    if ctx is None or tree == NAMES_TREE:
        return Spelling(None)
    known: dict[str, Spelling] = ctx.meta.setdefault(_CACHE_KEY, {})
    if tree not in known:
        known[tree] = Spelling(None)
        with suppress(SynapseError):  # then paths are shown as they are stored
            here = ctx.obj.checkout_if_any
            if not tree:
                known[tree] = Spelling(here)
            else:
                known[tree] = spelling() if here and tree == here.tree() else _elsewhere(ctx.obj, tree)
    return known[tree]


def _elsewhere(context: Context, tree: str) -> Spelling:
    here = context.checkout_if_any
    for one in context.query("/v2/worktrees", worktree=tree).document["worktrees"]:
        root = repo_paths.from_wire(one["root"])
        if here and one["repository"] == here.outer.common_dir:  # saves asking Git for its settings
            return Spelling(Checkout(root, checkout.at(root), here.outer.common_dir, here.settings))
        return Spelling.at(root, context.env)
    return Spelling(None)


def remember_typed(here: Checkout, paths: Sequence[str]) -> None:
    """Show these paths, relative to the root of ``here``, as they were typed if they do not exist yet."""
    spelling().add_hints(os.path.join(here.prefix, path) for path in paths)


def for_reader(context: Context, problem: Mapping[str, Any]) -> dict[str, Any]:
    """A problem document whose paths are spelled as Git does, and whose suggested claim works in this directory."""
    conflicts = problem.get("conflicts") or ()
    if not conflicts and not problem.get("unclaimed"):
        return dict(problem)
    spelled = spelling(conflicts[0].get("worktree", "") if conflicts else "").problem(problem)
    here = context.checkout_if_any
    if here and os.path.realpath(context.directory) != os.path.realpath(here.outer.root):
        return texts.claim_from(here.outer.root, spelled)
    return spelled
