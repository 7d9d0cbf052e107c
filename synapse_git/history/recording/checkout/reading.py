"""Read the files that may have changed, within the limits, and tell which of them differ from HEAD."""

from __future__ import annotations

import os
import re
import stat
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal

from synapse_git.base import files, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES, HISTORY_MAX_NAMED_FILE_BYTES
from synapse_git.base.files import open_file
from synapse_git.history.recording.checkout import fingerprints
from synapse_git.history.recording.checkout.working_tree import WorkingTree, directories_above, git_mode
from synapse_git.history.storage import selection, templates
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.records import FileState, Stamp
from synapse_git.repo import checkout, refs, uncommitted
from synapse_git.repo.git_objects import GITLINK, GitObjects, TreeEntry

# One pass reads this much of files that are new to the history. The rest is due at the next one.
_MAX_NEW_BYTES = 16 << 20
_MAX_NEW_FILES = 1500
# Ignored files that turn up at once. Beyond this they are known by name and size only.
_MAX_IGNORED_FILES = 1000
_MAX_IGNORED_BYTES = 64 << 20
# Logs, databases and other binaries that keep changing are copied only this often.
SAMPLE_EVERY_S = 300.0
_SAMPLED_ABOVE_BYTES = 64 << 10
# A binary counts as changing all the time after this many copies in quick succession. Fewer may be a person's saves.
_SAMPLED_FROM_STREAK = 10
# An untracked file of this size counts as a log if it is appended to after this many copies in quick succession.
# Sampling gives up the owners of a file's lines, so a table of data that grows must not count as a log.
_LOG_NAME = re.compile(r"(^|/)(logs?/.*|output|events\.\w+)$|[._-](log|out|err)(\.(txt|jsonl?|\d+))?$")
_LOG_ABOVE_BYTES = 256 << 10
_LOG_FROM_STREAK = 3
_READ_ATTEMPTS = 3
# Most programs empty a file before they write it. A pass waits this long for the content, in all.
_REFILL_S = 0.2
_REFILL_POLL_S = 0.005
# Room for a file that grows while it is read. A buffer for the largest file would cost more than the read.
_READ_AHEAD_BYTES = 1 << 16


@dataclass(slots=True)
class Reading:
    """One path as it is now. ``old``: its last recorded state; ``base``: what HEAD has there; ``mode``: 0 if missing.

    ``raw``: the content, if it was read; ``stored``: the same as Git would store it. ``pending``: see `FileState`.
    ``private``, ``fingerprint``: see `Copy`. ``nested_in``: the directory above it that has become a repository.
    ``is_dated``: False if nothing tells when it changed, so that ``changed_at`` is the time of this reading.
    """

    path: str
    old: FileState | None
    base: TreeEntry | None
    changed_at: float
    mode: int = 0
    size: int = 0
    stamp: Stamp = Stamp()  # noqa: RUF009 - it is frozen
    ignored: bool = False
    excluded: bool = False
    raw: bytes | None = None
    stored: bytes | None = None
    pending: Literal["", "due", "refused"] = ""
    clean: bool = False
    private: tuple[int, ...] = ()
    fingerprint: bytes = b""
    nested_in: str = ""
    is_dated: bool = True

    @property
    def base_key(self) -> str:
        """HEAD's version as the history stores it; '' if there is none."""
        return self.base.key if self.base else ""

    @property
    def blob(self) -> str:
        """The id of the content, '' if it was not read or is not to be kept."""
        return blob_id(self.raw) if self.raw is not None and not self.excluded else ""

    @property
    def looks_same(self) -> bool:
        """Do size and modification time say that the content is the recorded one?"""
        old = self.old
        return bool(old and (old.copy.size, old.stamp.modified_ns) == (self.size, self.stamp.modified_ns))


