"""Parse a patch into its files and their numbered lines."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.views.changed_words import Ranges
from synapse_git.views.patch_paths import unquoted

_HEADER = "diff --git "
_HUNK = re.compile(r"@@ -\S+ \+(\d+)\S* @@ ?(.*)")
_NOTES = {"new file": "new", "deleted": "deleted", "Binary": "binary", "new mode": "mode changed"}


class PatchLine(NamedTuple):
    """One line of a file's patch.

    Attributes:
        sign: ``+``, ``-`` or a space, as in the patch, or ``@`` for the separator between two hunks.
        number: the line's number in the new file, or 0 if it has none.
    """

    sign: str
    number: int
    text: str


@dataclass
class PatchFile:
    """The changes to one file in a patch.

    Attributes:
        old_path: the previous path if the file was renamed, and otherwise ''.
        words: the ranges of changed words, by the line's index in ``lines``.
        rows: each line's index in the whole patch, by its index in ``lines``. Separators have no entry.
        unended: the signs of the lines that have no line end. Only the last line of each version can lack it.
    """

    path: str
    old_path: str = ""
    notes: list[str] = field(default_factory=list)
    lines: list[PatchLine] = field(default_factory=list)
    words: dict[int, Ranges] = field(default_factory=dict)
    rows: dict[int, int] = field(default_factory=dict)
    unended: set[str] = field(default_factory=set)
    added: int = 0
    removed: int = 0


def sections(patch: str) -> list[str]:
    """Split a patch into one text for each file. A file that several joined patches change appears several times."""
    return re.split(f"^(?={_HEADER})", patch, flags=re.MULTILINE)[1:]


def parse(patch: str, words: Mapping[int, Ranges] | None = None) -> list[PatchFile]:
    """Parse a patch into its files. ``words`` is the result of `changed_words.find` for this patch."""
    files: list[PatchFile] = []
    number = None
    for at, line in enumerate(patch.split("\n")):
        if line.startswith(_HEADER):
            # The header is `diff --git a/NAME b/NAME`. Without a rename, both halves have the same name, so take the
            # second half. For a rename, `_read_header` corrects the path.
            names = line.removeprefix(_HEADER)
            files.append(PatchFile(unquoted(names[(len(names) + 1) // 2 :])[2:]))
            number = None
        elif files and (hunk := _HUNK.match(line)):
            if number is not None:
                files[-1].lines.append(PatchLine("@", 0, hunk[2]))
            number = int(hunk[1])
        elif files and number is None:
            _read_header(files[-1], line)
        elif number is not None and line[:1] in ("+", "-", " "):
            file, sign = files[-1], line[0]
            if words and at in words:
                file.words[len(file.lines)] = words[at]
            file.rows[len(file.lines)] = at
            file.lines.append(PatchLine(sign, 0 if sign == "-" else number, line[1:]))
            file.added += sign == "+"
            file.removed += sign == "-"
            number += sign != "-"
        elif files and line.startswith("\\") and files[-1].lines:
            files[-1].unended.add(files[-1].lines[-1].sign)
    for file in files:
        file.notes += _line_end_notes(file)
    return _each_once(files)


def _line_end_notes(file: PatchFile) -> list[str]:
    """Describe the changes of line ends. Without that, a removed line and its replacement look the same."""
    removed = {line.text for line in file.lines if line.sign == "-"}
    added = {line.text for line in file.lines if line.sign == "+"}
    notes = []
    if any(f"{text}\r" in added for text in removed - added):
        notes.append("line ends changed from LF to CRLF")
    if any(f"{text}\r" in removed for text in added - removed):
        notes.append("line ends changed from CRLF to LF")
    if file.unended == {"-"} and added:
        notes.append("line end added at the end of the file")
    if file.unended == {"+"} and removed:
        notes.append("line end removed at the end of the file")
    return notes


def _each_once(files: Sequence[PatchFile]) -> list[PatchFile]:
    """Merge the entries that have the same path.

    The text may consist of the patches of several of an agent's turns, which can change the same file.
    """
    by_path: dict[str, PatchFile] = {}
    for file in files:
        first = by_path.setdefault(file.path, file)
        if first is not file:
            first.lines.append(PatchLine("@", 0, "and then"))
            for at, ranges in file.words.items():
                first.words[len(first.lines) + at] = ranges
            for at, row in file.rows.items():
                first.rows[len(first.lines) + at] = row
            first.lines += file.lines
            first.added += file.added
            first.removed += file.removed
    return [*by_path.values()]


def _read_header(file: PatchFile, line: str) -> None:
    if line.startswith("rename from "):
        file.old_path = unquoted(line.removeprefix("rename from "))
        file.notes.append(f"was {repo_paths.show(file.old_path)}")
    elif line.startswith("rename to "):
        file.path = unquoted(line.removeprefix("rename to "))
    else:
        file.notes += [note for start, note in _NOTES.items() if line.startswith(start)]
