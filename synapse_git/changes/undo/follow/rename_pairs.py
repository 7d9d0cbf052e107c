"""Recognise a rename in the edit history, by pairing the deletion of one path with the creation of another.

The edit history has an "entry" for each change of one path, and knows no renames. `mv a.py b.py` leaves two entries:

    id  path  change   tool call
    7   a.py  deleted  call-1
    8   b.py  created  call-1

Start at `RenamePairs.pair`, which gets entry 7 and finds entry 8. As a rule, two entries are a pair if the same writer
made them at the same moment, and the new file has the deleted content or a similar one.

A `Stored` is an entry with its id and path. A `FileStep` has the file's versions ``before`` and ``after`` one change,
and the entry as ``stored``.
"""

from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property, partial

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import Work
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


class RenamePairs:
    """Pairs the entries of one checkout, and remembers the pairs. Methods may raise `CheckoutError`.

    Args:
        turns: the turns being undone. A turn is an agent's work on one prompt.
        chosen: the entries to undo. With ``through_commits``, some may be from worktrees that have been removed.
        through_commits: committed changes are undone too, as with `undo --committed`.
    """

    def __init__(
        self, work: Work, versions: FileVersions, turns: ChosenTurns, chosen: Sequence[Stored], *, through_commits: bool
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
        deletion, deleted = changes[-1].stored, changes[-1].before
        if deletion is None or changes[-1].after.exists or not deleted.exists:
            return None
        may_be_committed = not all(self.has_same_head(change.stored) for change in changes if change.stored)
        # The turn edited a.py, committed it, and ran `mv a.py b.py`. HEAD has the edit but still the old name. An undo
        # of uncommitted changes does not follow a file across such a commit.
        if may_be_committed and not self._through_commits and self._is_in_head(deletion.path):
            return None
        if creation := self._best_match(deletion, deleted, may_be_committed=may_be_committed):
            self.deletion_by_creation[creation.id] = deletion.id
        return creation

    def _best_match(self, deletion: Stored, deleted: VersionRef, *, may_be_committed: bool) -> Stored | None:
        """Return the entry that put the content ``deleted`` at another path, or None if there is none."""
        fits = partial(self._may_be_pair, deletion=deletion, may_be_committed=may_be_committed)
        exact = list(filter(fits, self._arrivals_by_blob.get(deleted.blob, ())))
        # If the rename to b.py is committed before the history sees it, b.py's entry starts from HEAD's version. That
        # is no creation, and only its content identifies it. Without a commit, insist on a creation.
        if not may_be_committed:
            exact = [stored for stored in exact if _is_creation(stored.entry)]
        if exact:
            return min(exact, key=lambda stored: _distance(stored, deletion))
        # The file may have been edited as it moved, so look for a new file with similar content. For src/cart.py, try
        # lib/cart.py before files with other base names.
        creations = [stored for stored in self._arrivals if _is_creation(stored.entry) and fits(stored)]
        name = deletion.path.rpartition("/")[2]
        creations.sort(key=lambda stored: (stored.path.rpartition("/")[2] != name, _distance(stored, deletion)))
        for stored in creations[:_MAX_COMPARED_FILES]:
            if self.is_similar(deleted, self._versions.change(stored).after):
                return stored
        return None

    def _may_be_pair(self, arrival: Stored, deletion: Stored, *, may_be_committed: bool) -> bool:
        """Return true if ``deletion`` (of a.py, say) and ``arrival`` (of b.py) may be one rename, similarity aside."""
        is_paired_with_another = self.deletion_by_creation.get(arrival.id, deletion.id) != deletion.id
        has_same_writer = arrival.entry.writer.agents == deletion.entry.writer.agents
        if is_paired_with_another or not has_same_writer or arrival.path == deletion.path:
            return False
        is_same_moment = self._is_same_moment(arrival.entry, deletion.entry)
        if not may_be_committed:
            # Neither path may have been committed since. The exception is an a.py that HEAD lacks: the turn created
            # a.py and renamed it, so a commit of b.py has the whole rename.
            return is_same_moment and (self.has_same_head(arrival) or not self._is_in_head(deletion.path))
        if not self._through_commits:
            # HEAD has lost a.py (see `pair`). If it has gained b.py, the whole rename is committed.
            return is_same_moment and self._is_in_head(arrival.path)
        if _is_creation(arrival.entry):
            # A committed turn may have run `cp a.py b.py` in one tool call, and `rm a.py` in another.
            return is_same_moment or {arrival.id, deletion.id} <= self.chosen_ids
        # HEAD had b.py when the entry was made. If the entry changed nothing, b.py came with the commit of the rename.
        # Otherwise `mv a.py b.py` has overwritten an older b.py, which has a history of its own.
        change = self._versions.change(arrival)
        return is_same_moment and self._versions.is_same(change.before, change.after)

    def _is_same_moment(self, arrival: Entry, deletion: Entry) -> bool:
        # An agent's `mv a.py b.py` gives both entries the id of one tool call.
        if deletion.call or arrival.call:
            return arrival.call == deletion.call
        # There is no tool call, as when the user renames the file in an editor. An agent's entries must at least be
        # from one turn. The user has no `agents`.
        is_same_turn = self._turns.turn_of(arrival) == self._turns.turn_of(deletion)
        return abs(arrival.at - deletion.at) <= _SAME_RENAME_S and (is_same_turn or not deletion.writer.agents)

    def stays_in_head(self, creation: Stored) -> bool:
        """Return true if the rename that ends in ``creation`` is committed, and the undo leaves commits alone."""
        if self._through_commits:
            return False
        # HEAD may have had the new path all along. Say b.py is committed, and the turn runs `rm b.py` and later
        # `mv a.py b.py`. The creation then has a `before`, since the path already differed from HEAD. If HEAD's b.py is
        # still the same, the rename is not committed.
        return self._is_in_head(creation.path) and not (creation.entry.before and self.has_same_head(creation))

    def has_same_head(self, stored: Stored) -> bool:
        """Return true if HEAD's version of the entry's path is still the same. A commit of the file ends that."""
        in_head = index.file_at(self._work.tree, self.head, stored.path)
        # `at_head` is HEAD's version at the time of the entry, as "MODE BLOB". It is '' if HEAD had no such file.
        return (stored.entry.at_head or "").partition(" ")[2] == (in_head.id if in_head else "")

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
    def _arrivals(self) -> list[Stored]:
        """The entries that may be the second half of a rename: creations, and edits of HEAD's version."""
        # Search from the start of the turns, or of an earlier turn of the agent that has been undone since.
        since = self._turns.start_of(self._turns.undone_since)
        entries = self._work.store.recent_entries(self._work.worktree, after=since - 1, among_last=_MAX_ENTRIES)
        entries += [stored for stored in self._chosen if stored.worktree != self._work.worktree]
        return [stored for stored in entries if _is_creation(stored.entry) or _is_first_edit(stored.entry)]

    @cached_property
    def _arrivals_by_blob(self) -> dict[str, list[Stored]]:
        by_blob = defaultdict[str, list[Stored]](list)
        for stored in self._arrivals:
            by_blob[stored.entry.after.blob].append(stored)
        return by_blob


def _distance(creation: Stored, deletion: Stored) -> tuple[bool, int]:
    """Return a sort key that is lowest for the creation that best fits ``deletion``: as a rule, the nearest entry."""
    # A reset records both halves of a rename again, and its creation may be just as near to the original deletion.
    # `moved` says how Git caused an entry, if it did. So prefer a creation that agrees with the deletion in that.
    return creation.entry.moved != deletion.entry.moved, abs(creation.id - deletion.id)


def _is_first_edit(entry: Entry) -> bool:
    """Return true if the path was as in HEAD before the entry, and then has a file that Git does not ignore."""
    return entry.is_from_head and entry.after.exists and not entry.ignored


def _is_creation(entry: Entry) -> bool:
    """Return true if the entry created a file that Git does not ignore."""
    # An entry has no `before` if the path was as in HEAD. The file was then missing if HEAD lacked it.
    was_missing = not entry.before.exists if entry.before else entry.is_from_head and entry.at_head == ""
    return was_missing and entry.after.exists and not entry.ignored
