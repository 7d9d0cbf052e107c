"""Load the versions of a file before and after each recorded change, and replay the changes to find who wrote each
line.

To show, commit or undo one turn (all that an agent does for one prompt), we need the file's earlier versions. Some are
copies in the edit history, and others are only in Git. `FileVersions` loads both kinds. `without_detours` drops the
changes that were later taken back, and `replayed` applies the rest in order.

An "entry" is the history's record of one change to one file. A "writer" is whoever made a change: an agent, the user,
or Git.
"""

import stat
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.put_aside import PutAside
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import Hunk
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writer, Writers
from synapse_git.history.recording.checkout.working_tree import WorkingTree, git_mode
from synapse_git.history.storage.records import Copy, Entry, Move, Place
from synapse_git.history.storage.store import Store, Stored
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry
lazy from synapse_git.base import content_kinds
lazy from synapse_git.changes.uncommitted import worktree_files

MISSING = Blob(0, b"")
MAX_HEAD_MOVES = 200
# A prefix that stops a line from matching any real line, because no text file contains a NUL byte.
_MASK = b"\0"


class VersionRef(NamedTuple):
    """A reference to one version of a file.

    Attributes:
        mode: Git's file mode, or 0 if there was no file.
        blob: the id of the content. It is a Git object if ``in_git`` is true, and otherwise a blob of the edit history.
        outdated: true if the content was not kept. ``blob`` then refers to an earlier content.
    """

    path: str
    mode: int = 0
    blob: str = ""
    size: int = 0
    in_git: bool = False
    outdated: bool = False

    @property
    def exists(self) -> bool:
        return bool(self.mode)

    @classmethod
    def of_copy(cls, path: str, copy: Copy) -> VersionRef:
        """Return a reference to a copy in the edit history."""
        return cls(path, git_mode(copy.mode), copy.blob if copy.mode else "", copy.size, outdated=copy.outdated)

    @classmethod
    def of_git(cls, path: str, entry: TreeEntry | None) -> VersionRef:
        """Return a reference to an entry of a Git tree, or to a missing file if ``entry`` is None."""
        return cls(path, entry.mode, entry.id, in_git=True) if entry else cls(path)


class FileStep(NamedTuple):
    """One change of a file, from one version to the next.

    ``stored`` is the history's record of the change. It is None for a step that fills a gap between two records. The
    writer of such a step is unknown.
    """

    before: VersionRef
    after: VersionRef
    stored: Stored | None = None

    @property
    def moved(self) -> Move:
        """How Git moved the lines in this step, such as into the stash. Empty if the step was not such a move."""
        return self.stored.entry.moved if self.stored else ""


