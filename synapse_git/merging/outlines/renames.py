"""Find the file to which a deleted one was renamed. Git does that only for what is staged or committed."""

from __future__ import annotations

from collections.abc import Callable, Collection

from synapse_git.history.lines import same_file
from synapse_git.merging.outlines.contents import Contents, Version


def counterpart(
    contents: Contents, path: str, version: Version, candidates: Collection[str], version_of: Callable[[str], Version]
) -> str:
    """Which of ``candidates`` is the file ``path`` under another name? '' if none is."""
    if not candidates:
        return ""

    def lines_of(candidate: str) -> list[bytes]:
        return _lines(contents, version_of(candidate))

    found = same_file.matches(path, _lines(contents, version), candidates, lines_of, may_grow=False)
    return found[0] if found else ""


def _lines(contents: Contents, version: Version) -> list[bytes]:
    return (contents.read(version) or b"").splitlines()
