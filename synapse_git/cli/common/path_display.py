"""Show paths with their real letter case in the output of the running command.

Where Git ignores case, claims store ``README.md`` as ``readme.md``. A `Spelling` restores the real case for one
worktree. `spelling` finds the right instance, and caches it for the command.
"""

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
    """The parts of the running command's context that this module needs."""

    env: Mapping[str, str]

    @property
    def directory(self) -> str: ...

    @property
    def checkout_if_any(self) -> Checkout | None: ...

    def query(self, route: str, **filters: str) -> Answer: ...


def spelling(tree: str = "") -> Spelling:
    """Return the `Spelling` for the worktree with the id ``tree``. '' means the command's own worktree."""
    ctx = click.get_current_context(silent=True)
    # `NAMES_TREE` marks claims on names rather than files. `Spelling(None)` shows paths as they are stored.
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
                known[tree] = spelling() if here and tree == here.tree() else _spelling_of_other_worktree(ctx.obj, tree)
    return known[tree]


def _spelling_of_other_worktree(context: Context, tree: str) -> Spelling:
    here = context.checkout_if_any
    for worktree in context.query("/v2/worktrees", worktree=tree).document["worktrees"]:
        root = repo_paths.from_wire(worktree["root"])
        if here and worktree["repository"] == here.outer.common_dir:  # saves asking Git for its settings
            return Spelling(Checkout(root, checkout.at(root), here.outer.common_dir, here.settings))
        return Spelling.at(root, context.env)
    return Spelling(None)


def remember_typed(here: Checkout, paths: Sequence[str]) -> None:
    """Remember how the user spelled ``paths``, to show them that way if the files do not exist yet.

    ``paths`` are relative to the root of ``here``.
    """
    spelling().add_hints(os.path.join(here.prefix, path) for path in paths)


def for_reader(context: Context, problem: Mapping[str, Any]) -> dict[str, Any]:
    """Return a refusal's JSON document, adapted for display.

    Its paths get their real letter case, and the `claim` command that it suggests works in the current directory.
    """
    conflicts = problem.get("conflicts") or ()
    if not conflicts and not problem.get("unclaimed"):
        return dict(problem)
    spelled = spelling(conflicts[0].get("worktree", "") if conflicts else "").problem(problem)
    here = context.checkout_if_any
    if here and os.path.realpath(context.directory) != os.path.realpath(here.outer.root):
        return texts.claim_from(here.outer.root, spelled)
    return spelled
