"""The versions that recorded changes lead from and to, and whose lines they have when those are replayed."""

from __future__ import annotations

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

MISSING = Blob(0, b"")
MAX_HEAD_MOVES = 200
# No text file has this byte.
_MASK = b"\0"


class VersionRef(NamedTuple):
    """A reference to one version of a file.

    ``mode``: Git's, 0 if there was no file. ``blob``: of the history or, with ``in_git``, of the repository.
    ``outdated``: the content was not kept, and ``blob`` is that of an earlier one.
    """

    path: str
    mode: int = 0
    blob: str = ""
    size: int = 0
    in_git: bool = False
    outdated: bool = False

    @classmethod
    def of_copy(cls, path: str, copy: Copy) -> VersionRef:
        """The version that a copy in the history holds."""
        return cls(path, git_mode(copy.mode), copy.blob if copy.mode else "", copy.size, outdated=copy.outdated)

    @classmethod
    def of_git(cls, path: str, entry: TreeEntry | None) -> VersionRef:
        """The version that an entry of a Git tree holds."""
        return cls(path, entry.mode, entry.id, in_git=True) if entry else cls(path)


class FileStep(NamedTuple):
    """A step from one version to the next. ``stored``: None between two entries, where the writer is unknown."""

    before: VersionRef
    after: VersionRef
    stored: Stored | None = None

    @property
    def moved(self) -> Move:
        """How Git moved the lines, as into the stash."""
        return self.stored.entry.moved if self.stored else ""


class FileVersions:
    """Loads the versions of one checkout's files, in the worktree's form. Methods may raise `CheckoutError`.

    ``max_bytes``: a larger content counts as not kept.
    """

    def __init__(self, store: Store, tree: WorkingTree, max_bytes: int = 1 << 40) -> None:
        self._store = store
        self._tree = tree
        self._max_bytes = max_bytes
        self._loaded: dict[VersionRef, Blob | None] = {}

    def change(self, stored: Stored) -> FileStep:
        """The versions before and after a recorded change."""
        entry = stored.entry
        if entry.before:
            before = VersionRef.of_copy(stored.path, entry.before)
        elif entry.late and (previous := self._store.entry_before(stored)):
            before = self._after(previous)
        else:
            before = self.at_head(stored)
        return FileStep(before, self._after(stored), stored)

    def at_head(self, stored: Stored) -> VersionRef:
        """What HEAD had when the change was made."""
        at_head = stored.entry.at_head
        if at_head is None and (previous := self._store.entry_before(stored)):
            at_head = previous.entry.at_head  # the copies that `recover` and `undo` add name no version
        if at_head is None:
            return self._by_reflog(stored)
        mode, _, blob = at_head.partition(" ")
        return VersionRef.of_git(stored.path, TreeEntry(int(mode, 8), blob) if blob else None)

    def without_gaps(self, changes: Iterable[FileStep]) -> list[FileStep]:
        """Chain the changes. What happened between two of them becomes a change of its own."""
        chain: list[FileStep] = []
        for change in changes:
            if chain and not self.is_same(chain[-1].after, change.before):
                chain.append(FileStep(chain[-1].after, change.before))
            chain.append(change)
        return chain

    def is_same(self, first: VersionRef, second: VersionRef) -> bool:
        """Do both have the same mode and content?"""
        if (first.mode, first.blob) == (second.mode, second.blob):
            return True
        return first.in_git != second.in_git and self.load(first) == self.load(second) is not None

    def check_out(self, versions: Iterable[VersionRef]) -> None:
        """Have Git convert those that are its own. Without this, `load` gives them as Git stores them."""
        from synapse_git.changes.uncommitted import worktree_files  # slow to load, and `diff` seldom needs it

        waiting = {version for version in versions if version.in_git}
        waiting = {version for version in waiting if self._content(version) is not None}
        while waiting:
            batch = {version.path: version for version in waiting}
            for path in list(batch):  # an index cannot have both a file and a directory of one name
                if any(above in batch for above in repo_paths.upwards(path.rpartition("/")[0])):
                    del batch[path]
            entries = {path: TreeEntry(version.mode, version.blob) for path, version in batch.items()}
            blobs = worktree_files.checked_out(self._tree, entries)
            self._loaded |= {batch[path]: blob for path, blob in blobs.items()}
            waiting.difference_update(batch.values())

    def load(self, version: VersionRef) -> Blob | None:
        """The mode and content of a version. None if its content was not kept."""
        if version not in self._loaded:
            content = self._content(version) if version.mode else b""
            self._loaded[version] = None if content is None else Blob(version.mode, content)
        return self._loaded[version]

    def preload(self, versions: Iterable[VersionRef]) -> None:
        """Makes `load` quicker for many versions."""
        wanted = {one for one in versions if one.in_git and self._may_be_kept(one) and one not in self._loaded}
        contents = self._tree.objects.read_all({one.blob for one in wanted}, self._max_bytes)
        for one in wanted:
            content = contents[one.blob]
            self._loaded[one] = None if content is None else Blob(one.mode, content)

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
        return self.at_head(stored) if stored.entry.clean and after.mode else after

    def _by_reflog(self, stored: Stored) -> VersionRef:
        """The reflog counts whole seconds. A commit in that second came after the entry if it has a later result."""
        entry, path = stored.entry, stored.path
        moves = [move for move in self._head_moves if move.at <= entry.at]
        for move in moves:
            version = VersionRef.of_git(path, index.file_at(self._tree, move.commit, path))
            if move.at < int(entry.at) or entry.clean or not self._is_result_since(stored, version):
                return version
        if not self._head_moves:
            return VersionRef.of_git(path, index.file_at(self._tree, refs.head(self._tree.git_dir), path))
        is_before_first_commit = self._head_moves[-1].message.startswith("commit (initial)")
        return VersionRef(path) if is_before_first_commit else VersionRef(path, stat.S_IFREG, outdated=True)

    def _is_result_since(self, first: Stored, version: VersionRef) -> bool:
        """Has this entry, or a later one of the same second, left the file as ``version``?"""
        latest = self._store.latest_entries_of(first.worktree, first.path, MAX_HEAD_MOVES)
        later = (stored for stored in latest if stored.id > first.id and stored.entry.at < int(first.entry.at) + 1)
        results = (stored.entry.after for stored in (first, *later) if not stored.entry.clean)
        return any(self.is_same(version, VersionRef.of_copy(first.path, result)) for result in results)

    @cached_property
    def _head_moves(self) -> list[refs.LogEntry]:
        return refs.head_log(self._tree.git_dir, MAX_HEAD_MOVES)


