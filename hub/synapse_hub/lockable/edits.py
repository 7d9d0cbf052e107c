"""Read the uncommitted changes of one checkout, without storing anything in its repository. Start at `Edits`.

First `Edits.ask_git` finds out which files may have changed. Then `Edits.read` hashes and compares some of them.
Paths are Git's. Methods may raise `CheckoutError` and `OSError`.
"""

import time
from collections.abc import Collection
from functools import partial

from synapse_git.base import files, os_paths
from synapse_git.repo import git, lockable_files, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable import attributes, checkout_status, hashing
from synapse_hub.lockable.attributes import Lookup
from synapse_hub.lockable.checkout_status import CheckoutStatus, GitStamp
from synapse_hub.lockable.file_edits import FileStates, UncommittedFile
from synapse_hub.lockable.hashing import HashedFile

_LIST_UNTRACKED = ("ls-files", "-z", "--others", "--exclude-standard", "--")
_INDEX_TO_HEAD_S = 0.3


class GitIsWriting(Exception):
    """Git may be replacing the checkout's files. Until it has finished, they would look like somebody's edits."""


class Edits:
    """Remembers what Git last said about a checkout, so that a save costs only a look at the saved file."""

    def __init__(self, here: Checkout) -> None:
        self.here = here
        self._lockable = _cached_attributes(here)
        self._last_status: CheckoutStatus | None = None
        self._hashed: dict[str, HashedFile] = {}

    def lockable(self, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that the checkout's own attributes make lockable."""
        return self._lockable(paths)

    def stamp(self) -> object:
        """Return a value that changes with HEAD, the index, and each file that `read` has hashed."""
        return GitStamp.of(self.here), [files.stamp(os_paths.full(self.here.root, path)) for path in self._hashed]

    def ask_git(self, saved: Collection[str] | None) -> CheckoutStatus:
        """Find out which files may have changed. ``saved`` has the paths to check, and None stands for all.

        Raises: GitIsWriting.
        """
        # If this call fails, its `saved` is lost. So the next one must not build on the last status.
        last, self._last_status = self._last_status, None
        stamp = GitStamp.of(self.here)
        # In a slow pull, the files differ from HEAD until the last has arrived.
        if stamp.is_locked:
            raise GitIsWriting
        if last and last.stamp == stamp:
            status = checkout_status.updated(self.here, last, saved)
            may_have_new_attributes = saved is None or any(path.endswith(".gitattributes") for path in saved)
        else:
            status = checkout_status.read(self.here, stamp)
            may_have_new_attributes = True
        if may_have_new_attributes:
            self._lockable = _cached_attributes(self.here)
        self._check_unchanged(status)
        self._last_status = status
        return status

    def read(
        self, status: CheckoutStatus, select: Lookup, new_files: Collection[str], known_blobs: Collection[str]
    ) -> list[UncommittedFile]:
        """List the edits of the files that ``select`` returns. Raises: GitIsWriting.

        Args:
            new_files: the files that count even if they are untracked.
            known_blobs: the blobs of the edits that were found before.
        """
        tracked = status.staged.keys() | status.touched.keys()
        selected = select(tracked.union(new_files))
        to_hash = selected.intersection(status.touched) | self._untracked_among(selected - tracked)
        self._hashed = hashing.rehash(self.here, to_hash, earlier=self._hashed)

        all_states = {path: FileStates.of(path, status, self._hashed.get(path)) for path in selected}
        staged_blobs = {states.in_index.oid for states in all_states.values() if states.is_staged}
        if not staged_blobs.issubset(known_blobs):
            self._wait_for_running_switch()
        edits = [*self._edits_of(path, states) for path, states in all_states.items()]
        self._check_unchanged(status)
        return edits

    def _edits_of(self, path: str, states: FileStates) -> list[UncommittedFile]:
        edits = [unstaged] if (unstaged := states.unstaged_edit()) else []
        if states.is_staged:
            edits.append(states.staged_edit(at=hashing.changed_at(self.here.root, path)))
        return edits

    def _check_unchanged(self, status: CheckoutStatus) -> None:
        if GitStamp.of(self.here) != status.stamp:
            raise GitIsWriting

    def _wait_for_running_switch(self) -> None:
        """Give a `git switch` the time to move HEAD, so that `_check_unchanged` notices it.

        It writes the files, then the index, then HEAD, and holds no lock between the last two steps. Meanwhile, the
        other branch's files look like newly staged edits.
        """
        age_s = time.time() - files.written_at(f"{self.here.git_dir}/index")
        if 0 <= age_s < _INDEX_TO_HEAD_S:
            time.sleep(_INDEX_TO_HEAD_S - age_s)

    def _untracked_among(self, paths: set[str]) -> set[str]:
        """Return the ``paths`` that exist, and are neither tracked nor ignored."""
        if not paths:
            return set()
        listed = uncommitted.ask(self.here.root, [*_LIST_UNTRACKED, *uncommitted.specs(paths)])
        return paths.intersection(git.fields(listed))


def _cached_attributes(here: Checkout) -> Lookup:
    return attributes.cached(partial(lockable_files.among, here))
