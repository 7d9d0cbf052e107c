"""Recognise the lines that Git adds around the two sides of a conflict, which count as nobody's changes.

This module does no I/O.
"""

import re
from collections.abc import Iterable

from synapse_git.history.lines.line_matching import fingerprint

# Markers have seven characters, unless the Git attribute conflict-marker-size makes them longer.
_MARKER = re.compile(rb"(<{7,}|\|{7,}|={7,}|>{7,})(?: |\r?$)")


def scaffolding(texts: Iterable[bytes], *, with_sides: bool = False) -> set[bytes]:
    """Return the fingerprints of the conflict markers, and of the ancestor's lines that the diff3 style shows.

    A fingerprint is a line without its layout; see `line_matching.fingerprint`. With ``with_sides``, the lines of both
    sides are included too. A line that also occurs elsewhere in the file is left out. A conflict without a closing
    marker is ignored.

    >>> conflict = [b"<<<<<<<", b"ours", b"|||||||", b"base", b"=======", b"theirs", b">>>>>>>"]
    >>> sorted(scaffolding(conflict))
    [b'<<<<<<<', b'=======', b'>>>>>>>', b'base', b'|||||||']
    """
    in_closed_conflicts: list[bytes] = []
    other_lines: set[bytes] = set()
    in_open_conflict: list[bytes] = []
    # The first character of the last marker, or b"" outside a conflict.
    section = b""
    for text in texts:
        marker = text[:1] if _MARKER.match(text) else b""
        if marker == b"<" or (marker and section):
            section = marker
            in_open_conflict.append(text)
        elif section == b"|" or (section and with_sides):
            in_open_conflict.append(text)
        else:
            other_lines.add(text)
        if section == b">":
            in_closed_conflicts += in_open_conflict
            section, in_open_conflict = b"", []
    return {fingerprint(text) for text in in_closed_conflicts if text not in other_lines}
