"""Bring this machine's repositories and their claims into a team."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common import output, worktree_setup
from synapse_git.cli.common.context import Context
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout


def conversion(context: Context) -> dict[str, object]:
    """The fields that have the hub move the claims of every repository that comes to belong to the team."""
    repositories = []
    for known in context.query("/v2/worktrees").document["worktrees"]:
        with suppress(CheckoutError):  # it was deleted
            found = checkout.find(repo_paths.from_wire(known["root"]), context.env)
            configured = found.settings.get("synapse.namespace", "")
            if known["namespace"]:
                repositories.append(
                    {"namespace": known["namespace"], "remotes": found.remotes(), "configured": configured}
                )
    return {"convert": True, "repositories": repositories}


def note_converted(namespace: str, tasks: Sequence[str]) -> None:
    if tasks:
        output.message(f"note: {texts.relocation({'moved': tasks}, namespace)}")


def register_current(context: Context, namespace: str) -> Checkout | None:
    """Tell the hub that the current repository belongs to the team, and return it. If it does not, tell the user."""
    here = context.checkout_if_any
    if here is None:
        return None
    try:
        if here.namespace() == namespace:
            if here.outer.tree():
                worktree_setup.tell_hub_of_all(context, here)
            return here
    except CheckoutError as error:
        output.message(f"note: {error}")
        return None
    if not context.json:
        output.message(
            f"note: this repository does not belong to {namespace}. To add it on this machine: "
            f"git config synapse.namespace {texts.shell(namespace)} && synapse-git install"
        )
    return None