class FileVersions:
    """A loader and cache for the versions of one checkout's files. Methods may raise `CheckoutError`.

    The history's copies are as they were in the worktree. Call `check_out` to get Git's versions in that form too. A
    content that is larger than ``max_bytes`` is treated as if it had not been kept.
    """

    def __init__(self, store: Store, tree: WorkingTree, max_bytes: int = 1 << 40) -> None:
        self._store = store
        self._tree = tree
        self._max_bytes = max_bytes
        self._loaded: dict[VersionRef, Blob | None] = {}

    def change(self, stored: Stored) -> FileStep:
        """Return the versions before and after a recorded change."""
        entry = stored.entry
        if entry.before:
            before = VersionRef.of_copy(stored.path, entry.before)
        elif entry.late and (previous := self._store.entry_before(stored)):
            # A ``late`` entry only adds the copy of an earlier change, and does not say what the file was before.
            before = self._after(previous)
        else:
            before = self.at_head(stored)
        return FileStep(before, self._after(stored), stored)

    def own_change(self, stored: Stored) -> FileStep:
        """Return the `change` without the content that other commits brought into the file.

        A reset to another commit both discards the file's uncommitted changes and checks out that commit's version.
        Only the discard is the agent's change, so the result is taken to be the version of the old HEAD.
        """
        change = self.change(stored)
        if not stored.entry.discarded_by_move:
            return change
        return change._replace(after=VersionRef.of_git(stored.path, TreeEntry.of_key(stored.entry.base)))

    def at_head(self, stored: Stored) -> VersionRef:
        """Return the version that HEAD had when the change was made."""
        at_head = stored.entry.at_head
        if at_head is None and (previous := self._store.entry_before(stored)):
            # The entries that `recover` and `undo` add for their copies do not record HEAD's version.
            at_head = previous.entry.at_head
        if at_head is None:
            return self._by_reflog(stored)
        return VersionRef.of_git(stored.path, TreeEntry.of_key(at_head))

    def without_gaps(self, changes: Iterable[FileStep]) -> list[FileStep]:
        """Return the changes, with an extra step wherever a change does not start from the previous result."""
        chain: list[FileStep] = []
        for change in changes:
            if chain and not self.is_same(chain[-1].after, change.before):
                chain.append(FileStep(chain[-1].after, change.before))
            chain.append(change)
        return chain

    def is_same(self, first: VersionRef, second: VersionRef) -> bool:
        """Return true if both versions have the same mode and content."""
        if (first.mode, first.blob) == (second.mode, second.blob):
            return True
        return first.in_git != second.in_git and self.load(first) == self.load(second) is not None

    def check_out(self, versions: Iterable[VersionRef]) -> None:
        """Make `load` return these versions as Git would check them out, with filters and line endings applied.

        This only affects versions that come from Git. Without this call, `load` returns them as Git stores them.
        """
        waiting = {version for version in versions if version.in_git}
        waiting = {version for version in waiting if self._content(version) is not None}
        while waiting:
            # Each batch goes through one index, which can hold only one version of each path.
            batch = {version.path: version for version in waiting}
            for path in list(batch):  # an index cannot have both a file and a directory of one name
                if any(above in batch for above in repo_paths.upwards(path.rpartition("/")[0])):
                    del batch[path]
            entries = {path: TreeEntry(version.mode, version.blob) for path, version in batch.items()}
            blobs = worktree_files.checked_out(self._tree, entries)
            self._loaded |= {batch[path]: blob for path, blob in blobs.items()}
            waiting.difference_update(batch.values())

    def load(self, version: VersionRef) -> Blob | None:
        """Return the mode and content of a version, or None if its content was not kept."""
        if version not in self._loaded:
            content = self._content(version) if version.mode else b""
            self._loaded[version] = None if content is None else Blob(version.mode, content)
        return self._loaded[version]

    def preload(self, versions: Iterable[VersionRef]) -> None:
        """Read many versions from Git at once, so that later calls of `load` are faster."""
        wanted = {
            version
            for version in versions
            if version.in_git and self._may_be_kept(version) and version not in self._loaded
        }
        contents = self._tree.objects.read_all({version.blob for version in wanted}, self._max_bytes)
        for version in wanted:
            content = contents[version.blob]
            self._loaded[version] = None if content is None else Blob(version.mode, content)

    def _may_be_kept(self, version: VersionRef) -> bool:
        is_too_large = version.size > self._max_bytes
        return bool(version.blob) and not (version.outdated or is_too_large or version.mode == GITLINK)

    def _content(self, version: VersionRef) -> bytes | None:
        if not self._may_be_kept(version):
            return None
        if version.in_git:
            return self._tree.objects.read(version.blob, self._max_bytes)
        return self._store.blobs.get(version.blob)

    def _after(self, stored: Stored) -> VersionRef:
        after = VersionRef.of_copy(stored.path, stored.entry.after)
        # `clean` means that the file matched HEAD after the change.
        return self.at_head(stored) if stored.entry.clean and after.mode else after

    def _by_reflog(self, stored: Stored) -> VersionRef:
        """Find HEAD's version of the file in the reflog, for an entry that does not record that version."""
        entry, path = stored.entry, stored.path
        moves = [move for move in self._head_moves if move.at <= entry.at]
        for move in moves:
            version = VersionRef.of_git(path, index.file_at(self._tree, move.commit, path))
            # The reflog has only whole seconds, so a commit in the same second may be older or newer than the entry. If
            # the commit contains the result of this entry or of a later one, the commit is newer, and is skipped.
            if move.at < int(entry.at) or entry.clean or not self._is_result_since(stored, version):
                return version
        if not self._head_moves:
            return VersionRef.of_git(path, index.file_at(self._tree, refs.head(self._tree.git_dir), path))
        is_before_first_commit = self._head_moves[-1].message.startswith("commit (initial)")
        return VersionRef(path) if is_before_first_commit else VersionRef(path, stat.S_IFREG, outdated=True)

    def _is_result_since(self, first: Stored, version: VersionRef) -> bool:
        """Return true if the entry ``first``, or a later entry in the same second, left the file as ``version``."""
        latest = self._store.latest_entries_of(first.worktree, first.path, MAX_HEAD_MOVES)
        later = (stored for stored in latest if stored.id > first.id and stored.entry.at < int(first.entry.at) + 1)
        results = (stored.entry.after for stored in (first, *later) if not stored.entry.clean)
        return any(self.is_same(version, VersionRef.of_copy(first.path, result)) for result in results)

    @cached_property
    def _head_moves(self) -> list[refs.LogEntry]:
        return refs.head_log(self._tree.git_dir, MAX_HEAD_MOVES)


