"""Include in an agent's commit the changes that the agent has made only in the index.

Commands such as `git rm --cached` and `git add --chmod` change no file, so the edit history does not see them.
"""

import os
import stat
from collections.abc import Collection, Sequence
from contextlib import suppress

from synapse_git.changes.commit.committing import Part
from synapse_git.changes.uncommitted import index_only
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork, matches
from synapse_git.changes.uncommitted.index_only import IndexChange
from synapse_git.history.lines.writers import Chosen, Writer
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, FileState, Stamp


def added_to(
    parts: Sequence[Part], work: CheckoutChanges, chosen: Chosen, pathspecs: Collection[str] = ()
) -> list[Part]:
    """Return ``parts`` plus the index-only changes of the ``chosen`` agents. Raises: CheckoutError.

    If a file is being removed from Git, that removal replaces any edit of the file.
    """
    by_path = {part.file.path: part for part in parts}
    for path, (agent, change) in sorted(index_only.by_agents(work).items()):
        writer = Writer((agent,))
        if not chosen(writer) or not matches(path, pathspecs):
            continue
        # Mode 0 means that the file is no longer tracked. If the file stays tracked and has uncommitted edits, those
        # are committed in the usual way, by who wrote each line. `committing` then applies the staged mode.
        if not change.mode or not work.file(path):
            with suppress(FileNotFoundError):
                by_path[path] = _part(work, path, change, writer)
    return list(by_path.values())


def _part(work: CheckoutChanges, path: str, change: IndexChange, writer: Writer) -> Part:
    """Return a `Part` for an index-only change, as a change to the whole file.

    As with other parts, the commit takes the file's current content.
    """
    full = work.tree.full(path)
    status = os.lstat(full)
    copy = Copy(status.st_mode, status.st_size) if change.mode else Copy()
    state = FileState(copy, Stamp(), Ownership(whole=frozenset({writer})), status.st_mtime, change.base)
    # Only a symlink gets a content here. For a regular file, None means that the content is read from the worktree.
    target = os.fsencode(os.readlink(full)) if stat.S_ISLNK(copy.mode) else None
    # `list` and `dict` stand in for the callbacks that describe the other changed files. They return empty results.
    file = FileWork(path, state, change.mode, lambda _: target, list, list, dict, list)
    file.content = target
    return Part(file, Blob(change.mode, target), partial=False, is_recorded=False)
