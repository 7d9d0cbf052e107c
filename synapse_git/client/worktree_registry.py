"""Register worktrees with the hub (our background server), so that agents can claim files in them."""

import os
from collections.abc import Callable
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.client.caller import Caller


class WorktreeRegistry:
    """A helper that registers the running command's worktree.

    Args:
        layers_of: returns the kinds of protection, such as our Git hooks, that are installed at a worktree's root.
        say: shows a note to the user.
    """

    def __init__(self, caller: Caller, layers_of: Callable[[str], list[str]], say: Callable[[str], None]) -> None:
        self._caller = caller
        self._layers_of = layers_of
        self._say = say

    def ensure_listed(self, here: Checkout) -> None:
        """Make sure that the hub knows the worktree and its current path. Call this before claiming anything in it.

        A copy of a checkout, as from ``cp -r``, starts with the original's ids. If the original still exists, the copy
        gets new ids, so that the two do not share their claims.

        Raises: SynapseError.
        """
        # A submodule is registered as its outermost superproject, `outer`. Any other checkout is its own `outer`.
        outer = here.outer
        if worktree_id := outer.tree():
            for known in self._caller.query("/v2/worktrees", worktree=worktree_id).document["worktrees"]:
                root = repo_paths.from_wire(known["root"])
                if root == outer.root and known["namespace"] == outer.namespace():
                    return
                with suppress(CheckoutError):
                    self._separate_copy(outer, checkout.find(root, self._caller.env))
        self.register(here)

    def register(self, here: Checkout) -> None:
        """Tell the hub about the worktree. Raises: SynapseError."""
        outer = here.outer
        namespace = outer.namespace(create=True)
        body = {
            "worktree": outer.tree(create=True),
            "root": repo_paths.to_wire(outer.root),
            "repository": os.fsencode(outer.common_dir).decode("utf-8", "replace"),
            "namespace": namespace,
            "branch": checkout.branch(outer.git_dir),
            "agent": self._caller.agent,
            "layers": self._layers_of(outer.root),
        }
        # If the checkout's project (its "namespace") has changed, tell the user what became of its claims.
        if moved := texts.relocation(self._caller.command("/v2/worktrees", body).document, namespace):
            self._say(f"note: {moved}")

    def _separate_copy(self, outer: Checkout, original: Checkout) -> None:
        """Give ``outer`` new ids if it has the same ids as ``original``, but is a different checkout."""
        if original.tree() != outer.tree() or os.path.samefile(original.git_dir, outer.git_dir):
            return
        # Without an id as its argument, `put` stores a new random id.
        checkout_ids.put(outer.git_dir, "worktree")
        if original.namespace() == outer.namespace() and not os.path.samefile(original.common_dir, outer.common_dir):
            checkout_ids.put(outer.common_dir, "repository")
        self._say(f"note: this is a copy of {original.root}, so what is claimed there is not claimed here")
