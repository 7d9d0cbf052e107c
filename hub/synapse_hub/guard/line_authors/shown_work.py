"""Summarise somebody's uncommitted changes as `ShownFile`s, for a request for the user's approval.

If an agent wants to discard or change another's work, the user is asked. The request stores what that work was, so that
the approval does not cover changes made later. The "holder" is the agent or user whose work it is.
"""

from collections.abc import Callable, Collection

from synapse_git.agents import shown_files
from synapse_git.agents.shown_files import ShownFile
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import FileSet, Store, Stored

# The lines of at most this many files are read. For further files only the version is stored, so any change to them
# voids the approval, whoever makes it.
_MAX_READ_FILES = 200

IsHolder = Callable[[Writer], bool]


def of_files(recorder: Recorder, is_holder: IsHolder, paths: Collection[str], *, with_rest: bool) -> list[ShownFile]:
    """Return the holder's changes in ``paths``, and in all other files too if ``with_rest``. Raises: CheckoutError."""
    states = recorder.store.files(recorder.id, FileSet.NOT_IGNORED)
    wanted = [path for path in sorted(paths) if path in states]
    if with_rest:
        wanted += sorted(states.keys() - set(paths))
    files: list[ShownFile] = []
    for path in wanted:
        state = states[path]
        if not any(map(is_holder, state.ownership.owners)):
            continue
        if len(files) < _MAX_READ_FILES:
            files.append(_shown(path, state.copy, recorder.owned(state), is_holder))
        else:
            files.append(ShownFile(path, _version(state.copy)))
    return files


def before_loss(store: Store, stored: Stored, is_holder: IsHolder) -> ShownFile | None:
    """Return the holder's changes in a file just before the history entry ``stored``, or None if they were not kept."""
    copy, ownership = stored.entry.before, stored.entry.ownership
    if copy is None or ownership is None or copy.outdated:
        return None
    raw = store.blobs.get(copy.blob) if copy.blob else None
    owned = ownership.with_text(file_owners.content_of(raw, copy.mode).texts)
    return _shown(stored.path, copy, owned, is_holder)


def _shown(path: str, copy: Copy, owned: Owned, is_holder: IsHolder) -> ShownFile:
    # If the owners are not known line by line, store only the version.
    if owned.lines is None:
        return ShownFile(path, _version(copy))
    holders = set(filter(is_holder, owned.owners))
    added, removed = [], []
    for line in owned.lines:
        if not line.removed_by and not holders.isdisjoint(line.added_by):
            added.append(line.text)
        elif not line.added_by and not holders.isdisjoint(line.removed_by):
            removed.append(line.text)
    return ShownFile(path, _version(copy), shown_files.count_tokens(added, removed))


def _version(copy: Copy) -> str:
    """Return a string that identifies the file's content.

    A file that is too large to read has a fingerprint instead of a blob id. A deleted file has neither.
    """
    return copy.blob or copy.fingerprint.hex() or str(copy.size)