class CheckoutReader:
    """One pass over a checkout whose HEAD is ``head``. ``named``: files that a call names, which get a higher limit.

    ``returning``: paths whose lost work may be back. Only the pass that first sees them can give that to its owners,
    so they do not count towards the limits on the number of files.
    """

    def __init__(self, tree: WorkingTree, head: str, named: Collection[str], returning: Collection[str]) -> None:
        self._returning = returning
        self._tree = tree
        self._head = head
        self._named = named
        self._selection = tree.selection()
        self._plain: dict[str, bool] = {"": True}
        self._private: dict[str, tuple[int, ...]] = {}
        self._letter_case = tree.letter_case(head) if tree.ignores_case() else None
        self._waited_s = 0.0
        self.common_dir = tree.common_dir

    def with_other_spellings(self, paths: Collection[str]) -> Collection[str]:
        """Both halves of a rename in letter case have to be read in one pass."""
        return self._letter_case.with_other_spellings(paths) if self._letter_case else paths

    def read(
        self, states: Mapping[str, FileState | None], ignored: Collection[str] | None, amend: Callable[[Reading], None]
    ) -> list[Reading]:
        """Those paths of ``states`` that are not as recorded. ``ignored``: what Git ignores, if a scan has told.

        ``amend`` may change each reading before it is compared with HEAD.
        """
        found = [self._stat(path, old) for path, old in states.items()]
        found = list(self._selected([one for one in found if one.old or one.base or one.mode], ignored))
        is_scan = ignored is not None
        again = self._tree.to_convert_again(reading.path for reading in found if is_scan and _was_kept_raw(reading))
        found = [one for one in found if one.path in again or not self._is_as_recorded(one)]
        self._read_contents(found)
        found = [one for one in found if not _is_still_unsettled(one)]
        for one in found:
            one.private = self._private_above(one.path) if one.mode else ()
            amend(one)
        self._compare(found)
        return [one for one in found if one.old or not one.clean]

    def _stat(self, path: str, old: FileState | None) -> Reading:
        base = self._tree.objects.entry(self._head, path)
        base = None if base and stat.S_ISDIR(base.mode) else base
        full = self._tree.full(path)
        try:
            found = os.lstat(full) if self._is_plain(path.rpartition("/")[0]) else None
        except (FileNotFoundError, NotADirectoryError):
            found = None
        except PermissionError:  # nothing is known of it, so nothing is recorded
            return Reading(path, None, None, 0.0)
        if found and self._letter_case and self._letter_case.spelled(path) != path:
            found = None
        if found and stat.S_ISDIR(found.st_mode):
            return self._directory(Reading(path, old, base, time.time(), is_dated=False))
        if found is None or not (stat.S_ISREG(found.st_mode) or stat.S_ISLNK(found.st_mode)):
            changed_at = uncommitted.directory_changed_at(os.fsencode(full))
            return Reading(path, old, base, changed_at, nested_in=self._repository_above(path) if old else "")
        return Reading(path, old, base, found.st_ctime, found.st_mode, found.st_size, _stamp(found))

    def _directory(self, one: Reading) -> Reading:
        """A submodule counts as a file that holds its commit. Any other repository is one that never changes, so it
        stays with whoever made it. A plain directory is no file.
        """
        full = self._tree.full(one.path)
        is_repository = self._tree.is_nested(one.path, self._head)
        content = "a repository" if is_repository else ""
        if one.base and one.base.mode == GITLINK:
            content = (is_repository and refs.head(checkout.at(full))) or one.base.id
        if content:
            one.mode, one.raw, one.stamp = GITLINK, content.encode(), Stamp(settled=False)
            one.fingerprint = b"" if one.base else fingerprints.of_repository(full)
        return one

    def _repository_above(self, path: str) -> str:
        """The outermost nested repository that holds ``path``; '' if there is none, or the file is gone."""
        directories = reversed([*repo_paths.upwards(path.rpartition("/")[0])])
        outside = next((directory for directory in directories if not self._is_plain(directory)), "")
        is_held = self._tree.is_nested(outside, self._head) and os.path.lexists(self._tree.full(path))
        return outside if is_held else ""

    def _is_plain(self, directory: str) -> bool:
        """Is it part of this checkout, neither beyond a link nor in another repository?"""
        if directory not in self._plain:
            full = self._tree.full(directory)
            above = self._is_plain(directory.rpartition("/")[0])
            nested = self._tree.is_nested(directory, self._head)
            self._plain[directory] = above and not os.path.islink(full) and not nested
        return self._plain[directory]

    def _private_above(self, path: str) -> tuple[int, ...]:
        directory = path.rpartition("/")[0]
        if directory not in self._private:
            found = self._private_above(directory) if directory else ()
            with suppress(OSError):
                if not os.stat(self._tree.full(directory)).st_mode & 0o077:
                    found = (*found, path.count("/"))
            self._private[directory] = found
        return self._private[directory]

    def _selected(self, found: list[Reading], ignored: Collection[str] | None) -> Iterator[Reading]:
        """Without the untracked files that are not worth recording."""
        new = [one.path for one in found if not one.old and not one.base and not selection.is_temporary(one.path)]
        above = directories_above(new)
        scanned = ignored is not None
        doubtful = [one for one in above if self._selection.looks_rebuildable(self._tree.root, one)]
        # A scan lists the files of a rebuildable directory too, if Git tracks one of them.
        rebuildable = self._tree.ignored_directories(doubtful)
        matching = {*rebuildable, *(self._tree.ignored(new) if ignored is None else ignored)}
        forced = self._tree.added() if matching else frozenset()
        for one in found:
            is_tracked = bool(one.base) or one.path in forced
            one.ignored = not is_tracked and (one.path in matching or bool(one.old and one.old.ignored and not scanned))
            one.excluded = self._selection.excluded.covers(one.path)
            worthless = selection.is_temporary(one.path) or (one.ignored and selection.is_compiled(one.path))
            if one.old or is_tracked or not (worthless or rebuildable.intersection(repo_paths.upwards(one.path))):
                yield one

    def _is_as_recorded(self, one: Reading) -> bool:
        old = one.old
        if old is None or (old.stamp, old.base, old.copy.mode) != (one.stamp, one.base_key, one.mode):
            return False
        if not one.mode:
            return True
        copy_wanted = (old.pending == "due" and not self._is_sampled(one)) or (old.pending and one.path in self._named)
        # Earlier releases took no fingerprints.
        fingerprint_wanted = old.pending and _is_large(one) and not old.copy.fingerprint
        return old.stamp.settled and old.ignored == one.ignored and not copy_wanted and not fingerprint_wanted

    def _is_sampled(self, one: Reading) -> bool:
        old = one.old
        if not old or not old.copy.blob or one.path in self._named or old.copy.at < time.time() - SAMPLE_EVERY_S:
            return False
        # SQLite's write-ahead log holds data, and is copied as often as its database.
        if one.ignored and selection.is_generated(one.path.removesuffix("-wal")):
            return True
        if self._is_growing_log(one, old):
            return True
        return one.size > _SAMPLED_ABOVE_BYTES and old.ownership.runs is None and old.streak >= _SAMPLED_FROM_STREAK

    def _is_growing_log(self, reading: Reading, old: FileState) -> bool:
        """Is it a large untracked log that keeps growing at its end? Each copy would repeat all of it."""
        if reading.base or old.streak < _LOG_FROM_STREAK or not _LOG_ABOVE_BYTES < old.copy.size <= reading.size:
            return False
        if not _LOG_NAME.search(reading.path):
            return False
        if old.pending:  # it is sampled already
            return old.pending == "due"
        if reading.size == old.copy.size:
            return False
        try:
            return blob_id(files.read(self._tree.full(reading.path), old.copy.size)) == old.copy.blob
        except OSError:
            return False

    def _read_contents(self, found: Iterable[Reading]) -> None:
        new_files = new_bytes = ignored_files = ignored_bytes = 0
        for one in sorted((one for one in found if one.mode and one.raw is None), key=self._urgency):
            named = one.path in self._named
            unknown = not named and (one.old is None or bool(one.old.pending))
            is_counted = one.path not in self._returning
            if one.ignored and one.old is None:
                ignored_files += is_counted
                ignored_bytes += min(one.size, HISTORY_MAX_FILE_BYTES)
            too_many = ignored_files > _MAX_IGNORED_FILES or ignored_bytes > _MAX_IGNORED_BYTES
            pass_is_full = (is_counted and new_files >= _MAX_NEW_FILES) or new_bytes >= _MAX_NEW_BYTES
            if one.size > HISTORY_MAX_FILE_BYTES:
                one.pending = "" if named and one.size <= HISTORY_MAX_NAMED_FILE_BYTES else "refused"
                self._take_fingerprint(one)
            elif unknown and one.ignored and one.old is None and too_many:
                one.pending = "refused"
            elif self._is_sampled(one) or (unknown and pass_is_full):
                one.pending = "due"
            else:
                new_files += unknown and is_counted
                new_bytes += unknown * one.size
                self._read_content(one)

    def _take_fingerprint(self, one: Reading) -> None:
        if _is_large(one):
            with suppress(OSError), open_file(self._tree.full(one.path)) as file:
                one.fingerprint = fingerprints.of_file(file, one.size)

    def _urgency(self, one: Reading) -> tuple[bool, bool, int, int]:
        return one.ignored, one.ignored and selection.is_generated(one.path), one.path.count("/"), one.size

    def _read_content(self, one: Reading) -> None:
        full = self._tree.full(one.path)
        try:
            if stat.S_ISLNK(one.mode):
                one.raw = os.readlink(os.fsencode(full))
            else:
                _read_regular(one, full)
                self._wait_for_refill(one, full)
            one.size = len(one.raw or b"")
        except FileNotFoundError:
            one.mode, one.size, one.stamp = 0, 0, Stamp()
        except OSError:
            one.pending = "refused"

    def _wait_for_refill(self, reading: Reading, full: str) -> None:
        """Read a file again that a program has just emptied. A call that ends now would get all of its lines."""
        while self._waited_s < _REFILL_S and _was_just_emptied(reading):
            time.sleep(_REFILL_POLL_S)
            self._waited_s += _REFILL_POLL_S
            _read_regular(reading, full)

    def _compare(self, found: list[Reading]) -> None:
        for one in found:
            one.stored = one.raw
            one.clean = self._equals_head(one)
            if one.clean and one.path in self._named and one.base and one.raw and stat.S_ISREG(one.mode):
                self._tree.objects.cache(one.base.id, one.raw)  # the call's change will be compared with it
        plain = [one for one in found if not one.clean and not one.ignored and stat.S_ISREG(one.mode)]
        converted = self._tree.as_stored({one.path: one.raw for one in plain if one.raw})
        for one in plain:
            # Git converts no line endings in a file that was committed with CRLF.
            if one.path in converted and b"\r\n" not in (self.base_content(one) or b""):
                one.stored = converted[one.path]
                one.clean = self._equals_head(one)
        unsure = [one for one in plain if one.base and not one.clean and (one.raw is None or self._only_mode(one))]
        differing = self._tree.differing([one.path for one in unsure])
        for one in unsure:
            one.clean = one.path not in differing

    def _equals_head(self, one: Reading) -> bool:
        if not one.mode:
            return one.base is None or self._tree.is_left_out(one.path)
        if one.mode == GITLINK:
            return one.base is not None and one.base.id.encode() == one.raw
        return one.base is not None and one.base.mode == git_mode(one.mode) and has_content(one.base, one.stored)

    def _only_mode(self, one: Reading) -> bool:
        """Whether that counts depends on ``core.fileMode`` and ``core.symlinks``, so Git is asked."""
        return one.base is not None and one.base.mode != git_mode(one.mode) and has_content(one.base, one.stored)

    def is_copy_of_a_template(self, reading: Reading) -> bool:
        """Does the file equal one beside it, in HEAD or on disk, that Git does not ignore?"""
        content = reading.raw or b""
        committed = self._tree.objects.directory(self._head, reading.path.rpartition("/")[0]).values()
        if committed and _git_id(content, like=self._head) in {entry.id for entry in committed}:
            return True
        sources = templates.identical_siblings(self._tree.root, reading.path, content)
        return bool(sources and sources - self._tree.ignored(sources))

    def base_content(self, one: Reading) -> bytes | None:
        """Read HEAD's version of the file. None if HEAD has no file there, or a very large one."""
        if one.base is None or one.base.mode == GITLINK:
            return None
        content = self._tree.objects.read(one.base.id, HISTORY_MAX_FILE_BYTES)
        if content:
            self._tree.objects.cache(one.base.id, content)  # the next stage of the pass asks again
        return content


