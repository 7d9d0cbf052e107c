"""Find out from a file's history entries whether the writer being undone was the last to change it.

If so, the undo can restore the exact version from before that writer's changes. Start at `find`. A "writer" is an agent
or the user. The function ``strip`` takes the undone writer out of a set of writers, and leaves the others.

An `Entry` is the history's record of one change. Its ``before`` is the version that it replaced, or None if that was
HEAD's version. Its ``owners`` had uncommitted changes in that version. Functions may raise `CheckoutError`.
"""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.model.parts import Outdated
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_owners import Line, head_texts
from synapse_git.history.lines.writers import NOBODY
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Copy, Entry, EntryKind
from synapse_git.history.storage.store import Stored

_MAX_ENTRIES = 500
# Entries of these kinds only repeat a version that an older entry has produced.
REPEATING = (EntryKind.UNDO, EntryKind.RECOVERY, EntryKind.COPY)


class LastWrites(NamedTuple):
    """The latest consecutive changes of a file by one writer.

    Attributes:
        entries: the changes, oldest first.
        are_all: the writer has no earlier uncommitted changes in the file.
    """

    entries: Sequence[Entry]
    are_all: bool


def find(work: CheckoutChanges, path: str, file: FileWork | None, strip: OwnerFilter) -> LastWrites | None:
    """Return the writer's latest consecutive changes of ``path``, or None if somebody else wrote the file last.

    Say the file was edited by Ana, Ben, Ana and Ana. For Ana, the result has the last two edits, and ``are_all`` is
    false. For Ben it is None. ``file`` is None if the file equals HEAD's version.
    """
    entries: list[Entry] = []
    chain = _leading_to_now(work, path, file)
    for entry in chain:
        if not _is_by_writer(entry, strip) or involves_git(entry):
            break
        entries.insert(0, entry)
    if not entries:
        return None
    had_lines = strip(entries[0].owners) != entries[0].owners
    # `chain` is an iterator, so this searches only the entries older than the one that ended the loop.
    wrote_earlier = any(_is_by_writer(entry, strip) for entry in chain)
    return LastWrites(entries, are_all=not had_lines and not wrote_earlier)


def involves_git(entry: Entry) -> bool:
    """Return true if HEAD's version changed along with ``entry``, or if the entry records a stash.

    An undo cannot restore the version before such an entry. That version belongs to another HEAD, or its changes are in
    the stash.
    """
    return entry.rebased or entry.kind is EntryKind.STASH


def owners_before(work: CheckoutChanges, entry: Entry, file: FileWork | None) -> Owned | None:
    """Return who owned each line of the version that ``entry`` replaced, or None if the entry does not record that."""
    # `ownership` may be None if all changes in that version were by the entry's writer.
    if entry.ownership is None or entry.before is None:
        return None
    content = in_gits_form(work.store.blobs.get(entry.before.blob) or b"", file)
    # The stored owners lack the text of the file's lines. `lines` is None if the content does not fit them, as when the
    # copy is gone.
    owned = entry.ownership.with_text(line_matching.split(content))
    return None if owned.lines is None else owned


def in_gits_form(content: bytes, file: FileWork | None) -> bytes:
    """Convert CRLF line endings to LF, if Git stores ``file`` differently from the working copy."""
    # `state.stored` is the id of the content as Git would store it, and is '' if that equals the content on disk. It is
    # set for a CRLF file under `core.autocrlf`, whose line owners refer to lines that end in LF.
    return content.replace(b"\r\n", b"\n") if file and file.state.stored else content


