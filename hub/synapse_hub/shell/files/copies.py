"""Predict which files ``cp``, ``mv``, ``install``, ``ln`` and ``rsync`` would replace or remove.

Each public function takes the program's arguments and working directory. An argument is None, and a path is '', if its
value cannot be known before the command runs.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from synapse_hub.shell.model.command import UNKNOWN_CHANGE, FileChange, Word, joined
from synapse_hub.shell.model.disk import Disk
from synapse_hub.shell.model.limits import Limit
from synapse_hub.shell.model.options import Arguments, all_values, arguments

# These two list the options that take a value.
_OPTIONS_WITH_VALUE = "S t suffix target-directory"
_RSYNC_OPTIONS_WITH_VALUE = (
    "e f B T M rsh exclude include filter exclude-from include-from files-from chmod chown backup-dir suffix "
    "link-dest compare-dest copy-dest log-file out-format port timeout bwlimit max-size min-size rsync-path"
)
# With one of these options, we do not work out which files rsync changes.
_RSYNC_SELECTING = ("f", "F", "C", "R", "filter", "include", "exclude-from", "include-from", "files-from", "relative")


class _Pair(NamedTuple):
    """One source of a copy or move, and its destination.

    Attributes:
        word: the source as it is written in the command.
        source: the absolute path of the source, or '' if unknown.
        target: the absolute path that the source is copied or moved to, or '' if unknown.
    """

    word: str
    source: str
    target: str


def copy(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _OPTIONS_WITH_VALUE)
    recursive = given.has("r", "R", "a", "recursive", "archive")
    keeps_existing = _keeps_existing(given)
    for pair in _pairs(given, directory, disk, parents=given.has("parents")):
        if not pair.target:
            yield UNKNOWN_CHANGE
        elif recursive or not disk.is_directory(pair.source):
            for change in _copied(pair.source, pair.target, disk, recursive=recursive):
                if not (keeps_existing and disk.exists(change.path)):
                    yield change


def move(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _OPTIONS_WITH_VALUE)
    keeps_existing = _keeps_existing(given)
    for pair in _pairs(given, directory, disk):
        if not (keeps_existing and disk.exists(pair.target)):
            yield FileChange("overwrites", pair.target, source=pair.source)
            yield FileChange("removes", pair.source, moved_to=pair.target)


def install(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, f"{_OPTIONS_WITH_VALUE} g m o group mode owner")
    if not given.has("d", "directory"):
        for pair in _pairs(given, directory, disk):
            yield FileChange("overwrites", pair.target, source=pair.source)


def link(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _OPTIONS_WITH_VALUE)
    if len(given.operands) == 1 and not given.has("t", "target-directory"):
        given.operands.append(".")
    if given.operands and given.has("n", "h", "no-dereference"):
        last = disk.path(directory, given.operands[-1])
        # With `-n`, a link to a directory is replaced rather than entered. `-T` has the same effect.
        if disk.is_link(last):
            given.options.add("T")
    for pair in _pairs(given, directory, disk):
        if given.has("f", "force") or not disk.exists(pair.target):
            # If the target is already a link, `ln` replaces that link. The file that it points to is unchanged.
            yield FileChange("removes" if disk.is_link(pair.target) else "overwrites", pair.target)
            if given.has("s", "symbolic") and pair.target and pair.word:
                leads_to = pair.source if given.has("r", "relative") else pair.word
                disk.add_link(pair.target, joined(os.path.dirname(pair.target), leads_to))
            elif pair.target and pair.source and pair.source != pair.target:
                # Writing to a hard link changes the source too, so record it like a symbolic link.
                disk.add_link(pair.target, pair.source)


def rsync(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _RSYNC_OPTIONS_WITH_VALUE)
    if given.has("n", "dry-run", "list-only") or len(given.operands) < 2 or _is_remote(given.operands[-1]):
        return
    *sources, last = given.operands
    excluded = all_values(words, "exclude")
    target = disk.path(directory, last)
    if not target or None in (*sources, *excluded) or not given.options.isdisjoint(_RSYNC_SELECTING):
        yield UNKNOWN_CHANGE
        return
    for word in map(str, sources):
        source = "" if _is_remote(word) else disk.path(directory, word)
        if not source or not disk.exists(source):
            yield UNKNOWN_CHANGE
            continue
        name = "" if word.endswith(("/", "/.")) or word in (".", "..") else os.path.basename(source)
        copies_into_directory = disk.is_directory(source) or disk.is_directory(target) or (last or "").endswith("/")
        is_excluded = _excluder([*map(str, excluded)], target, disk)
        yield from _synced(given, source, joined(target, name) if copies_into_directory else target, disk, is_excluded)


def _synced(
    given: Arguments, source: str, target: str, disk: Disk, is_excluded: Callable[[str], bool]
) -> Iterator[FileChange]:
    """Yield the changes that rsync makes for one source. ``is_excluded`` applies the ``--exclude`` patterns."""
    if disk.is_directory(source) and not given.has("r", "a", "recursive", "archive"):
        return
    for change in _copied(source, target, disk, recursive=True, skips=is_excluded):
        if not (given.has("ignore-existing") and disk.exists(change.path)):
            yield change
    if any(option.startswith("del") and option != "delay-updates" for option in given.options):
        is_protected = (lambda _: False) if "delete-excluded" in given.options else is_excluded
        yield from _extraneous(source, target, disk, is_excluded, is_protected)
    if given.has("remove-source-files"):
        yield FileChange("removes", source, moved_to=target)


def _is_remote(word: Word) -> bool:
    return ":" in (word or "").partition("/")[0]


def _excluder(patterns: Sequence[str], top: str, disk: Disk) -> Callable[[str], bool]:
    """Return a function that tests a path below ``top`` against rsync's ``--exclude`` patterns."""

    def skips(path: str) -> bool:
        inner = path.removeprefix(top)
        for pattern in patterns:
            Limit.WILDCARD.check(len(pattern))
            disk.check_time()
            if pattern.endswith("/") and disk.exists(path) and not disk.is_directory(path):
                continue
            anchored = pattern.rstrip("/") if pattern.startswith("/") else f"*/{pattern.rstrip('/')}"
            if fnmatchcase(inner, anchored):
                return True
        return False

    return skips