def _was_kept_raw(reading: Reading) -> bool:
    """Is it a tracked file that was recorded as changed, with content that nothing had converted?"""
    old = reading.old
    return bool(reading.base and old and old.copy.blob and not old.stored and not old.pending)


def _is_still_unsettled(one: Reading) -> bool:
    """A file that was just written is read again at each pass, since its stamp proves nothing. Is nothing new?"""
    old = one.old
    if old is None or old.pending or one.stamp.settled or not stat.S_ISREG(one.mode) or not old.copy.blob:
        return False
    recorded = old.stamp, old.base, old.copy.mode, old.ignored
    return recorded == (one.stamp, one.base_key, one.mode, one.ignored) and one.blob == old.copy.blob


def _was_just_emptied(reading: Reading) -> bool:
    if reading.raw or reading.ignored or reading.changed_at < time.time() - _REFILL_S:
        return False
    if reading.old:
        return reading.old.copy.size > 0
    return reading.base is not None and not has_content(reading.base, b"")


def _is_large(one: Reading) -> bool:
    """Is it a file of which the history keeps a fingerprint?"""
    return one.size > HISTORY_MAX_FILE_BYTES and not one.excluded


def _stamp(found: os.stat_result) -> Stamp:
    # Some file systems count in steps of two seconds.
    step_s = 0.05 if found.st_ctime_ns % 10**9 else 2.0
    return Stamp(found.st_mtime_ns, found.st_ctime_ns, found.st_ino, found.st_ctime < time.time() - step_s)


