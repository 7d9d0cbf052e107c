"""Find the file to which a deleted one was renamed. Git does that only for what is staged or committed."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Collection

from synapse_git.merging.outlines.contents import Contents, Version

_MAX_CANDIDATES = 20
_MIN_SIMILARITY = 0.5  # Git's default


def counterpart(
    contents: Contents, path: str, version: Version, candidates: Collection[str], version_of: Callable[[str], Version]
) -> str:
    """Which of ``candidates`` is the file ``path`` under another name? '' if none is.

    Only the candidates with the most similar paths are read.
    """
    if not candidates:
        return ""
    lines = _lines(contents, version)
    name = "/" + os.path.basename(path)

    def distance(candidate: str) -> tuple[bool, int, str]:
        return not f"/{candidate}".endswith(name), -len(os.path.commonpath([path, candidate])), candidate

    best, best_similarity = "", 0.0
    for candidate in sorted(candidates, key=distance)[:_MAX_CANDIDATES]:
        other_lines = _lines(contents, version_of(candidate))
        similarity = _size(lines & other_lines) / max(_size(lines), _size(other_lines), 1)
        if similarity == 1:
            return candidate
        if similarity > best_similarity:
            best, best_similarity = candidate, similarity
    return best if best_similarity >= _MIN_SIMILARITY else ""


def _lines(contents: Contents, version: Version) -> Counter[bytes]:
    return Counter((contents.read(version) or b"").splitlines())


def _size(lines: Counter[bytes]) -> int:
    return sum((len(line) + 1) * count for line, count in lines.items())
