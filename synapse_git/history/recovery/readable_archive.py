"""Keep `recover` from restoring a file that the calling process may not read, such as a secret in a sandbox."""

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
    """An `Archive` that lists all versions, but raises `CheckoutError` on loading a version of a denied file.

    A version can be restored into another worktree than the one it came from, so its path is checked in both.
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
        """Return true if the missing file was ignored by Git, and no agent made its latest deletion.

        A Linux sandbox masks only paths that exist, so there is no way to see whether it would deny a missing file. But
        a sandboxed agent cannot delete a masked file. So a file that an agent has deleted was not masked.
        """
        entries = [stored.entry for stored in self.store.entries_in_any_worktree(path)]
        deletion = next((entry for entry in entries if not entry.after.mode), None)
        return any(entry.ignored for entry in entries) and not (deletion and deletion.writer.agents)
