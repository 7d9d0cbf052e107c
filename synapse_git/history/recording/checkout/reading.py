"""Read the files of a checkout that may have changed, and find out which of them differ from HEAD.

This is the first step of each "pass", in which the recorder brings the edit history up to date. A pass must stay fast,
so there are limits on how much it reads. Start at `CheckoutReader.read`, which returns a `Reading` for each file.

A file's "stamp" is what `stat` reports for it. A stamp is "settled" if the file was old enough that another write must
change the stamp. A "scan" lists the whole checkout with ``git status``.
"""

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
from synapse_git.history.storage import templates
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.records import FileState, Stamp
from synapse_git.repo import checkout, refs, uncommitted
from synapse_git.repo.git_objects import GITLINK, GitObjects, TreeEntry
lazy from synapse_git.history.storage import selection

# One pass reads at most this much of the files that are new to the history. The rest waits for the next pass.
_MAX_NEW_BYTES = 16 << 20
_MAX_NEW_FILES = 1500
# Limits for ignored files that appear in one pass. Beyond the limits, only a file's name and size are recorded.
_MAX_IGNORED_FILES = 1000
_MAX_IGNORED_BYTES = 64 << 20
# Logs, databases and other binaries that keep changing are "sampled": they are copied at most this often.
SAMPLE_EVERY_S = 300.0
_SAMPLED_ABOVE_BYTES = 64 << 10
# A binary is sampled after this many copies in quick succession. Fewer copies may just be the user saving the file.
_SAMPLED_FROM_STREAK = 10
# An untracked file is sampled as a log if it has such a name (`logs/a.txt`, `build.log`, `events.jsonl`), is above this
# size, and is appended to after this many copies in quick succession. The name matters because a sampled file loses the
# owners of its lines, which must not happen to a growing table of data.
_LOG_NAME = re.compile(r"(^|/)(logs?/.*|output|events\.\w+)$|[._-](log|out|err)(\.(txt|jsonl?|\d+))?$")
_LOG_ABOVE_BYTES = 256 << 10
_LOG_FROM_STREAK = 3
_READ_ATTEMPTS = 3
# Most programs empty a file before they write it. One pass waits at most this long, in total, for the new content.
_REFILL_S = 0.2
_REFILL_POLL_S = 0.005
# Read this many bytes beyond a file's size, in case it grows meanwhile. Allocating a buffer for the largest allowed
# file would take longer than the read.
_READ_AHEAD_BYTES = 1 << 16


