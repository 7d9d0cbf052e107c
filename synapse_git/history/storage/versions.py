"""The earlier contents of files, from the history and from what earlier releases kept, in one form."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.files import open_file
from synapse_git.history.lines.writers import YOU, names
from synapse_git.history.storage import quarantine
from synapse_git.history.storage.blobs import blob_id, stream_id
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.store import Store, Stored


class Version(NamedTuple):
    """What stood at ``path`` in the worktree at ``root`` until the time ``until``. ``load`` gives the content, or None.

    ``stored``: the entry that took it away, if it comes from the history.
    ``steps``: all entries of that loss, oldest first. ``base``: HEAD's version before it, as in `FileState`.
    ``replaces``: if it may be written only over one content, the id of that; '' for no file.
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
        """What the loss left in its place."""
        return self.steps[-1].entry.after if self.steps else None

    @property
    def full(self) -> str:
        return f"{self.root}/{os.fsdecode(repo_paths.to_bytes(self.path))}"

    @property
    def is_kept(self) -> bool:
        """Can it be brought back? A deletion needs no copy."""
        return not self.copy.mode or bool(self.copy.blob)

    @property
    def writer(self) -> str:
        """Who took it away, '' if that is not known."""
        return self.stored.entry.writer.name if self.stored else ""

    @property
    def was_undone(self) -> bool:
        """Did `undo` take it away? That may have changed only the executable bit."""
        return bool(self.stored and self.stored.entry.undone)

    @property
    def owners(self) -> list[str]:
        return [name or YOU for name in names(self.stored.entry.owners)] if self.stored else []

    def is_as_left(self) -> bool:
        """Has nobody written the file after the loss?"""
        return self.left is not None and matches(self.left, self.full)

    def stands_at(self, full: str) -> bool:
        """Is this what the file has now?"""
        if not (self.is_kept and matches(self.copy, full)):
            return False
        return not (self.was_undone and self.copy.mode) or not (os.lstat(full).st_mode ^ self.copy.mode) & stat.S_IXUSR


def matches(copy: Copy, full: str) -> bool:
    """Is the file as ``copy`` says? Of one that was never read, only the size is known."""
    try:
        found = os.lstat(full)
        if not copy.mode or found.st_size != copy.size or stat.S_ISDIR(found.st_mode):
            return not copy.mode and stat.S_ISDIR(found.st_mode)
        if stat.S_ISLNK(found.st_mode):
            return blob_id(os.readlink(os.fsencode(full))) == copy.blob
        with open_file(full) as file:
            return not copy.blob or copy.outdated or stream_id(file, found.st_size) == copy.blob
    except (FileNotFoundError, NotADirectoryError):
        return not copy.mode
    except OSError:
        return False


def removed(store: Store, *, generated: bool = False) -> Iterator[Version]:
    """What each loss or removal took, unless that is back; newest first. ``generated``: also what is not listed."""
    roots = {one.id: one.root for one in store.worktrees()}
    for one in store.removals():
        if one.entry.correction and not generated:
            continue
        is_wanted = generated or not (_is_generated(one.entry) or one.entry.deliberate)
        if one.entry.before and (one.entry.victims or (is_wanted and _is_listed_removal(one.entry))):
            version = before(store, roots[one.worktree], one)
            if not version.branch and not os.path.lexists(f"{version.root}/.git"):
                version = version._replace(branch=_last_branch(store, one))
            yield version


def _last_branch(store: Store, one: Stored) -> str:
    """Once a worktree is removed, only earlier entries know its branch."""
    earlier = store.entry_before(one)
    return earlier.entry.branch if earlier else ""


def before(store: Store, root: str, one: Stored) -> Version:
    """What ``one`` replaced."""
    entry, copy = one.entry, one.entry.before or Copy()
    reason = "put into the stash" if entry.stashed and not entry.lost else _reason(entry)
    load = partial(store.blobs.get, copy.blob)
    base = entry.base if entry.base or entry.rebased else entry.at_head or ""
    return Version(root, one.path, copy, entry.at, entry.branch, reason, load, one, (one,), base)


def recorded(store: Store, entries: Iterable[Stored], now: float) -> Iterator[Version]:
    """Every content that ``entries`` kept. They must be all entries of their files, newest first."""
    roots = {one.id: one.root for one in store.worktrees()}
    following: dict[tuple[int, str], Entry] = {}
    seen: set[tuple[int, str, float]] = set()
    for one in entries:
        entry, later = one.entry, following.get((one.worktree, one.path))
        following[one.worktree, one.path] = entry
        for copy, ended_by in ((None if entry.clean else entry.after, later), (entry.before, entry)):
            if copy and copy.mode and copy.blob and not copy.outdated and (one.worktree, one.path, copy.at) not in seen:
                seen.add((one.worktree, one.path, copy.at))
                until, reason = (ended_by.at, _reason(ended_by)) if ended_by else (now, "")
                load = partial(store.blobs.get, copy.blob)
                yield Version(roots[one.worktree], one.path, copy, until, entry.branch, reason, load)


def quarantined(common_dir: str) -> Iterator[Version]:
    for entry in quarantine.with_content(common_dir):
        with suppress(OSError):
            content = entry.content()
            copy = Copy(stat.S_IFREG | entry.mode, len(content), blob_id(content), entry.at)
            reason = f"quarantined, written by {entry.writer or 'unknown'}"
            yield Version(os.path.realpath(entry.root), entry.path, copy, entry.at, "", reason, entry.content)


def _is_generated(entry: Entry) -> bool:
    """An ignored file that appeared during a command may be the person's save, so its deletion is listed."""
    rewritten = entry.ignored and bool(entry.after.mode) and all(owner.is_guess for owner in entry.owners)
    return entry.is_disposable or rewritten


def _is_listed_removal(entry: Entry) -> bool:
    # Who restores a file that they had deleted does not want `recover` to delete it again.
    is_restored = entry.before is not None and not entry.before.mode and not entry.undone and not entry.stashed
    return entry.removal and not entry.was_by_git and not is_restored


def _reason(entry: Entry) -> str:
    if entry.undone_writer:
        return "before an undo"
    return f"before {entry.reason} by {entry.writer.name}" if entry.reason and entry.writer.agents else entry.reason
