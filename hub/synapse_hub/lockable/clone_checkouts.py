"""Keep an `ObservedCheckout` for each checkout of one clone, and answer the hooks' questions about them.

Checkouts are identified by the real path of their git dir. Other paths are Git's. Methods may raise `SynapseError` and
`OSError`.
"""

import os
from collections.abc import Callable, Collection, Sequence

from synapse_git.repo import temporary_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.checkout_reader import CheckoutReader
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.observed_checkout import ObservedCheckout
from synapse_hub.lockable.scope import ObservedFiles
from synapse_hub.lockable.unmerged_commits import BasedCommit


class CloneCheckouts:
    """The checkouts of one clone. ``open_checkout`` takes a root.

    Attributes:
        by_git_dir: the observed checkouts. Other threads read this, so it is replaced and never changed in place.
    """

    def __init__(self, observed: ObservedFiles, open_checkout: Callable[[str], Checkout]) -> None:
        self.by_git_dir: dict[str, ObservedCheckout] = {}
        self._observed = observed
        self._open_checkout = open_checkout

    # ---- a pass ----

    def follow(self, refs: CloneRefs, stored_changes: Sequence[UnmergedChange]) -> None:
        """Switch to newly read ``refs``. Until its next update, each checkout has its ``stored_changes``."""
        uncommitted = [change for change in stored_changes if not change.place.is_committed]
        by_git_dir = {}
        for git_dir, head in _observed_heads(refs).items():
            known = self.by_git_dir.get(git_dir)
            checkout = known or ObservedCheckout(CheckoutReader(git_dir, self._observed, self._open_checkout), head)
            checkout.move_to(head, [change for change in uncommitted if change.place.git_dir == git_dir])
            by_git_dir[git_dir] = checkout
        self.by_git_dir = by_git_dir

    def update(self, view: CloneView, hints: Hints) -> None:
        """Bring `changes` up to date, and add new versions to the ledger."""
        for git_dir, checkout in self.by_git_dir.items():
            checkout.update(view, hints.of_checkout(git_dir))

    def forget_files(self) -> None:
        """Have the next update ask Git about all files, since hints were lost."""
        for checkout in self.by_git_dir.values():
            checkout.reader.expire(ask_about_all_files=True)

    # ---- what the last pass has found ----

    def changes(self) -> list[UnmergedChange]:
        return [*checkout.changes for checkout in self.by_git_dir.values()]

    def get(self, here: Checkout) -> ObservedCheckout | None:
        return self.by_git_dir.get(os.path.realpath(here.git_dir))

    @property
    def has_unreadable(self) -> bool:
        return any(checkout.reader.has_failed for checkout in self.by_git_dir.values())

    def lockable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that are lockable in a checkout, which may be one that is not observed."""
        checkout = self.get(here)
        return self._observed.lockable_now(here, checkout.head if checkout else None, paths)

    def has_only_merged_versions(self, root: str, path: str) -> bool:
        """Return true if a file differs from HEAD, but the base has had its change, as after ``git reset --soft``."""
        with_path = [one.reader.opened for one in self.by_git_dir.values() if path in one.merged_paths]
        return any(here.root == os.path.realpath(root) for here in with_path if here)


def _observed_heads(refs: CloneRefs) -> dict[str, BasedCommit]:
    """Find the base of each checkout's HEAD. A checkout that has none, or is temporary, is left out."""
    if not refs.has_main:
        return {}
    heads = {}
    for git_dir, tip in refs.heads.items():
        if temporary_worktrees.is_marked(git_dir) or not tip.commit:
            continue
        if head := refs.merge_bases.of(tip.ref, tip.commit):
            heads[git_dir] = head
    return heads