def _extraneous(
    source: str, target: str, disk: Disk, is_excluded: Callable[[str], bool], is_protected: Callable[[str], bool]
) -> Iterator[FileChange]:
    """Yield what ``--delete`` removes: the entries below ``target`` that are not copied from ``source``."""
    for name in disk.names(target):
        origin = os.path.join(source, name)
        path = os.path.join(target, name)
        if is_protected(path):
            continue
        if is_excluded(path) or not disk.exists(origin):
            yield FileChange("removes", path, named=False)
        elif disk.is_directory(path) and not disk.is_link(path):
            yield from _extraneous(origin, path, disk, is_excluded, is_protected)


def _keeps_existing(given: Arguments) -> bool:
    return given.has("n", "no-clobber") or given.value("update") == "none"


def _pairs(given: Arguments, directory: str, disk: Disk, *, parents: bool = False) -> Iterator[_Pair]:
    """Pair each source operand with its destination. ``parents`` is true for ``cp --parents``."""
    sources = [*given.operands]
    target_option = given.value("t", "target-directory")
    # `target_option` is '' if `-t` is not given, and None if its value is unknown. A single unknown word may expand to
    # both a source and a destination.
    if target_option == "" and len(sources) < 2:
        yield from [_Pair("", "", "")] if None in sources else []
        return
    destination = sources.pop() if target_option == "" else target_option
    target = disk.path(directory, destination)
    is_directory = target_option != "" or len(sources) > 1 or (bool(target) and disk.is_directory(target))
    if given.has("T", "no-target-directory"):
        is_directory = False
    for word in sources:
        source = disk.path(directory, word)
        if not target or not is_directory:
            yield _Pair(word or "", source, target)
        elif word is None:
            yield _Pair("", "", "")
        else:
            name = word.lstrip("/") if parents else os.path.basename(word.rstrip("/"))
            yield _Pair(word, source, joined(disk.followed(target), name))


def _copied(
    source: str, target: str, disk: Disk, *, recursive: bool, skips: Callable[[str], bool] = lambda _: False
) -> Iterator[FileChange]:
    """Yield the changes from copying ``source`` to ``target``, without the paths for which ``skips`` is true.

    A directory is merged into an existing directory, so only the files that are in both are replaced.
    """
    pending = [(source, target)]
    while pending:
        origin, path = pending.pop()
        if not (recursive and disk.is_directory(path)):
            yield FileChange("overwrites", path, source=origin, named=path == target)
            continue
        # The source is not a directory on disk yet. The command line may be about to create it, with unknown files.
        if not origin or not os.path.isdir(origin):
            yield UNKNOWN_CHANGE
        if origin and (path == target or not disk.is_link(origin)):
            entries = ((os.path.join(origin, name), os.path.join(path, name)) for name in disk.names(origin))
            pending += [entry for entry in entries if not skips(entry[1])]
