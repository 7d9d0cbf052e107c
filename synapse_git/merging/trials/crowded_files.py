"""Decide most merges without Git where many branches change one file. 200 branches make 19,900 pairs.

Each version is diffed once, by Git and with the algorithm of its merge. A pair that is not plain still goes to Git.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.merging.attributes import Attributes
from synapse_git.merging.trial_merge import Merger, Stages
from synapse_git.repo import git

MIN_SIDES = 10
"""With fewer, Git's merges of all pairs are about as quick."""

_REGULAR_FILE = re.compile(rb"^index ([0-9a-f]+)\.\.([0-9a-f]+) 100(?:644|755)$", re.MULTILINE)
_HUNK = re.compile(rb"@@ -(\d+)(?:,(\d+))? ")


class _Edit(NamedTuple):
    """The base's lines from ``first`` up to ``after`` became ``added``. ``new``: those of them that were not there."""

    first: int
    after: int
    added: frozenset[bytes]
    new: frozenset[bytes]


class _Version(NamedTuple):
    base_blob: str
    blob: str
    edits: Sequence[_Edit]


class CrowdedFiles:
    """``changes``: for commits on top of ``base``, what each changes. Raises: CheckoutError."""

    def __init__(
        self, merger: Merger, attributes: Attributes, root: str, base: str, changes: Mapping[str, Mapping[str, str]]
    ) -> None:
        self._versions: dict[tuple[str, str], _Version] = {}
        counts = Counter(path for changed in changes.values() for path, letter in changed.items() if letter == "M")
        crowded = [path for path, count in counts.items() if count >= MIN_SIDES]
        for path, rules in attributes.of_all(root, crowded).items():
            if rules.merge not in ("text", "driver"):
                continue
            commits = [commit for commit, changed in changes.items() if changed.get(path) == "M"]
            with suppress(git.GitFailed):  # a partial clone lacks a version
                for commit, patch in zip(commits, merger.patches(base, commits, path), strict=True):
                    if version := _parse(patch):
                        self._versions[commit, path] = version

    def conflicts(self, ours: str, theirs: str, paths: Iterable[str]) -> dict[str, Stages] | None:
        """Those of ``paths`` in which two commits conflict. None if Git must tell."""
        found = {}
        for path in paths:
            our, their = self._versions.get((ours, path)), self._versions.get((theirs, path))
            if our is None or their is None:
                return None
            touching = [] if our.blob == their.blob else [*_touching(our.edits, their.edits)]
            # Git merges two edits that give the same text, even if their diffs look different.
            if any(first.new - second.added or second.new - first.added for first, second in touching):
                found[path] = {1: our.base_blob, 2: our.blob, 3: their.blob}
            elif touching:
                return None
        return found


def _touching(ours: Sequence[_Edit], theirs: Sequence[_Edit]) -> Iterator[tuple[_Edit, _Edit]]:
    for our in ours:
        for their in theirs:
            if our.first <= their.after and their.first <= our.after:
                yield our, their


def _parse(patch: bytes) -> _Version | None:
    """None unless it is a text file whose mode is unchanged."""
    header, marker, body = patch.partition(b"\n@@ ")
    blobs = _REGULAR_FILE.search(header)
    if not blobs or not marker:
        return None
    edits, line_number = [], 0
    removed, added = list[bytes](), list[bytes]()
    for line in (b"@@ " + body).split(b"\n"):
        if line.startswith((b"-", b"+")):
            (removed if line.startswith(b"-") else added).append(line[1:])
        elif not line.startswith(b"\\"):  # that marks a last line without a newline
            if removed or added:
                new = frozenset(added).difference(removed)
                edits.append(_Edit(line_number, line_number + len(removed), frozenset(added), new))
            line_number += len(removed) + 1
            removed, added = [], []
            if hunk := _HUNK.match(line):
                line_number = 0 if hunk[2] == b"0" else int(hunk[1]) - 1
    return _Version(blobs[1].decode(), blobs[2].decode(), edits)