@dataclass(slots=True)
class Reading:
    """The current state of one path.

    Attributes:
        old: the file's last recorded state, or None if the history has no record of it as changed.
        base: HEAD's version of the file.
        mode: as `stat` reports it, or 0 if the file is missing.
        excluded: the settings forbid keeping a copy of the file.
        raw: the content, if it was read.
        stored: the content as Git would store it, after filters and line ending rules.
        pending: why the content was not read: it is ``due`` in a later pass, or was ``refused``.
        clean: the file matches HEAD.
        private: the depths of the directories above it that only their owner can enter. The root has depth 0.
        fingerprint: identifies a nested repository, or a file that is too large to read.
        nested_in: the directory above the file that has become a repository.
        is_dated: false if the time of the change is unknown. ``changed_at`` is then the time of this reading.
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
        """True if the size and the modification time are those of the recorded content."""
        old = self.old
        return bool(old and (old.copy.size, old.stamp.modified_ns) == (self.size, self.stamp.modified_ns))


class CheckoutReader:
    """Reads files for one pass over a checkout whose HEAD is ``head``.

    Args:
        named: the files that a tool call names. They get a higher size limit.
        returning: the paths in which lost changes may have reappeared. Only the pass that first sees such changes can
            give them back to their owners, so these paths do not count towards the limits on the number of files.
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
        """Add the paths' spellings in other letter case, so that one pass reads both names of a renamed file."""
        return self._letter_case.with_other_spellings(paths) if self._letter_case else paths

    def read(
        self, states: Mapping[str, FileState | None], ignored: Collection[str] | None, amend: Callable[[Reading], None]
    ) -> list[Reading]:
        """Return a reading for each path that has changed since it was last recorded.

        Args:
            states: the paths to check, each with its last recorded state.
            ignored: the paths that Git ignores, or None if this pass has made no scan.
            amend: is called with each reading, and may change it before it is compared with HEAD.
        """
        readings = [self._stat(path, old) for path, old in states.items()]
        readings = [reading for reading in readings if reading.old or reading.base or reading.mode]
        readings = list(self._selected(readings, ignored))
        is_scan = ignored is not None
        unconverted = (reading.path for reading in readings if is_scan and _was_kept_raw(reading))
        to_convert = self._tree.to_convert_again(unconverted)
        # A file in ``to_convert`` is read even if it is unchanged, because its Git filter may have failed to run when
        # it was recorded.
        readings = [reading for reading in readings if reading.path in to_convert or not self._is_as_recorded(reading)]
        self._read_contents(readings)
        readings = [reading for reading in readings if not _is_unsettled_but_unchanged(reading)]
        for reading in readings:
            reading.private = self._private_above(reading.path) if reading.mode else ()
            amend(reading)
        self._compare(readings)
        return [reading for reading in readings if reading.old or not reading.clean]

    def _stat(self, path: str, old: FileState | None) -> Reading:
        """Return a reading of ``path`` that has its metadata, but not yet its content."""
        base = self._tree.objects.entry(self._head, path)
        base = None if base and stat.S_ISDIR(base.mode) else base
        full = self._tree.full(path)
        try:
            status = os.lstat(full) if self._is_plain(path.rpartition("/")[0]) else None
        except FileNotFoundError, NotADirectoryError:
            status = None
        except PermissionError:  # The file's state is unknown. `read` drops this empty reading.
            return Reading(path, None, None, 0.0)
        if status and self._letter_case and self._letter_case.spelled(path) != path:
            status = None
        if status and stat.S_ISDIR(status.st_mode):
            return self._directory(Reading(path, old, base, time.time(), is_dated=False))
        if status is None or not (stat.S_ISREG(status.st_mode) or stat.S_ISLNK(status.st_mode)):
            changed_at = uncommitted.directory_changed_at(os.fsencode(full))
            return Reading(path, old, base, changed_at, nested_in=self._repository_above(path) if old else "")
        return Reading(path, old, base, status.st_ctime, status.st_mode, status.st_size, _stamp(status))

    def _directory(self, reading: Reading) -> Reading:
        """Complete the reading of a path that is a directory.

        A submodule counts as a file whose content is its commit id. Any other nested repository counts as a file that
        never changes, so it keeps belonging to whoever made it. A plain directory counts as a missing file.
        """
        full = self._tree.full(reading.path)
        is_repository = self._tree.is_nested(reading.path, self._head)
        content = "a repository" if is_repository else ""
        if reading.base and reading.base.mode == GITLINK:
            content = (is_repository and refs.head(checkout.at(full))) or reading.base.id
        if content:
            reading.mode, reading.raw, reading.stamp = GITLINK, content.encode(), Stamp(settled=False)
            reading.fingerprint = b"" if reading.base else fingerprints.of_repository(full)
        return reading

    def _repository_above(self, path: str) -> str:
        """Return the outermost nested repository that holds ``path``, or '' if there is none or the file is gone."""
        directories = reversed([*repo_paths.upwards(path.rpartition("/")[0])])
        outside = next((directory for directory in directories if not self._is_plain(directory)), "")
        is_held = self._tree.is_nested(outside, self._head) and os.path.lexists(self._tree.full(path))
        return outside if is_held else ""

    def _is_plain(self, directory: str) -> bool:
        """Return true if the directory is in this checkout, and not behind a symlink or in another repository."""
        if directory not in self._plain:
            full = self._tree.full(directory)
            above = self._is_plain(directory.rpartition("/")[0])
            nested = self._tree.is_nested(directory, self._head)
            self._plain[directory] = above and not os.path.islink(full) and not nested
        return self._plain[directory]

    def _private_above(self, path: str) -> tuple[int, ...]:
        """Return the depths of the directories above ``path`` that only their owner can enter."""
        directory = path.rpartition("/")[0]
        if directory not in self._private:
            depths = self._private_above(directory) if directory else ()
            with suppress(OSError):
                if not os.stat(self._tree.full(directory)).st_mode & 0o077:
                    depths = (*depths, path.count("/"))
            self._private[directory] = depths
        return self._private[directory]

    def _selected(self, readings: list[Reading], ignored: Collection[str] | None) -> Iterator[Reading]:
        """Set ``ignored`` and ``excluded`` on each reading, and yield the readings that are worth recording.

        Among untracked files without a record, this drops temporary files, ignored compiled files, and files in
        "rebuildable" directories: ignored directories that a tool can recreate, such as a virtualenv.
        """
        unrecorded = (reading.path for reading in readings if not reading.old and not reading.base)
        new_paths = [path for path in unrecorded if not selection.is_temporary(path)]
        above = directories_above(new_paths)
        scanned = ignored is not None
        maybe_rebuildable = [path for path in above if self._selection.looks_rebuildable(self._tree.root, path)]
        # Check this after a scan too: a scan lists the files of a rebuildable directory if Git tracks one of them.
        rebuildable = self._tree.ignored_directories(maybe_rebuildable)
        ignored_paths = {*rebuildable, *(self._tree.ignored(new_paths) if ignored is None else ignored)}
        # A file that was staged with `git add --force` is tracked, although it matches an ignore rule.
        staged_new = self._tree.added() if ignored_paths else frozenset()
        for reading in readings:
            path = reading.path
            is_tracked = bool(reading.base) or path in staged_new
            stays_ignored = bool(reading.old and reading.old.ignored and not scanned)
            reading.ignored = not is_tracked and (path in ignored_paths or stays_ignored)
            reading.excluded = self._selection.excluded.covers(path)
            worthless = selection.is_temporary(path) or (reading.ignored and selection.is_compiled(path))
            if reading.old or is_tracked or not (worthless or rebuildable.intersection(repo_paths.upwards(path))):
                yield reading

    def _is_as_recorded(self, reading: Reading) -> bool:
        """Return true if the metadata shows that the file's record is up to date, so the file need not be read."""
        old = reading.old
        if old is None or (old.stamp, old.base, old.copy.mode) != (reading.stamp, reading.base_key, reading.mode):
            return False
        if not reading.mode:
            return True
        copy_wanted = (old.pending == "due" and not self._is_sampled(reading)) or (
            old.pending and reading.path in self._named
        )
        # A record from an earlier release may lack the fingerprint of a large file.
        fingerprint_wanted = old.pending and _is_large(reading) and not old.copy.fingerprint
        return old.stamp.settled and old.ignored == reading.ignored and not copy_wanted and not fingerprint_wanted

    def _is_sampled(self, reading: Reading) -> bool:
        """Return true if the file keeps changing and was copied recently, so its next copy should wait."""
        old = reading.old
        if not old or not old.copy.blob or reading.path in self._named or old.copy.at < time.time() - SAMPLE_EVERY_S:
            return False
        # SQLite's write-ahead log (`-wal`) holds data, so it is copied as often as its database.
        if reading.ignored and selection.is_generated(reading.path.removesuffix("-wal")):
            return True
        if self._is_growing_log(reading, old):
            return True
        # ``runs`` is None if the file has no owners by line, as for a binary. ``streak`` counts the copies made in
        # quick succession.
        return reading.size > _SAMPLED_ABOVE_BYTES and old.ownership.runs is None and old.streak >= _SAMPLED_FROM_STREAK

    def _is_growing_log(self, reading: Reading, old: FileState) -> bool:
        """Return true for a large untracked log that keeps growing at its end. Each copy would repeat all of it."""
        if reading.base or old.streak < _LOG_FROM_STREAK or not _LOG_ABOVE_BYTES < old.copy.size <= reading.size:
            return False
        if not _LOG_NAME.search(reading.path):
            return False
        # The log is sampled already.
        if old.pending:
            return old.pending == "due"
        if reading.size == old.copy.size:
            return False
        return blob_id(files.read_or_empty(self._tree.full(reading.path), old.copy.size)) == old.copy.blob

    def _read_contents(self, readings: Iterable[Reading]) -> None:
        """Read the files in order of priority. Mark a file as ``pending`` instead if a limit is reached."""
        new_files = new_bytes = ignored_files = ignored_bytes = 0
        unread = (reading for reading in readings if reading.mode and reading.raw is None)
        for reading in sorted(unread, key=self._urgency):
            named = reading.path in self._named
            is_new = not named and (reading.old is None or bool(reading.old.pending))
            is_counted = reading.path not in self._returning
            if reading.ignored and reading.old is None:
                ignored_files += is_counted
                ignored_bytes += min(reading.size, HISTORY_MAX_FILE_BYTES)
            too_many = ignored_files > _MAX_IGNORED_FILES or ignored_bytes > _MAX_IGNORED_BYTES
            pass_is_full = (is_counted and new_files >= _MAX_NEW_FILES) or new_bytes >= _MAX_NEW_BYTES
            if reading.size > HISTORY_MAX_FILE_BYTES:
                # The file is not read into memory. A named file within the higher limit is copied as a stream later in
                # the pass.
                reading.pending = "" if named and reading.size <= HISTORY_MAX_NAMED_FILE_BYTES else "refused"
                self._take_fingerprint(reading)
            elif is_new and reading.ignored and reading.old is None and too_many:
                reading.pending = "refused"
            elif self._is_sampled(reading) or (is_new and pass_is_full):
                reading.pending = "due"
            else:
                if is_new:
                    new_files += is_counted
                    new_bytes += reading.size
                self._read_content(reading)

    def _take_fingerprint(self, reading: Reading) -> None:
        if _is_large(reading):
            with suppress(OSError), open_file(self._tree.full(reading.path)) as file:
                reading.fingerprint = fingerprints.of_file(file, reading.size)

    def _urgency(self, reading: Reading) -> tuple[bool, bool, int, int]:
        """Return a sort key: files that are not ignored come first, generated ones last, then by depth and size."""
        return (
            reading.ignored,
            reading.ignored and selection.is_generated(reading.path),
            reading.path.count("/"),
            reading.size,
        )

    def _read_content(self, reading: Reading) -> None:
        full = self._tree.full(reading.path)
        try:
            if stat.S_ISLNK(reading.mode):
                reading.raw = os.readlink(os.fsencode(full))
            else:
                _read_regular(reading, full)
                self._wait_for_refill(reading, full)
            reading.size = len(reading.raw or b"")
        except FileNotFoundError:
            reading.mode, reading.size, reading.stamp = 0, 0, Stamp()
        except OSError:
            reading.pending = "refused"

    def _wait_for_refill(self, reading: Reading, full: str) -> None:
        """If a program has just emptied the file, read it again until it has content or the time is up.

        If the empty file were recorded, a tool call that ends now would be credited with all of the file's lines.
        """
        while self._waited_s < _REFILL_S and _was_just_emptied(reading):
            time.sleep(_REFILL_POLL_S)
            self._waited_s += _REFILL_POLL_S
            _read_regular(reading, full)

    def _compare(self, readings: list[Reading]) -> None:
        """Set ``stored`` and ``clean`` on each reading, by comparing the file with HEAD."""
        for reading in readings:
            reading.stored = reading.raw
            reading.clean = self._equals_head(reading)
            if (
                reading.clean
                and reading.path in self._named
                and reading.base
                and reading.raw
                and stat.S_ISREG(reading.mode)
            ):
                self._tree.objects.cache(reading.base.id, reading.raw)  # the call's change will be compared with it
        regular_files = [
            reading for reading in readings if not reading.clean and not reading.ignored and stat.S_ISREG(reading.mode)
        ]
        converted = self._tree.as_stored({reading.path: reading.raw for reading in regular_files if reading.raw})
        for reading in regular_files:
            # Git converts no line endings in a file that was committed with CRLF.
            if reading.path in converted and b"\r\n" not in (self.base_content(reading) or b""):
                reading.stored = converted[reading.path]
                reading.clean = self._equals_head(reading)
        # Ask Git about the files that were not read, and about those that differ only in their mode.
        unsure = [
            reading
            for reading in regular_files
            if reading.base and not reading.clean and (reading.raw is None or self._differs_only_in_mode(reading))
        ]
        differing = self._tree.differing([reading.path for reading in unsure])
        for reading in unsure:
            reading.clean = reading.path not in differing

    def _equals_head(self, reading: Reading) -> bool:
        if not reading.mode:
            # A file that a sparse checkout leaves out is missing, but not deleted.
            return reading.base is None or self._tree.is_left_out(reading.path)
        if reading.mode == GITLINK:
            return reading.base is not None and reading.base.id.encode() == reading.raw
        return (
            reading.base is not None
            and reading.base.mode == git_mode(reading.mode)
            and has_content(reading.base, reading.stored)
        )

    def _differs_only_in_mode(self, reading: Reading) -> bool:
        """Return true if the file differs from HEAD only in its mode.

        Whether Git counts that as a change depends on ``core.fileMode`` and ``core.symlinks``.
        """
        return (
            reading.base is not None
            and reading.base.mode != git_mode(reading.mode)
            and has_content(reading.base, reading.stored)
        )

    def is_copy_of_a_template(self, reading: Reading) -> bool:
        """Return true if the file equals a sibling that Git does not ignore, as after ``cp .env.example .env``.

        The sibling may be in HEAD or on disk.
        """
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
    """Return true for a tracked file that was recorded as changed, with content that no filter had converted."""
    old = reading.old
    return bool(reading.base and old and old.copy.blob and not old.stored and not old.pending)