def _read_regular(one: Reading, full: str) -> None:
    """The time of the change decides whose it is, so it has to be that of the content which was read."""
    with open_file(full) as file:
        for _ in range(_READ_ATTEMPTS):
            found = os.fstat(file.fileno())
            one.stamp = _stamp(found)
            one.changed_at = found.st_ctime
            file.seek(0)
            one.raw = file.read(min(found.st_size + _READ_AHEAD_BYTES, HISTORY_MAX_FILE_BYTES))
            if os.fstat(file.fileno()).st_ctime_ns == found.st_ctime_ns:
                return


def has_content(entry: TreeEntry, content: bytes | None) -> bool:
    """Is ``content`` what Git has stored for ``entry``?"""
    return content is not None and entry.id == _git_id(content, like=entry.id)


def may_be_from_git(reading: Reading, objects: GitObjects) -> bool:
    """Can a checkout, merge or pop have left the file like this? Git stores a version before it writes it."""
    content = reading.stored
    if reading.clean or content is None or reading.mode == GITLINK:
        return True
    if b"\n>>>>>>> " in (reading.raw or b""):  # `checkout --merge` does not store its conflict
        return True
    if reading.base:
        names = [_git_id(content, like=reading.base.id)]
    else:
        names = [blob_id(content, "sha1"), blob_id(content, "sha256")]
    return any(found is not None for found in objects.read_all(names, HISTORY_MAX_FILE_BYTES).values())


def _git_id(content: bytes, like: str) -> str:
    """In the object format of the id ``like``."""
    return blob_id(content, "sha1" if len(like) == 40 else "sha256")