class Write(NamedTuple):
    """One writer's change of a file, as the input of a replay.

    Attributes:
        result: the file after the change, or None if that content was not kept.
        undoes: if the change is an undo, the writers whose changes it removed.
        places: the changed line ranges, if the history recorded them. See `Entry`.
        moved: how Git moved the lines, such as into the stash. Empty for an ordinary edit.
    """

    writer: Writer
    result: Blob | None
    places: Sequence[Place] = ()
    undoes: Writers = NOBODY
    moved: Move = ""


def without_detours(
    first: Blob, writes: Iterable[Write], chosen: Writers = NOBODY, *, final: Blob | None = None
) -> list[Write]:
    """Return the writes that led from ``first`` to the last content, without those that were taken back.

    A file can return to an earlier content, for example by `undo` and then `recover`, or by a stash and its pop. The
    writes in between are a "detour". They are dropped, so that the lines still belong to whoever first wrote them. A
    detour is kept in three cases:

    - An agent writes again what the user has just removed. That agent is then the writer.
    - One of the ``chosen`` writers discards another writer's changes. Undoing the discard must bring those changes
      back.
    - A write cuts lines that are later pasted again. This is only checked if ``final``, the last content, is given.
    """
    chain_by_content: dict[Blob, list[Write]] = {first: []}
    chain: list[Write] = []
    follows_user = is_stashed = False
    for write in writes:
        # While changes are in the stash, the file only looks as it did before they were made.
        is_stashed = write.moved == "stash" or (is_stashed and write.moved != "pop" and not _is_agent_edit(write))
        earlier_chain = chain_by_content.get(write.result) if write.result and not is_stashed else None
        # The earlier content's chain is not a prefix of the current chain, so this write would revive writes that were
        # taken back.
        is_written_again = follows_user and _is_agent_edit(write) and earlier_chain != chain[: len(earlier_chain or ())]
        is_move = earlier_chain is not None and _is_first_half_of_move(chain, write, final)
        if (
            earlier_chain is None
            or is_written_again
            or is_move
            or _discards_work(first, chain[len(earlier_chain) :], write, chosen)
        ):
            chain = [*chain, write]
        else:
            chain = earlier_chain
        if write.result and not is_stashed:
            chain_by_content[write.result] = chain
        # A writer without agents is the user.
        follows_user = not write.writer.agents
    return chain


def _is_first_half_of_move(chain: Sequence[Write], write: Write, final: Blob | None) -> bool:
    """Return true if ``write`` cuts lines that are back in ``final``.

    Such a cut can restore an earlier content by chance, although nothing was taken back.
    """
    if final is None or not chain or write.undoes or write.writer.how == "git":
        return False
    removed = _significant_lines(chain[-1].result) - _significant_lines(write.result)
    return not removed.isdisjoint(_significant_lines(final))


def _significant_lines(blob: Blob | None) -> set[bytes]:
    return {text.strip() for text in _text_of(blob) or () if line_matching.is_significant(text)}


def _discards_work(first: Blob, detour: Sequence[Write], write: Write, chosen: Writers) -> bool:
    """Return true if ``write`` is by a chosen writer, and discards edits that other writers made in ``detour``.

    The result of ``write`` may only have lines that were in ``first`` or are still there at the end of the detour.
    Otherwise the detour has removed lines, and ``write`` is bringing them back.
    """
    if write.writer not in chosen or write.undoes:
        return False
    if all(other.writer in chosen or other.undoes or other.writer.how == "git" for other in detour):
        return False
    added = set(_text_of(write.result) or ()).difference(_text_of(first) or ())
    return added.issubset(_text_of(detour[-1].result) or ())


def _is_agent_edit(write: Write) -> bool:
    return bool(write.writer.agents) and write.writer.how != "git"


def replayed(first: Blob, writes: Sequence[Write]) -> list[Line] | None:
    """Apply the writes to ``first``, and return the lines with who added and removed each.

    Return None if any version is not text, or was not kept.
    """
    start = _text_of(first)
    if start is None:
        return None
    lines = line_owners.from_head(start)
    undone = NOBODY
    lines_before_writer: dict[Writer, list[Line]] = {}
    put_aside = PutAside()
    for write in writes:
        if (texts := _text_of(write.result)) is None:
            return None
        lines_before_writer.setdefault(write.writer, lines)
        undone |= write.undoes
        undone_lines = after_undo(lines, write.undoes, texts)
        if not undone_lines and (
            earlier := [lines_before_writer[writer] for writer in lines_before_writer if writer in write.undoes]
        ):
            # The undo may have restored the version from before the first write of the undone writers.
            undone_lines = after_undo(earlier[0], undone, texts)
        result = undone_lines or _apply(lines, write, texts)
        lines = put_aside.follow(lines, result) if write.writer.how == "git" else result
    return lines


