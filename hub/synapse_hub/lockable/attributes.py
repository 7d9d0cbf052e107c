"""Decide which files are lockable, for a checkout or a commit. Start at `LockableAttribute.lockable`.

The base branch decides, so that an older branch follows the team's present rules. A file is also lockable where the
attribute has been added since the merge base. Methods may raise `CheckoutError`.
"""

from collections.abc import Callable, Collection
from functools import partial

from synapse_git.base import files
from synapse_git.repo import lockable_files
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.lockable_files import AttributesFiles

type Lookup = Callable[[Collection[str]], set[str]]
"""Returns the lockable ones of some paths."""


def cached(lookup: Lookup) -> Lookup:
    """Return a function that asks ``lookup`` only once about each path."""
    known: dict[str, bool] = {}

    def ask(paths: Collection[str]) -> set[str]:
        if unknown := [path for path in paths if path not in known]:
            lockable = lookup(unknown)
            known.update((path, path in lockable) for path in unknown)
        return {path for path in paths if known[path]}

    return ask


class LockableAttribute:
    """The answers for the commits of the clone of ``here``. Commits with the same attributes files share them."""

    def __init__(self, here: Checkout) -> None:
        self._here = here
        self._lookups: dict[AttributesFiles, Lookup] = {}
        self._stamps: list[files.Stamp] = []

    def lockable(self, paths: Collection[str], base: str, fork: str, own: Lookup | None) -> set[str]:
        """Return the lockable ``paths`` of a place. ``own`` is the place's own answer, if that may differ."""
        by_base = self.in_commit(base)(paths) if paths else set()
        only_here = own(set(paths) - by_base) if own else set()
        return by_base | (only_here and only_here - self.in_commit(fork)(only_here))

    def forget_outdated(self) -> None:
        """Drop all answers if the user's or the clone's own attributes file has changed."""
        paths = lockable_files.untracked_attributes_files(self._here.root, self._here.git_dir)
        if (stamps := [*map(files.stamp, paths)]) != self._stamps:
            self._stamps, self._lookups = stamps, {}

    def in_commit(self, commit: str) -> Lookup:
        tracked = lockable_files.attributes_files(self._here.common_dir, commit)
        return self._lookups.setdefault(tracked, cached(partial(lockable_files.as_of, self._here, tracked)))