class Write(NamedTuple):
    """One writer's change of a file, for a replay.

    ``result``: None if it was not kept. ``undoes``: for an undo, whose changes it took.
    ``places``, ``moved``: see `Entry`.
    """

    writer: Writer
    result: Blob | None
    places: Sequence[Place] = ()
    undoes: Writers = NOBODY
    moved: Move = ""


def without_detours(
    first: Blob, writes: Iterable[Write], chosen: Writers = NOBODY, *, final: Blob | None = None
) -> list[Write]:
    """The writes that have led to the last content.

    A content that returns, as after `undo` and `recover` or a stash, is the work of those who first wrote it. But an
    agent that writes again what the person has taken out is its writer. And if one of ``chosen`` discards another
    writer's work, both writes stay, so that its undo brings that work back. With ``final``, the last content, a cut
    of lines that were pasted again stays too.
    """
    leading_to: dict[Blob, list[Write]] = {first: []}
    chain: list[Write] = []
    follows_person = is_stashed = False
    for write in writes:
        # While changes are in the stash, the file only looks as it did before they were made.
        is_stashed = write.moved == "stash" or (is_stashed and write.moved != "pop" and not _is_typed(write))
        earlier = leading_to.get(write.result) if write.result and not is_stashed else None
        is_redone = follows_person and _is_typed(write) and earlier != chain[: len(earlier or ())]
        is_move = earlier is not None and _is_first_half_of_move(chain, write, final)
        if earlier is None or is_redone or is_move or _discards_work(first, chain[len(earlier) :], write, chosen):
            chain = [*chain, write]
        else:
            chain = earlier
        if write.result and not is_stashed:
            leading_to[write.result] = chain
        follows_person = not write.writer.agents
    return chain


def _is_first_half_of_move(chain: Sequence[Write], write: Write, final: Blob | None) -> bool:
    """Does ``write`` cut lines that are back in ``final``? That can restore an earlier content by chance."""
    if final is None or not chain or write.undoes or write.writer.how == "git":
        return False
    removed = _significant_lines(chain[-1].result) - _significant_lines(write.result)
    return not removed.isdisjoint(_significant_lines(final))


def _significant_lines(blob: Blob | None) -> set[bytes]:
    return {text.strip() for text in _text_of(blob) or () if line_matching.is_significant(text)}