def _apply(lines: Sequence[Line], write: Write, texts: Sequence[bytes]) -> list[Line]:
    """Return the lines with their owners after one write."""
    if not _is_agent_edit(write) or write.undoes:
        return written(lines, write.writer, texts, write.places)
    # Say an agent adds a line in turn 1, somebody removes it, and turn 3 writes the same line again. The line should
    # belong to turn 3. But `written` would revive the removed line, with turn 1 as its writer. So the text of the
    # removed line is masked during the write.
    new_texts, masked = set(texts).difference(line_owners.current(lines)), list(lines)
    for row, line in enumerate(lines):
        if line.text in new_texts and line_matching.is_significant(line.text):
            was_added_by_agent = any(writer.agents for writer in line.added_by)
            if was_added_by_agent and write.writer not in line.added_by | line.removed_by:
                masked[row] = line._replace(text=_MASK + line.text)
    result = written(masked, write.writer, texts, write.places)
    for row, line in enumerate(result):
        if line.text.startswith(_MASK):
            result[row] = line._replace(text=line.text.removeprefix(_MASK))
    return result


def since_clean(newest_first: Iterable[Entry]) -> int:
    """Count the entries that were made since the file last matched HEAD.

    A file also matches HEAD while its changes are in the stash. That does not count, so the entries from before the
    stash are included.
    """
    count = unmatched_pops = count_at_latest_clean = 0
    was_from_head = False
    for entry in newest_first:
        # Entries from earlier releases have no ``moved`` field. In those, a stash is recognised by ``stashed``, and its
        # pop directly follows it.
        if was_from_head and not unmatched_pops and not entry.stashed:
            return count
        count += 1
        if entry.moved == "pop":
            unmatched_pops += 1
        elif entry.moved == "stash":
            unmatched_pops = max(unmatched_pops - 1, 0)
        # `is_from_head` means that the file matched HEAD before this change.
        was_from_head = entry.is_from_head
        if was_from_head and not count_at_latest_clean:
            count_at_latest_clean = count
    # If a pop has no matching stash, the stash was made in another worktree or before the history began.
    return count_at_latest_clean if unmatched_pops and count_at_latest_clean else count


def after_undo(lines: Sequence[Line], undone: Writers, texts: Sequence[bytes]) -> list[Line] | None:
    """Return the lines as if the ``undone`` writers had never written, or None if that does not give ``texts``."""
    if not undone:
        return None
    rest = separation.without(lines, lambda owners: owners - undone).lines
    return rest if line_owners.current(rest) == texts else None


def written(lines: Sequence[Line], writer: Writer, texts: Sequence[bytes], places: Sequence[Place]) -> list[Line]:
    """Return the lines with their owners after ``writer`` has changed the file to ``texts``.

    ``places`` says which line ranges changed. If it is empty or does not fit, a diff finds the ranges.
    """
    hunks = hunks_at(places, line_owners.current(lines), texts)
    result = line_owners.write(lines, writer, texts, exact=True, hunks=hunks)
    return line_owners.assign_fresh(result.lines, frozenset({writer}))


def hunks_at(places: Sequence[Place], old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk] | None:
    """Return the hunks that turn ``old`` into ``new`` at the given places, or None if ``places`` do not fit.

    Each place is the start and end of a range in ``old``, and the number of lines that replace the range. The places
    may have been found in a longer version of the file, and then do not fit even if they give the right text:

    >>> hunks_at([(1, 2, 0)], [b"a", b"b"], [b"a"])
    [Hunk(start=1, end=2, new=[])]
    >>> hunks_at([(1, 3, 0)], [b"a", b"b"], [b"a"]) is None
    True
    """
    if any(end > len(old) for _, end, _ in places):
        return None
    hunks, rebuilt, done = [], list[bytes](), 0
    for start, end, count in places:
        rebuilt += old[done:start]
        hunks.append(Hunk(start, end, list(new[len(rebuilt) : len(rebuilt) + count])))
        rebuilt += hunks[-1].new
        done = end
    return hunks if hunks and [*rebuilt, *old[done:]] == list(new) else None


def _text_of(blob: Blob | None) -> list[bytes] | None:
    if blob is None or not content_kinds.is_text(blob.content) or (blob.mode and not stat.S_ISREG(blob.mode)):
        return None
    return line_matching.split(blob.content)
