"""Present earlier contents of files as `Version` objects, from the entries of the edit history.

A "loss" is a change that removed somebody's uncommitted changes, which survive nowhere else. A "removal" is a change
that deleted, reset or overwrote a file, whether or not that was a loss.
"""

import os
import stat
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.files import open_file
from synapse_git.history.lines.writers import YOU, names
from synapse_git.history.storage.blobs import blob_id, stream_id
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.store import Store, Stored


class Version(NamedTuple):
    """The content that ``path`` had in the worktree at ``root``, until the Unix time ``until``.

    Attributes:
        load: returns the content, or None if it is not available.
        stored: the history entry that replaced this version, if the version is listed as lost or removed.
        steps: all entries that belong to that loss, oldest first.
        base: HEAD's version before the loss, in the form of `FileState.base`.
        replaces: if not None, this version may be written only over the content with this id. '' means no file.
    """

    root: str
    path: str
    copy: Copy
    until: float
    branch: str
    reason: str
    load: Callable[[], bytes | None]
    stored: Stored | None = None
    steps: tuple[Stored, ...] = ()
    base: str = ""
    replaces: str | None = None

    @property
    def left(self) -> Copy | None:
        """The file as it was right after the loss, or None if that is not recorded."""
        return self.steps[-1].entry.after if self.steps else None

    @property
    def full(self) -> str:
        return f"{self.root}/{os.fsdecode(repo_paths.to_bytes(self.path))}"

    @property
    def is_kept(self) -> bool:
        """True if this version can be restored: the history has its content, or it is a deletion, which needs none."""
        return not self.copy.mode or bool(self.copy.blob)

    @property
    def writer(self) -> str:
        """The name of the writer who replaced this version, or '' if that is unknown."""
        return self.stored.entry.writer.name if self.stored else ""

    @property
    def was_undone(self) -> bool:
        """True if `undo` replaced this version. The undo may have changed only the executable bit."""
        return bool(self.stored and self.stored.entry.undone)

    @property
    def owners(self) -> list[str]:
        return [name or YOU for name in names(self.stored.entry.owners)] if self.stored else []

    def is_as_left(self) -> bool:
        """Return true if the file is still as it was right after the loss."""
        return self.left is not None and matches(self.left, self.full)

    def stands_at(self, full: str) -> bool:
        """Return true if the file at the path ``full`` currently has this version."""
        if not (self.is_kept and matches(self.copy, full)):
            return False
        # An undo may have changed only the executable bit, so after an undo that bit has to match too.
        if not (self.was_undone and self.copy.mode):
            return True
        return not (os.lstat(full).st_mode ^ self.copy.mode) & stat.S_IXUSR


def matches(copy: Copy, full: str) -> bool:
    """Return true if the file at ``full`` matches ``copy``. If the content was never read, compare only the size."""
    try:
        status = os.lstat(full)
        if not copy.mode or status.st_size != copy.size or stat.S_ISDIR(status.st_mode):
            # A directory counts as no file.
            return not copy.mode and stat.S_ISDIR(status.st_mode)
        if stat.S_ISLNK(status.st_mode):
            return blob_id(os.readlink(os.fsencode(full))) == copy.blob
        with open_file(full) as file:
            return not copy.blob or copy.outdated or stream_id(file, status.st_size) == copy.blob
    except FileNotFoundError, NotADirectoryError:
        return not copy.mode
    except OSError:
        return False


def removed(store: Store, *, generated: bool = False) -> Iterator[Version]:
    """Yield the version that each loss or removal replaced, newest first, unless it has been restored.

    If ``generated`` is true, also yield versions that are normally not listed, such as generated files and lines that
    were removed on purpose.
    """
    roots = {worktree.id: worktree.root for worktree in store.worktrees()}
    for stored in store.removals():
        # In a ``correction``, the user has removed an agent's lines on purpose. In a ``deliberate`` entry, an edit has
        # quoted the user's lines and removed them.
        if stored.entry.correction and not generated:
            continue
        is_wanted = generated or not (_is_generated(stored.entry) or stored.entry.deliberate)
        if stored.entry.before and (stored.entry.victims or (is_wanted and _is_listed_removal(stored.entry))):
            version = before(store, roots[stored.worktree], stored)
            if not version.branch and not os.path.lexists(f"{version.root}/.git"):
                version = version._replace(branch=_last_branch(store, stored))
            yield version


def _last_branch(store: Store, stored: Stored) -> str:
    """Return the branch in the file's previous entry. Only earlier entries name a removed worktree's branch."""
    earlier = store.entry_before(stored)
    return earlier.entry.branch if earlier else ""


def before(store: Store, root: str, one: Stored) -> Version:
    """Return the version of the file that the entry ``one`` replaced."""
    entry, copy = one.entry, one.entry.before or Copy()
    reason = "put into the stash" if entry.stashed and not entry.lost else _reason(entry)
    load = partial(store.blobs.get, copy.blob)
    # If the entry has no ``base`` and HEAD's version did not change (``rebased``), use HEAD's version at the time of
    # the entry.
    base = entry.base if entry.base or entry.rebased else entry.at_head or ""
    return Version(root, one.path, copy, entry.at, entry.branch, reason, load, one, (one,), base)


def recorded(store: Store, entries: Iterable[Stored], now: float) -> Iterator[Version]:
    """Yield each version whose content ``entries`` have stored.

    ``entries`` must be ordered newest first, and must include all entries of each file that they mention.
    """
    roots = {worktree.id: worktree.root for worktree in store.worktrees()}
    following: dict[tuple[int, str], Entry] = {}
    seen: set[tuple[int, str, float]] = set()
    for stored in entries:
        entry, later = stored.entry, following.get((stored.worktree, stored.path))
        following[stored.worktree, stored.path] = entry
        # An entry has up to two versions: its result, which the file's next entry replaced, and the version before it.
        for copy, ended_by in ((None if entry.clean else entry.after, later), (entry.before, entry)):
            if not (copy and copy.mode and copy.blob) or copy.outdated:
                continue
            if (stored.worktree, stored.path, copy.at) not in seen:
                seen.add((stored.worktree, stored.path, copy.at))
                until, reason = (ended_by.at, _reason(ended_by)) if ended_by else (now, "")
                load = partial(store.blobs.get, copy.blob)
                yield Version(roots[stored.worktree], stored.path, copy, until, entry.branch, reason, load)


def _is_generated(entry: Entry) -> bool:
    """Return true if the content that ``entry`` replaced seems to be a program's output."""
    # An ignored file that appeared while a command ran is probably output, but the user may have saved it. So only a
    # rewrite of such a file counts as generated, and its deletion is still listed.
    rewritten = entry.ignored and bool(entry.after.mode) and all(owner.is_guess for owner in entry.owners)
    return entry.is_disposable or rewritten


def _is_listed_removal(entry: Entry) -> bool:
    # A writer who deletes a file and then restores it does not want `recover` to delete it again.
    is_restored = entry.before is not None and not entry.before.mode and not entry.undone and not entry.stashed
    # ``was_by_git`` means that the file only had changes from a merge, cherry-pick or rebase.
    return entry.removal and not entry.was_by_git and not is_restored


def _reason(entry: Entry) -> str:
    if entry.undone_writer:
        return "before an undo"
    return f"before {entry.reason} by {entry.writer.name}" if entry.reason and entry.writer.agents else entry.reason