def _is_unsettled_but_unchanged(reading: Reading) -> bool:
    """Return true if the file's stamp is not settled yet, and its content and metadata match its record.

    A file that was just written is read again in each pass, because its stamp cannot prove that it is unchanged.
    """
    old = reading.old
    if old is None or old.pending or reading.stamp.settled or not stat.S_ISREG(reading.mode) or not old.copy.blob:
        return False
    recorded = old.stamp, old.base, old.copy.mode, old.ignored
    return (
        recorded == (reading.stamp, reading.base_key, reading.mode, reading.ignored) and reading.blob == old.copy.blob
    )


def _was_just_emptied(reading: Reading) -> bool:
    if reading.raw or reading.ignored or reading.changed_at < time.time() - _REFILL_S:
        return False
    if reading.old:
        return reading.old.copy.size > 0
    return reading.base is not None and not has_content(reading.base, b"")


def _is_large(reading: Reading) -> bool:
    """Return true if the file is too large to read, and the history keeps a fingerprint of it instead."""
    return reading.size > HISTORY_MAX_FILE_BYTES and not reading.excluded


def _stamp(status: os.stat_result) -> Stamp:
    # A timestamp without a fraction suggests a file system that counts in steps of two seconds.
    step_s = 0.05 if status.st_ctime_ns % 10**9 else 2.0
    return Stamp(status.st_mtime_ns, status.st_ctime_ns, status.st_ino, status.st_ctime < time.time() - step_s)


