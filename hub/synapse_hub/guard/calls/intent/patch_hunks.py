"""Read the hunks of a patch for ``apply_patch``, and find the lines that they change, as Codex does.

This module does no I/O.
"""

import re
import unicodedata
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.history.lines import line_matching

_TYPOGRAPHY = str.maketrans(
    dict.fromkeys("\u2018\u2019\u201a\u201b", "'")
    | dict.fromkeys("\u201c\u201d\u201e\u201f", '"')
    | dict.fromkeys("\u2010\u2011\u2012\u2013\u2014\u2015\u2212", "-")
)


class PatchHunk(NamedTuple):
    """A hunk that replaces the whole lines ``old`` with ``new``. Both include the context lines.

    Attributes:
        anchor: the text after ``@@``. It quotes a line somewhere above the hunk.
        ends_file: the hunk's lines are the last lines of the file.
    """

    old: str
    new: str
    anchor: str = ""
    ends_file: bool = False


def parse(body: str) -> Iterator[PatchHunk]:
    """Read the hunks that follow a file's header."""
    if not body.endswith("\n"):
        body += "\n"
    body = re.split(r"(?m)^\*\*\* (?!End of File)", body)[0]
    parts = ["", *re.split(r"(?m)^@@ ?(.*)\n", body)]
    for anchor, part in zip(parts[::2], parts[1::2], strict=True):
        text, *after_end = re.split(r"(?m)^\*\*\* End of File", part)
        # An empty line is a context line that has lost its leading space.
        lines = [line or " " for line in re.findall(r"(.*)\n", text)]
        old = "".join(f"{line[1:]}\n" for line in lines if line[0] != "+")
        new = "".join(f"{line[1:]}\n" for line in lines if line[0] != "-")
        yield PatchHunk(old, new, anchor.rstrip(), ends_file=bool(after_end))


def applied(hunks: Sequence[PatchHunk], content: bytes) -> bytes | None:
    """Return ``content`` with the hunks applied, or None if a hunk fits nowhere.

    Each hunk is applied at the first place where it fits, below its anchor and below the previous hunk.
    """
    line_end = b"\r\n" if b"\r\n" in content else b"\n"
    if content and not content.endswith(b"\n"):
        content += line_end
    lines = list(line_matching.split(content))
    texts = [line.decode(errors="replace").rstrip("\r\n") for line in lines]
    changes: list[line_matching.Hunk] = []
    position = 0
    for hunk in hunks:
        if hunk.anchor:
            if (anchor := _seek(texts, [hunk.anchor], position)) is None:
                return None
            position = anchor + 1
        if (placed := _placed(hunk, texts, position)) is None:
            return None
        start, old, new = placed
        # Only the differences are written: a line of context stays as the file has it.
        for change in line_matching.hunks(_encoded(old, line_end), _encoded(new, line_end)):
            changes.append(change._replace(start=start + change.start, end=start + change.end))
        if old:
            position = start + len(old)
    changes.sort(key=lambda change: change.start)
    for change in reversed(changes):
        lines[change.start : change.end] = change.new
    return b"".join(lines)


def plain(text: str) -> str:
    """Put ``text`` in NFKC, with ASCII quotes and dashes."""
    return unicodedata.normalize("NFKC", text).translate(_TYPOGRAPHY)


def _placed(hunk: PatchHunk, texts: Sequence[str], position: int) -> tuple[int, list[str], list[str]] | None:
    """Return the index at which the hunk begins, with its old and new lines, or None if the hunk does not fit."""
    old, new = hunk.old.split("\n")[:-1], hunk.new.split("\n")[:-1]
    # A hunk without old lines is appended to the file, whatever its anchor is.
    if not old:
        return len(texts), old, new
    start = _seek(texts, old, position, ends_file=hunk.ends_file)
    # An empty last line of the hunk may just stand for the file's final newline. Try again without that line.
    if start is None and not old[-1]:
        old.pop()
        if new and not new[-1]:
            new.pop()
        start = _seek(texts, old, position, ends_file=hunk.ends_file)
    return None if start is None else (start, old, new)


def _seek(texts: Sequence[str], wanted: Sequence[str], position: int, *, ends_file: bool = False) -> int | None:
    """Return the index of the first match of ``wanted`` from ``position`` on, or None if there is none.

    Try an exact comparison first, and then looser ones. So an exact match wins over a loose match further up.
    """
    if ends_file:
        position = max(len(texts) - len(wanted), position)
    for simplify in (str, str.rstrip, str.strip, lambda text: plain(text).strip()):
        lines, pattern = [*map(simplify, texts[position:])], [*map(simplify, wanted)]
        for index in range(len(lines) - len(pattern) + 1):
            if lines[index : index + len(pattern)] == pattern:
                return position + index
    return None


def _encoded(texts: Sequence[str], line_end: bytes) -> list[bytes]:
    return [text.encode(errors="replace") + line_end for text in texts]