def outdated_version(work: CheckoutChanges, file: FileWork, earlier_path: str, strip: OwnerFilter) -> Outdated | None:
    """Return the version before the writer's first change, if it has changes of others that were undone since.

    Say Ana edits a file, Ben edits it too, and Ana's changes are undone. The version before Ben's changes still has
    Ana's lines. The result marks those lines, so that Ben's undo can leave them out.

    Return None if no other writer was undone since, or if the file still has a later change by somebody else.

    ``earlier_path`` is the name that the file has after the undo. If Ben ran `mv a.py b.py`, it is a.py, and
    ``file.path`` is b.py. Without a rename, the two are equal.
    """
    entries = [*_since_clean(work, path) for path in {file.path, earlier_path}]
    # Find Ben's first change. After it, collect who was undone, and who else has written the file.
    first = None
    undone_writers = later_writers = NOBODY
    for stored in sorted(entries, key=lambda stored: stored.id):
        entry = stored.entry
        if first is None:
            if entry.kind is not EntryKind.UNDO and _is_by_writer(entry, strip):
                first = stored
        elif entry.undone_turns:
            # Only some of Ana's turns (prompts) were undone. The line owners name the agent, but not the turn, so they
            # cannot tell which of her lines to leave out.
            return None
        elif entry.undone:
            # This is any other undo, and `entry.undone` is the file's state before it. Ana and Ben had changes then,
            # and only Ben has any now (`file.owned.writers`). So Ana was undone.
            undone_writers |= entry.undone.ownership.owners - file.owned.writers
        else:
            later_writers |= {entry.writer}
    # If Ben's first change is recorded under the new name, the version that it replaced is of the wrong path.
    if first is None or first.path != earlier_path or not undone_writers or strip(later_writers) - undone_writers:
        return None
    before = owners_before(work, first.entry, file)
    # The line owners from then and from now must refer to the same version in HEAD.
    if before is None or before.lines is None or _head_content(before.lines) != _head_content(file.owned.lines or ()):
        return None
    return Outdated(before.lines, undone_writers)


def _leading_to_now(work: CheckoutChanges, path: str, file: FileWork | None) -> Iterator[Entry]:
    """Yield the changes that led from HEAD's version to the current content, newest first.

    After "Ana's edit, Ben's edit, undo of Ben's edit", that is only Ana's edit.
    """
    # Walk back from the current version. `version_id` identifies the version whose origin is searched next.
    version_id = _identity(file.state.copy) if file else None
    # `state.base` is HEAD's version of the file now, and `entry.at_head` is HEAD's version at the time of an entry.
    # Both are "MODE BLOB", or '' if HEAD has no such file.
    head_version = file.state.base if file else None
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_ENTRIES):
        entry = stored.entry
        # The file equals HEAD's version, so there is no state to start from. Only the newest entry can explain how it
        # got there. `clean` is true if that entry left the file equal to HEAD's version, as `git restore a.py` does.
        # Otherwise something else did, such as a commit, and there is no chain.
        if version_id is None:
            if not entry.clean:
                return
            version_id, head_version = _identity(entry.after), entry.at_head
        # Stop at a change that was made on top of another version in HEAD, as before a commit of this file. Old entries
        # have None for `at_head`.
        if entry.at_head not in (None, head_version):
            return
        # In the example, skip the undo, which only repeats Ana's version. Skip Ben's edit too, whose result is not the
        # version that is searched.
        if entry.kind in REPEATING or _identity(entry.after) != version_id:
            continue
        yield entry
        # This change started from HEAD's version, so the chain is complete.
        if entry.before is None:
            return
        version_id = _identity(entry.before)


def _since_clean(work: CheckoutChanges, path: str) -> Iterator[Stored]:
    """Yield the file's entries, newest first, back to the last one that started from HEAD's version."""
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_ENTRIES):
        yield stored
        if stored.entry.is_from_head:
            return


def _is_by_writer(entry: Entry, strip: OwnerFilter) -> bool:
    return not strip(frozenset({entry.writer}))


def _identity(copy: Copy) -> str:
    """Return the id of this version's content, or "missing" if there was no file."""
    return copy.blob if copy.exists else "missing"


def _head_content(lines: Sequence[Line]) -> bytes:
    return separation.join(head_texts(lines))
