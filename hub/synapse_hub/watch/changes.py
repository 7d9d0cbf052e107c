"""What has changed in a checkout since somebody looked last, told by the copies that are kept of it."""

from __future__ import annotations

import os
import time
from collections.abc import Collection, Iterator
from typing import NamedTuple

from synapse_git import backups, checkout, repo_paths, uncommitted
from synapse_git.backups import Copies, Copy
from synapse_git.files import written_at

# A lock file older than this was left behind by a Git that died.
_STALE_LOCK_S = 60.0
# After it has written the index, Git moves HEAD.
_MOMENT_S = 0.1
_PATIENCE_S = 1.0
_LOCKS = ("index.lock", "HEAD.lock")
_OPERATIONS = ("MERGE_HEAD", "CHERRY_PICK_HEAD", "REVERT_HEAD", "SQUASH_MSG", "rebase-merge", "rebase-apply")
_STOPS = ("MERGE_HEAD", "CHERRY_PICK_HEAD", "REVERT_HEAD", "REBASE_HEAD")

DIFFERS, GONE, RESTORED, COMMITTED = "differs", "gone", "restored", "committed"


class Change(NamedTuple):
    """``path``: from the root of the outermost checkout, as Git has it. ``at``: Unix seconds.

    ``state``: it differs from HEAD, is gone, or is as HEAD has it again: since its content was put back, or since HEAD
    has moved to it. ``content``: any name for what is there now.
    """

    path: str
    at: float
    state: str
    content: str = ""


class Tree:
    """One checkout, or a submodule of one: ``prefix`` is where it lies in that."""

    def __init__(self, root: str, git_dir: str, prefix: str = "") -> None:
        self.root = root
        self.git_dir = git_dir
        self.prefix = prefix
        self._copies = Copies(checkout.shared(git_dir), git_dir)
        self._last = self._copies.last()
        self.complete = True
        self.problem = ""

    def submodule(self, path: str) -> Tree | None:
        for directory in list(repo_paths.upwards(os.path.dirname(path)))[:-1]:
            root = f"{self.root}/{directory}"
            if os.path.lexists(f"{root}/.git"):
                git_dir = checkout.at(root)
                inside = git_dir.startswith(f"{checkout.shared(self.git_dir)}/modules/")
                return Tree(root, git_dir, f"{directory}/") if inside else None
        return None

    def exists(self) -> bool:
        return os.path.lexists(f"{self.root}/.git")

    def busy(self, waited_s: float) -> bool:
        """Is Git in the midst of moving files, index or HEAD? ``waited_s``: since that was asked first."""
        now = time.time()
        if any(now - written_at(f"{self.git_dir}/{name}") < _STALE_LOCK_S for name in _LOCKS):
            return True
        return waited_s < _PATIENCE_S and 0 <= now - written_at(f"{self.git_dir}/index") < _MOMENT_S

    def head(self) -> tuple[float, ...]:
        """Changes whenever HEAD may have moved."""
        return tuple(written_at(f"{self.git_dir}/{name}") for name in ("HEAD", "logs/HEAD", "reftable/tables.list"))

    def look(self, touched: Collection[str] = ()) -> list[Change]:
        """Keep a copy, and tell what has changed since the last look; at first, all that differs from HEAD.

        ``touched``: if given, nothing else was. Raises: CheckoutError.
        """
        old = self._last or Copy(0.0, "", "", "", "", {}, {})
        new = self._copies.keep(self.root, "", [path.removeprefix(self.prefix) for path in touched])
        self._last, self.complete, self.problem = new, new.complete, new.problem
        found = [*self._written(old, new), *self._gone(old, new), *self._finished(old, new)]
        return [change._replace(path=self.prefix + change.path) for change in found]

    def _written(self, old: Copy, new: Copy) -> Iterator[Change]:
        # What an operation leaves is nobody's edit: it ends in a commit, which is judged.
        busy = any(os.path.lexists(f"{self.git_dir}/{name}") for name in _OPERATIONS)
        stopped = max(written_at(f"{self.git_dir}/{name}") for name in _STOPS)
        for path, file in new.files.items():
            before = old.files.get(path)
            if before and (before.mode, _content(before)) == (file.mode, _content(file)):
                continue
            untouched = file.changed_at <= old.at
            edited = stopped and file.changed_at > stopped + _MOMENT_S
            if (busy and not file.new and not edited) or (untouched and old.head != new.head):
                continue
            at = self._arrived_at(path, old.at, new.at) if untouched else file.changed_at
            yield Change(path, at, DIFFERS, _content(file))

    def _gone(self, old: Copy, new: Copy) -> Iterator[Change]:
        for path in new.gone.keys() - old.gone.keys():
            yield Change(path, new.gone[path], GONE)
        for path in old.files.keys() - new.files.keys() - new.gone.keys():
            if not os.path.lexists(self._full(path)) and old.head == new.head:
                yield Change(path, uncommitted.directory_changed_at(self._full(path)), GONE)

    def _finished(self, old: Copy, new: Copy) -> Iterator[Change]:
        """What is as HEAD has it, or ignored by now."""
        for path in (old.files.keys() | old.gone.keys()) - new.files.keys() - new.gone.keys():
            found = uncommitted.blob_at(self._full(path))
            if old.head != new.head or (path in old.files and found == old.files[path].blob):
                yield Change(path, new.at, COMMITTED)
            elif found:
                yield Change(path, _changed_at(self._full(path)), RESTORED, found)

    def _arrived_at(self, path: str, after: float, now: float) -> float:
        """When a file came that is older: with a directory that was moved here."""
        above = [_changed_at(self._full(directory)) for directory in repo_paths.upwards(os.path.dirname(path))]
        return min((at for at in above if at > after), default=now)

    def _full(self, path: str) -> bytes:
        return os.fsencode(self.root) + b"/" + repo_paths.to_bytes(path)


def _content(file: backups.File) -> str:
    """A file that is not kept goes by its time."""
    return file.blob or str(file.changed_at)


def _changed_at(path: str | bytes) -> float:
    try:
        return os.lstat(path).st_ctime
    except OSError:
        return 0.0
