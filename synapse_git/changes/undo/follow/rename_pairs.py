"""Recognise a rename in the edit history, by pairing the deletion of one path with the creation of another.

The edit history has an "entry" for each change of one path, and knows no renames. `mv a.py b.py` leaves two entries:

    id  path  change   tool call
    7   a.py  deleted  call-1
    8   b.py  created  call-1

Start at `RenamePairs.pair`, which gets entry 7 and finds entry 8. As a rule, two entries are a pair if the same writer
made them at the same moment, and the new file has the deleted content or a similar one. The code calls entry 7 the
"deletion", and entry 8 the "destination".

A `Stored` is an entry with its id and path. A `FileStep` has the file's versions ``before`` and ``after`` one change,
and the entry as ``stored``.
"""

from collections import defaultdict
from collections.abc import Sequence
from enum import Enum, auto
from functools import cached_property
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.history.lines import same_file
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Stored
from synapse_git.repo import lfs, refs

# Outside a tool call, the deletion and the creation of a rename are recorded within this many seconds.
_SAME_RENAME_S = 2.0
_MAX_ENTRIES = 20_000
# If a file was renamed and edited at once, compare it with at most this many new files.
_MAX_COMPARED_FILES = 20


class _Commits(Enum):
    """Whether a file was committed while or after it was changed, and what that means for the undo."""

    # HEAD has the same version of the old path as when the changes were recorded.
    NONE = auto()
    # The changes may have been committed, and the undo leaves committed changes alone.
    KEPT = auto()
    # The changes may have been committed, and the undo reverts committed changes too.
    UNDONE = auto()


class _Distance(NamedTuple):
    """A sort key that is lowest for the destination that best fits a deletion: as a rule, the nearest entry."""

    has_other_cause: bool
    entries_apart: int