def _discards_work(first: Blob, detour: Sequence[Write], write: Write, chosen: Writers) -> bool:
    """Does ``write`` take back others' edits in ``detour``, which had left the lines since ``first`` alone?"""
    if write.writer not in chosen or write.undoes:
        return False
    if all(other.writer in chosen or other.undoes or other.writer.how == "git" for other in detour):
        return False
    added = set(_text_of(write.result) or ()).difference(_text_of(first) or ())
    return added.issubset(_text_of(detour[-1].result) or ())


def _is_typed(write: Write) -> bool:
    return bool(write.writer.agents) and write.writer.how != "git"


def replayed(first: Blob, writes: Sequence[Write]) -> list[Line] | None:
    """The owners of what has changed since ``first``; None unless every version is a text that was kept."""
    start = _text_of(first)
    if start is None:
        return None
    lines = line_owners.from_head(start)
    undone = NOBODY
    before: dict[Writer, list[Line]] = {}
    put_aside = PutAside()
    for write in writes:
        if (texts := _text_of(write.result)) is None:
            return None
        before.setdefault(write.writer, lines)
        undone |= write.undoes
        rest = after_undo(lines, write.undoes, texts)
        if not rest and (earlier := [before[writer] for writer in before if writer in write.undoes]):
            rest = after_undo(earlier[0], undone, texts)  # it went back to the version before them
        result = rest or _apply(lines, write, texts)
        lines = put_aside.follow(lines, result) if write.writer.how == "git" else result
    return lines


def _apply(lines: Sequence[Line], write: Write, texts: Sequence[bytes]) -> list[Line]:
    """A turn that types a line again, after somebody has removed it from an earlier turn, is its new writer."""
    if not _is_typed(write) or write.undoes:
        return written(lines, write.writer, texts, write.places)
    # A write revives a removed line that has the same text, so that text is masked meanwhile.
    typed, masked = set(texts).difference(line_owners.current(lines)), list(lines)
    for row, line in enumerate(lines):
        if line.text in typed and line_matching.is_significant(line.text):
            is_agents = any(writer.agents for writer in line.added_by)
            if is_agents and write.writer not in line.added_by | line.removed_by:
                masked[row] = line._replace(text=_MASK + line.text)
    result = written(masked, write.writer, texts, write.places)
    for row, line in enumerate(result):
        if line.text.startswith(_MASK):
            result[row] = line._replace(text=line.text.removeprefix(_MASK))
    return result


def since_clean(newest_first: Iterable[Entry]) -> int:
    """How many of a file's latest entries were made since it was last as in HEAD. Time in a stash does not count."""
    count = waiting_pops = first_clean = 0
    was_from_head = False
    for entry in newest_first:
        # Entries of earlier releases do not say how Git moved lines. There a pop directly follows its stash.
        if was_from_head and not waiting_pops and not entry.stashed:
            return count
        count += 1
        if entry.moved == "pop":
            waiting_pops += 1
        elif entry.moved == "stash":
            waiting_pops = max(waiting_pops - 1, 0)
        was_from_head = entry.is_from_head
        if was_from_head and not first_clean:
            first_clean = count
    # A pop without a stash has come from another worktree, or from before the history.
    return first_clean if waiting_pops and first_clean else count


def after_undo(lines: Sequence[Line], undone: Writers, texts: Sequence[bytes]) -> list[Line] | None:
    """The lines as if the ``undone`` writers had never written. None if that does not give ``texts``."""
    if not undone:
        return None
    rest = separation.without(lines, lambda owners: owners - undone).lines
    return rest if line_owners.current(rest) == texts else None


def written(lines: Sequence[Line], writer: Writer, texts: Sequence[bytes], places: Sequence[Place]) -> list[Line]:
    """The owners after an exact write. It is located by a diff, unless ``places`` fit."""
    hunks = hunks_at(places, line_owners.current(lines), texts)
    result = line_owners.write(lines, writer, texts, exact=True, hunks=hunks)
    return line_owners.assign_fresh(result.lines, frozenset({writer}))


def hunks_at(places: Sequence[Place], old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk] | None:
    """The change from ``old`` to ``new``; None if ``places`` do not fit it."""
    hunks, rebuilt, done = [], list[bytes](), 0
    for start, end, count in places:
        rebuilt += old[done:start]
        hunks.append(Hunk(start, end, list(new[len(rebuilt) : len(rebuilt) + count])))
        rebuilt += hunks[-1].new
        done = end
    return hunks if hunks and [*rebuilt, *old[done:]] == list(new) else None


def _text_of(blob: Blob | None) -> list[bytes] | None:
    if blob is None or blob.content is None or b"\0" in blob.content or (blob.mode and not stat.S_ISREG(blob.mode)):
        return None
    return line_matching.split(blob.content)
