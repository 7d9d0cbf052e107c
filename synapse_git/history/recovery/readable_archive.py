"""An `Archive` that brings back only the files that the calling process may read."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.read_access import ReadAccess
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.recovery.recover import Announce, Archive, CheckWrite
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version


class ReadableArchive(Archive):
    """All versions are listed. Loading one raises `CheckoutError` if its file is denied.

    A version can come back in another worktree than it was in, so both places are checked.
    """

    def __init__(
        self,
        store: Store,
        common_dir: str,
        access: ReadAccess,
        announce: Announce | None,
        check_write: CheckWrite | None,
    ) -> None:
        super().__init__(store, common_dir, announce, check_write)
        self._access = access

    def lost(
        self, wanted: Callable[[Version], bool] = lambda _: True, *, generated: bool = False, loss: LossId | None = None
    ) -> list[Version]:
        return [*map(self._guarded, super().lost(wanted, generated=generated, loss=loss))]

    def versions(self, root: str, path: str) -> list[Version]:
        return [*map(self._guarded, super().versions(root, path))]

    def _guarded(self, version: Version) -> Version:
        return version._replace(load=partial(self._load, version))

    def _load(self, version: Version) -> bytes | None:
        self._access.check(version.root, version.path)
        if self._access.in_sandbox and not os.path.lexists(version.full) and self._may_be_a_secret(version.path):
            raise CheckoutError(
                f"it is an ignored file that no agent deleted, and this sandbox may deny it. {texts.outside_sandbox()}"
            )
        return version.load()

    def _may_be_a_secret(self, path: str) -> bool:
        """A Linux sandbox masks only paths that exist. An agent in it cannot delete a masked file."""
        entries = [stored.entry for stored in self.store.entries_in_any_worktree(path)]
        deletion = next((entry for entry in entries if not entry.after.mode), None)
        return any(entry.ignored for entry in entries) and not (deletion and deletion.writer.agents)
