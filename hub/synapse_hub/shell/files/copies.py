"""Which files ``cp``, ``mv``, ``install``, ``ln`` and ``rsync`` replace or remove."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from synapse_hub.shell.model.command import UNKNOWN_CHANGE, FileChange, Word, joined
from synapse_hub.shell.model.disk import Disk
from synapse_hub.shell.model.limits import Limit
from synapse_hub.shell.model.options import Arguments, all_values, arguments

_TARGETED = "S t suffix target-directory"
_RSYNC_VALUED = (
    "e f B T M rsh exclude include filter exclude-from include-from files-from chmod chown backup-dir suffix "
    "link-dest compare-dest copy-dest log-file out-format port timeout bwlimit max-size min-size rsync-path"
)
_RSYNC_SELECTING = ("f", "F", "C", "R", "filter", "include", "exclude-from", "include-from", "files-from", "relative")


class _Pair(NamedTuple):
    """One operand: as typed, its absolute path, and the path that it gets. Both paths are '' if unknown."""

    word: str
    source: str
    target: str


def copy(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _TARGETED)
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
    given = arguments(words, _TARGETED)
    keeps_existing = _keeps_existing(given)
    for pair in _pairs(given, directory, disk):
        if not (keeps_existing and disk.exists(pair.target)):
            yield FileChange("overwrites", pair.target, source=pair.source)
            yield FileChange("removes", pair.source, moved_to=pair.target)


def install(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, f"{_TARGETED} g m o group mode owner")
    if not given.has("d", "directory"):
        for pair in _pairs(given, directory, disk):
            yield FileChange("overwrites", pair.target, source=pair.source)


def link(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _TARGETED)
    if len(given.operands) == 1 and not given.has("t", "target-directory"):
        given.operands.append(".")
    if given.operands and given.has("n", "h", "no-dereference"):
        last = disk.path(directory, given.operands[-1])
        given.options.update(["T"] if disk.is_link(last) else [])
    for pair in _pairs(given, directory, disk):
        if given.has("f", "force") or not disk.exists(pair.target):
            # An old link is replaced, and not written through.
            yield FileChange("removes" if disk.is_link(pair.target) else "overwrites", pair.target)
            if given.has("s", "symbolic") and pair.target and pair.word:
                leads_to = pair.source if given.has("r", "relative") else pair.word
                disk.add_link(pair.target, joined(os.path.dirname(pair.target), leads_to))
            elif pair.target and pair.source and pair.source != pair.target:  # a write goes through a hard link too
                disk.add_link(pair.target, pair.source)


def rsync(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, _RSYNC_VALUED)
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
        into = disk.is_directory(source) or disk.is_directory(target) or (last or "").endswith("/")
        skips = _excluder([*map(str, excluded)], target, disk)
        yield from _synced(given, source, joined(target, name) if into else target, disk, skips)


def _synced(
    given: Arguments, source: str, target: str, disk: Disk, skips: Callable[[str], bool]
) -> Iterator[FileChange]:
    if disk.is_directory(source) and not given.has("r", "a", "recursive", "archive"):
        return
    for change in _copied(source, target, disk, recursive=True, skips=skips):
        if not (given.has("ignore-existing") and disk.exists(change.path)):
            yield change
    if any(option.startswith("del") and option != "delay-updates" for option in given.options):
        spares = (lambda _: False) if "delete-excluded" in given.options else skips
        yield from _extraneous(source, target, disk, skips, spares)
    if given.has("remove-source-files"):
        yield FileChange("removes", source, moved_to=target)


def _is_remote(word: Word) -> bool:
    return ":" in (word or "").partition("/")[0]


def _excluder(patterns: Sequence[str], top: str, disk: Disk) -> Callable[[str], bool]:
    """Tells whether one of rsync's ``--exclude`` patterns matches a path below ``top``."""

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
    source: str, target: str, disk: Disk, skips: Callable[[str], bool], spares: Callable[[str], bool]
) -> Iterator[FileChange]:
    """What ``--delete`` removes: the entries below ``target`` that are not copied from ``source``."""
    for name in disk.names(target):
        origin = os.path.join(source, name)
        path = os.path.join(target, name)
        if spares(path):
            continue
        if skips(path) or not disk.exists(origin):
            yield FileChange("removes", path, named=False)
        elif disk.is_directory(path) and not disk.is_link(path):
            yield from _extraneous(origin, path, disk, skips, spares)


def _keeps_existing(given: Arguments) -> bool:
    return given.has("n", "no-clobber") or given.value("update") == "none"


def _pairs(given: Arguments, directory: str, disk: Disk, *, parents: bool = False) -> Iterator[_Pair]:
    sources = [*given.operands]
    into = given.value("t", "target-directory")
    if into == "" and len(sources) < 2:
        yield from [_Pair("", "", "")] if None in sources else []
        return
    last = sources.pop() if into == "" else into
    target = disk.path(directory, last)
    is_directory = into != "" or len(sources) > 1 or (bool(target) and disk.is_directory(target))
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
    """A directory is merged into one that exists, so only the files that both have are replaced."""
    pending = [(source, target)]
    while pending:
        origin, path = pending.pop()
        if not (recursive and disk.is_directory(path)):
            yield FileChange("overwrites", path, source=origin, named=path == target)
            continue
        if not origin or not os.path.isdir(origin):  # a directory that the line is about to fill
            yield UNKNOWN_CHANGE
        if origin and (path == target or not disk.is_link(origin)):
            entries = ((os.path.join(origin, name), os.path.join(path, name)) for name in disk.names(origin))
            pending += [entry for entry in entries if not skips(entry[1])]
