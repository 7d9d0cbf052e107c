"""Predict the file changes of programs such as ``rm``, ``tee`` and ``sed -i`` from their arguments.

`PROGRAMS` has a rule for each program, and `changes_of` applies it. An argument is None, and a path is '', if its value
cannot be known before the command runs. `Disk` simulates the file system as the command line's earlier commands leave
it. The string passed to `arguments` lists the options that take a value.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Literal

from synapse_hub.shell.files import copies
from synapse_hub.shell.model.command import UNKNOWN_CHANGE, FileChange, Word, program_of
from synapse_hub.shell.model.disk import Disk, OutOfTime
from synapse_hub.shell.model.options import arguments

_Rule = Callable[[list[Word], str, Disk], Iterable[FileChange]]
_DEVICE = re.compile(r"/dev/(null|zero|tty|std(in|out|err)|fd/\d+)")
# For a copied file, remember at most this many of the files that its source was made from.
_MAX_ORIGINS = 100
SED_VALUED = "e f l i= expression file line-length"
AWK_VALUED = "F v f i e"
CURL_VALUED = "o A b c C d D e E F H K m r T u U w x X y Y z output output-dir"


def changes_of(words: list[Word], directory: str, disk: Disk, patterns: frozenset[str]) -> tuple[FileChange, ...]:
    """Return the changes that a command makes to files, and record them in ``disk``.

    ``patterns`` has the words that came from a wildcard or a search. Files reached that way are not marked as
    ``named``.
    """
    if words[:2] == ["git", "mv"]:
        _note_git_move(words[2:], directory, disk)
    rule = PROGRAMS.get(program_of(words))
    if rule is None or "--help" in words[1:2]:
        return ()
    changes: list[FileChange] = []
    try:
        changes.extend(rule(words[1:], directory, disk))
    except OutOfTime:
        changes.append(UNKNOWN_CHANGE)
    matched = {disk.path(directory, word) for word in patterns}
    changes = [change._replace(named=False) if {change.path, change.source} & matched else change for change in changes]
    return recorded(changes, disk)


def _note_git_move(words: list[Word], directory: str, disk: Disk) -> None:
    """Record a ``git mv`` in ``disk``, so that a later search in the same line finds the moved files.

    The move is not reported as a change here. It is checked together with the other Git commands.
    """
    for change in copies.move(words, directory, disk):
        if change.path and change.moved_to:
            disk.add_move(change.moved_to, change.path)


def recorded(changes: Iterable[FileChange], disk: Disk) -> tuple[FileChange, ...]:
    """Record the changes in ``disk``, and return them without duplicates or writes to devices.

    Overwriting a file is reported as an edit if the line has made a backup of the file, or if the new content was made
    from the file itself.
    """
    unique_changes: dict[FileChange, None] = {}
    for change in changes:
        if _DEVICE.fullmatch(change.path):
            continue
        if not change.path:
            disk.uncertain = True
        elif change.kind == "removes":
            disk.remove(change.path)
            if change.moved_to:
                disk.moved.add(change.moved_to)
        else:
            origins = disk.made_from.get(change.source, frozenset())
            disk.add(change.path, directory=bool(change.source) and disk.is_directory(change.source))
            if change.source:
                disk.add_copy(change.path, change.source)
            if change.kind == "overwrites":
                disk.made_from[change.path] = frozenset([change.source, *islice(origins, _MAX_ORIGINS)])
            # A copy whose name only adds a suffix, as in `cp .env .env.bak`, is a backup.
            if change.source and change.path.startswith(change.source) and "/" not in change.path[len(change.source) :]:
                disk.add_backup(change.source, change.path)
            if (change.path in origins or disk.has_backup(change.path)) and not disk.is_directory(change.path):
                change = change._replace(kind="edits")
        unique_changes[change] = None
    return tuple(unique_changes)


def _written(
    kind: Literal["edits", "overwrites"], words: Iterable[Word], directory: str, disk: Disk
) -> Iterator[FileChange]:
    """Return a change of this kind for each word that names a file."""
    return (FileChange(kind, disk.followed(disk.path(directory, word))) for word in words if word not in ("", "-"))


def _remove(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, "")
    # An unknown word may be `-r`.
    recursive = given.has("r", "R", "recursive") or None in given.operands
    for change in _remove_all(words, directory, disk):
        if recursive or disk.is_link(change.path) or not os.path.isdir(change.path):
            yield change


def _remove_all(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    return (FileChange("removes", disk.path(directory, word)) for word in arguments(words, "").operands if word != "")


def _shred(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    return _written("overwrites", arguments(words, "n s iterations size").operands, directory, disk)


def _tee(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, "")
    return _written("edits" if given.has("a", "append") else "overwrites", given.operands, directory, disk)


def _sponge(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    return _written("edits", arguments(words, "").operands, directory, disk)


def _truncate(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, "s r size reference")
    grows = (given.value("s", "size") or "").startswith(("+", ">", "%"))
    return _written("edits" if grows else "overwrites", given.operands, directory, disk)


def _dd(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    targets = [word and word[3:] for word in words if word is None or word.startswith("of=")]
    in_place = any(word and word.startswith("conv=") and "notrunc" in word for word in words)
    return _written("edits" if in_place else "overwrites", targets, directory, disk)


def _touch(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    changes = _written("edits", arguments(words, "d r t date reference").operands, directory, disk)
    return (change for change in changes if not disk.exists(change.path))


def _chmod(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    changes = _written("edits", [word for word in words if not (word or "").startswith("-")], directory, disk)
    recursive = arguments(words, "").has("R", "recursive")
    for change in changes:
        if not change.path or (disk.is_directory(change.path) and recursive):
            yield FileChange("edits", "")
        elif disk.exists(change.path) and not disk.is_directory(change.path):
            yield change


def _mkdir(words: list[Word], directory: str, disk: Disk) -> list[FileChange]:
    for word in arguments(words, "m mode").operands:
        if path := disk.path(directory, word):
            disk.add(path, directory=True)
        else:
            disk.uncertain = True
    return []


def _in_place(files: list[Word], suffix: Word, directory: str, disk: Disk) -> Iterator[FileChange]:
    """Yield the changes of an in-place edit such as ``sed -i``. ``suffix`` is that of the backups, '' for none."""
    for change in _written("edits", files, directory, disk):
        if not change.path:
            yield change
        # `disk.uncertain` means that an earlier command may have created the file without our knowing.
        elif (
            os.path.isfile(change.path) or disk.is_new(change.path) or (disk.uncertain and not disk.exists(change.path))
        ):
            if suffix:
                yield FileChange("overwrites", change.path + suffix, source=change.path)
            yield change


def _sed(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, SED_VALUED)
    if given.has("i", "in-place"):
        # BSD sed takes the backup suffix as a separate word, as in `-i ''`. That empty word is not a file.
        operands = [word for word in given.operands if word != ""]
        files = operands if given.has("e", "f", "expression", "file") else operands[1:]
        yield from _in_place(files, given.value("i", "in-place"), directory, disk)


def _perl(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, "e E I= M= m= F= i= r", leading=True)
    if "i" in given.options:
        files = given.operands if given.has("e", "E") else given.operands[1:]
        yield from _in_place(files, given.value("i"), directory, disk)


def _awk(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, AWK_VALUED, leading=True)
    if given.value("i") == "inplace":
        yield from _in_place(given.operands if given.has("f", "e") else given.operands[1:], "", directory, disk)


def _sort(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, "o k t S T output key field-separator")
    target = given.value("o", "output")
    return _written("edits" if target in given.operands else "overwrites", [target], directory, disk)


def _curl(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    given = arguments(words, CURL_VALUED)
    if given.has("O", "remote-name") or "output-dir" in given.options:
        return iter([UNKNOWN_CHANGE])
    return _written("overwrites", [given.value("o", "output"), given.value("c"), given.value("D")], directory, disk)


def _wget(words: list[Word], directory: str, disk: Disk) -> Iterator[FileChange]:
    target = arguments(words, "O output-document").value("O", "output-document")
    # Without `-O`, the name of the file is unknown (None).
    return _written("overwrites", [None if target == "" else target], directory, disk)


PROGRAMS: dict[str, _Rule] = {
    **dict.fromkeys(("rm", "unlink"), _remove),
    **dict.fromkeys(("rimraf", "trash", "trash-put"), _remove_all),
    **dict.fromkeys(("sed", "gsed"), _sed),
    **dict.fromkeys(("perl", "ruby"), _perl),
    **dict.fromkeys(("awk", "gawk"), _awk),
    "chmod": _chmod,
    "cp": copies.copy,
    "curl": _curl,
    "dd": _dd,
    "install": copies.install,
    "ln": copies.link,
    "mkdir": _mkdir,
    "mv": copies.move,
    "rsync": copies.rsync,
    "shred": _shred,
    "sort": _sort,
    "sponge": _sponge,
    "tee": _tee,
    "touch": _touch,
    "truncate": _truncate,
    "wget": _wget,
}
