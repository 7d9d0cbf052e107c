"""The lines that Git adds around the two sides of a conflict. They are nobody's work. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable

from synapse_git.history.lines.line_matching import fingerprint

# The attribute conflict-marker-size can make them longer.
_MARKER = re.compile(rb"(<{7,}|\|{7,}|={7,}|>{7,})(?: |\r?$)")


def scaffolding(texts: Iterable[bytes], *, with_sides: bool = False) -> set[bytes]:
    """The fingerprints of the markers, and of the common ancestor's lines that the style diff3 shows between them.

    ``with_sides``: also of the two sides' lines. A line that is also somewhere else in the file is left out, and so
    is a conflict that is not closed.
    """
    found: list[bytes] = []
    others: set[bytes] = set()
    current: list[bytes] = []
    section = b""
    for text in texts:
        marker = text[:1] if _MARKER.match(text) else b""
        if marker == b"<" or (marker and section):
            section = marker
            current.append(text)
        elif section == b"|" or (section and with_sides):
            current.append(text)
        else:
            others.add(text)
        if section == b">":
            found += current
            section, current = b"", []
    return {fingerprint(text) for text in found if text not in others}
