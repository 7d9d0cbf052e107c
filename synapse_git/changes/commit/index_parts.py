"""Add the changes that only the index has to the commit of the agent that has staged them."""

from __future__ import annotations

import os
import stat
from collections.abc import Collection, Sequence
from contextlib import suppress

from synapse_git.changes.commit.committing import Part
from synapse_git.changes.uncommitted import index_only
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work, matches
from synapse_git.changes.uncommitted.index_only import IndexChange
from synapse_git.history.lines.writers import Chosen, Writer
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, FileState, Stamp


def added_to(parts: Sequence[Part], work: Work, chosen: Chosen, pathspecs: Collection[str] = ()) -> list[Part]:
    """Return ``parts`` with those changes. An edit of a file that leaves Git stays out. Raises: CheckoutError."""
    by_path = {part.file.path: part for part in parts}
    for path, (agent, change) in sorted(index_only.by_agents(work).items()):
        writer = Writer((agent,))
        if not chosen(writer) or not matches(path, pathspecs):
            continue
        # A file with uncommitted lines goes in by their owners, and gets its staged mode then.
        if not change.mode or not work.file(path):
            with suppress(FileNotFoundError):
                by_path[path] = _part(work, path, change, writer)
    return list(by_path.values())


def _part(work: Work, path: str, change: IndexChange, writer: Writer) -> Part:
    """Describe the change as one to the whole file. Like any other, the file goes in as it is now."""
    full = work.tree.full(path)
    status = os.lstat(full)
    copy = Copy(status.st_mode, status.st_size) if change.mode else Copy()
    state = FileState(copy, Stamp(), Ownership(whole=frozenset({writer})), status.st_mtime, change.base)
    target = os.fsencode(os.readlink(full)) if stat.S_ISLNK(copy.mode) else None
    file = FileWork(path, state, change.mode, lambda _: target, list, list, dict, list)
    file.content = target
    return Part(file, Blob(change.mode, target), partial=False, is_recorded=False)