def _read_regular(reading: Reading, full: str) -> None:
    """Read a regular file into ``reading``, and retry a few times if it changes during the read.

    The time of a change decides who is credited with it. So the time must belong to the content that was read.
    """
    with open_file(full) as file:
        for _ in range(_READ_ATTEMPTS):
            status = os.fstat(file.fileno())
            reading.stamp = _stamp(status)
            reading.changed_at = status.st_ctime
            file.seek(0)
            reading.raw = file.read(min(status.st_size + _READ_AHEAD_BYTES, HISTORY_MAX_FILE_BYTES))
            if os.fstat(file.fileno()).st_ctime_ns == status.st_ctime_ns:
                return


def has_content(entry: TreeEntry, content: bytes | None) -> bool:
    """Return true if ``content`` is what Git has stored for ``entry``."""
    return content is not None and entry.id == _git_id(content, like=entry.id)


def may_be_from_git(reading: Reading, objects: GitObjects) -> bool:
    """Return true if a checkout, merge or stash pop may have produced the file's current content.

    Git stores a version as an object before it writes the file, so this checks whether the object exists.
    """
    content = reading.stored
    if reading.clean or content is None or reading.mode == GITLINK:
        return True
    # `git checkout --merge` writes conflict markers into a file without storing that content.
    if b"\n>>>>>>> " in (reading.raw or b""):
        return True
    if reading.base:
        names = [_git_id(content, like=reading.base.id)]
    else:
        names = [blob_id(content, "sha1"), blob_id(content, "sha256")]
    return any(found is not None for found in objects.read_all(names, HISTORY_MAX_FILE_BYTES).values())


def _git_id(content: bytes, like: str) -> str:
    """Return the blob id of ``content``, with the same hash algorithm as the object id ``like``."""
    return blob_id(content, "sha1" if len(like) == 40 else "sha256")