class RenamePairs:
    """Pairs the entries of one checkout, and remembers the pairs. Methods may raise `CheckoutError`.

    Args:
        turns: the turns being undone. A turn is an agent's work on one prompt.
        chosen: the entries to undo. With ``through_commits``, some may be from worktrees that have been removed.
        through_commits: committed changes are undone too, as with `undo --committed`.
    """

    def __init__(
        self,
        work: CheckoutChanges,
        versions: FileVersions,
        turns: ChosenTurns,
        chosen: Sequence[Stored],
        *,
        through_commits: bool,
    ) -> None:
        self._work = work
        self._versions = versions
        self._turns = turns
        self._chosen = chosen
        self.chosen_ids = {stored.id for stored in chosen}
        self._through_commits = through_commits
        self.head = refs.head(work.tree.git_dir)
        # The ids of the pairs found so far: {8: 7} in the example.
        self.deletion_by_creation: dict[int, int] = {}

    def pair(self, changes: Sequence[FileStep]) -> Stored | None:
        """If the ``changes`` of one path end with a rename away from it, return the entry for the new name."""
        last = changes[-1]
        deletion = last.stored
        is_deletion = last.before.exists and not last.after.exists
        if deletion is None or not is_deletion:
            return None
        commits = self._commits_of(changes)
        # The turn edited a.py, committed it, and ran `mv a.py b.py`. HEAD has the edit but still the old name. An undo
        # of uncommitted changes does not follow a file across such a commit.
        if commits is _Commits.KEPT and self._is_in_head(deletion.path):
            return None
        destination = self._with_same_content(deletion, last.before, commits)
        if destination is None:
            destination = self._with_similar_content(deletion, last.before, commits)
        if destination is not None:
            self.deletion_by_creation[destination.id] = deletion.id
        return destination

    def _commits_of(self, changes: Sequence[FileStep]) -> _Commits:
        if all(self.has_same_head(change.stored) for change in changes if change.stored):
            return _Commits.NONE
        return _Commits.UNDONE if self._through_commits else _Commits.KEPT

    def _with_same_content(self, deletion: Stored, deleted: VersionRef, commits: _Commits) -> Stored | None:
        """Return the entry that put exactly the ``deleted`` content at another path, or None if there is none."""
        same_content = self._destinations_by_blob.get(deleted.blob, ())
        matches = [stored for stored in same_content if self._may_be_pair(deletion, stored, commits)]
        # If the rename to b.py is committed before the history sees it, b.py's entry starts from HEAD's version. That
        # is no creation, and only its content identifies it. Without a commit, insist on a creation.
        if commits is _Commits.NONE:
            matches = [stored for stored in matches if _is_creation(stored.entry)]
        return min(matches, key=lambda stored: _distance(deletion, stored), default=None)

    def _with_similar_content(self, deletion: Stored, deleted: VersionRef, commits: _Commits) -> Stored | None:
        """Return the creation of a file that is like the ``deleted`` one, which may have been edited as it moved."""

        def likeliest_first(creation: Stored) -> tuple[bool, _Distance]:
            # For src/cart.py, try lib/cart.py before files with other names.
            has_other_name = _base_name(creation.path) != _base_name(deletion.path)
            return has_other_name, _distance(deletion, creation)

        creations = [stored for stored in self._possible_destinations if _is_creation(stored.entry)]
        matches = [stored for stored in creations if self._may_be_pair(deletion, stored, commits)]
        matches.sort(key=likeliest_first)
        for stored in matches[:_MAX_COMPARED_FILES]:
            if self.is_similar(deleted, self._versions.change(stored).after):
                return stored
        return None

    def _may_be_pair(self, deletion: Stored, destination: Stored, commits: _Commits) -> bool:
        """Return true if the two entries may be one `mv a.py b.py`. The contents are not compared here."""
        earlier_partner = self.deletion_by_creation.get(destination.id)
        if earlier_partner is not None and earlier_partner != deletion.id:
            return False
        has_same_writer = destination.entry.writer.agents == deletion.entry.writer.agents
        if not has_same_writer or destination.path == deletion.path:
            return False
        is_same_moment = self._is_same_moment(deletion.entry, destination.entry)
        match commits:
            case _Commits.NONE:
                return is_same_moment and not self._is_half_committed(deletion, destination)
            case _Commits.KEPT:
                # HEAD has lost a.py, as `pair` has checked. If it has gained b.py, the whole rename is committed.
                return is_same_moment and self._is_in_head(destination.path)
            case _Commits.UNDONE if _is_creation(destination.entry):
                # A committed turn may have run `cp a.py b.py` in one tool call, and `rm a.py` in another.
                are_both_being_undone = destination.id in self.chosen_ids and deletion.id in self.chosen_ids
                return is_same_moment or are_both_being_undone
            case _Commits.UNDONE:
                # HEAD had b.py when the entry was made. If the entry changed nothing, b.py came with the commit of the
                # rename. Otherwise the rename has overwritten an older b.py, which has a history of its own.
                change = self._versions.change(destination)
                return is_same_moment and self._versions.is_same(change.before, change.after)

    def _is_half_committed(self, deletion: Stored, destination: Stored) -> bool:
        """Return true if the new name has been committed since, while HEAD still has the old name."""
        return not self.has_same_head(destination) and self._is_in_head(deletion.path)

    def _is_same_moment(self, deletion: Entry, destination: Entry) -> bool:
        # An agent's `mv a.py b.py` gives both entries the id of one tool call.
        if deletion.call or destination.call:
            return destination.call == deletion.call
        # There is no tool call, as when the user renames the file in an editor. An agent's entries must at least be
        # from one turn.
        is_same_turn = self._turns.turn_of(destination) == self._turns.turn_of(deletion)
        is_by_user = not deletion.writer.agents
        is_close_in_time = abs(destination.at - deletion.at) <= _SAME_RENAME_S
        return is_close_in_time and (is_by_user or is_same_turn)

    def stays_in_head(self, destination: Stored) -> bool:
        """Return true if the rename to ``destination`` is committed, and the undo leaves commits alone."""
        if self._through_commits or not self._is_in_head(destination.path):
            return False
        # HEAD may have had the new path all along. Say b.py is committed, and the turn runs `rm b.py` and later
        # `mv a.py b.py`. If HEAD's b.py is still the same, the rename is not committed.
        already_differed_from_head = destination.entry.before is not None
        was_in_head_all_along = already_differed_from_head and self.has_same_head(destination)
        return not was_in_head_all_along

    def has_same_head(self, stored: Stored) -> bool:
        """Return true if HEAD's version of the entry's path is still the same. A commit of the file ends that."""
        in_head = index.file_at(self._work.tree, self.head, stored.path)
        # `at_head` is HEAD's version at the time of the entry, as "MODE BLOB". It is '' if HEAD had no such file.
        _mode, _, blob_then = (stored.entry.at_head or "").partition(" ")
        blob_now = in_head.id if in_head else ""
        return blob_then == blob_now

    def _is_in_head(self, path: str) -> bool:
        return index.file_at(self._work.tree, self.head, path) is not None

    def is_similar(self, old: VersionRef, new: VersionRef) -> bool:
        """Return true if ``new`` has at least half of the lines of ``old``."""
        return same_file.is_same(self.lines_of(old), self.lines_of(new))

    def lines_of(self, version: VersionRef) -> list[bytes]:
        """Return the lines of ``version`` without line endings, since Git may store other endings than the file has."""
        content = (self._versions.load(version) or MISSING).content or b""
        if version.in_git and lfs.is_pointer(content):
            content = lfs.content(self._work.tree.common_dir, content, HISTORY_MAX_FILE_BYTES) or content
        return content.splitlines()

    @cached_property
    def _possible_destinations(self) -> list[Stored]:
        """The entries that may be the second half of a rename: creations, and edits of HEAD's version."""
        # Search from the start of the turns, or of an earlier turn of the agent that has been undone since.
        since = self._turns.start_of(self._turns.undone_since)
        entries = self._work.store.recent_entries(self._work.worktree, after=since - 1, among_last=_MAX_ENTRIES)
        entries += [stored for stored in self._chosen if stored.worktree != self._work.worktree]
        return [stored for stored in entries if _is_creation(stored.entry) or _is_first_edit(stored.entry)]

    @cached_property
    def _destinations_by_blob(self) -> dict[str, list[Stored]]:
        by_blob = defaultdict[str, list[Stored]](list)
        for stored in self._possible_destinations:
            by_blob[stored.entry.after.blob].append(stored)
        return by_blob


def _distance(deletion: Stored, destination: Stored) -> _Distance:
    # A `git reset` records both halves of a rename again, and its creation may be just as near to the original
    # deletion. `moved` says how Git caused an entry, if it did. Prefer a destination with the deletion's cause.
    return _Distance(
        has_other_cause=destination.entry.moved != deletion.entry.moved,
        entries_apart=abs(destination.id - deletion.id),
    )


def _base_name(path: str) -> str:
    return path.rpartition("/")[2]


def _is_first_edit(entry: Entry) -> bool:
    """Return true if the path was as in HEAD before the entry, and then has a file that Git does not ignore."""
    return entry.is_from_head and entry.after.exists and not entry.ignored


def _is_creation(entry: Entry) -> bool:
    """Return true if the entry created a file that Git does not ignore."""
    return _was_missing(entry) and entry.after.exists and not entry.ignored


def _was_missing(entry: Entry) -> bool:
    """Return true if the path had no file before the entry."""
    if entry.before:
        return not entry.before.exists
    # An entry has no `before` if the path was as in HEAD.
    head_lacked_file = entry.at_head == ""
    return entry.is_from_head and head_lacked_file
