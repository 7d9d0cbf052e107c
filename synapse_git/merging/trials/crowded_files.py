"""Predict most merge results without running a merge, for files that many branches change.

200 branches make 19,900 pairs, which is too many to merge one by one. Instead, Git diffs each version of the file once,
with the algorithm that its merge uses, and the diffs are compared here. A pair whose result is not obvious is still
merged by Git.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.merging.attributes import Attributes
from synapse_git.merging.trial_merge import Merger, Stages
from synapse_git.repo import git

MIN_SIDES = 10
"""If fewer branches change a file, merging all their pairs with Git is about as fast."""

_REGULAR_FILE = re.compile(rb"^index ([0-9a-f]+)\.\.([0-9a-f]+) 100(?:644|755)$", re.MULTILINE)
_HUNK = re.compile(rb"@@ -(\d+)(?:,(\d+))? ")


class _Edit(NamedTuple):
    """An edit that replaces the base's lines from ``first`` up to ``after`` with the lines in ``added``.

    ``new`` has the added lines that were not among the replaced lines.
    """

    first: int
    after: int
    added: frozenset[bytes]
    new: frozenset[bytes]


class _Version(NamedTuple):
    base_blob: str
    blob: str
    edits: Sequence[_Edit]


class CrowdedFiles:
    """The diffs of the files that at least `MIN_SIDES` commits modify. Raises: CheckoutError.

    ``changes`` maps each commit on top of ``base`` to the paths that it changes, each with Git's status letter.
    """

    def __init__(
        self, merger: Merger, attributes: Attributes, root: str, base: str, changes: Mapping[str, Mapping[str, str]]
    ) -> None:
        self._versions: dict[tuple[str, str], _Version] = {}
        counts = Counter(path for changed in changes.values() for path, letter in changed.items() if letter == "M")
        crowded = [path for path, count in counts.items() if count >= MIN_SIDES]
        for path, rules in attributes.of_all(root, crowded).items():
            # Leave the files that Git merges in another way, such as binary files, to Git.
            if rules.merge not in ("text", "driver"):
                continue
            commits = [commit for commit, changed in changes.items() if changed.get(path) == "M"]
            with suppress(git.GitFailed):  # a partial clone lacks a version
                for commit, patch in zip(commits, merger.patches(base, commits, path), strict=True):
                    if version := _parse(patch):
                        self._versions[commit, path] = version

    def conflicts(self, ours: str, theirs: str, paths: Iterable[str]) -> dict[str, Stages] | None:
        """Return the files among ``paths`` in which two commits conflict, or None if only Git's merge can tell."""
        conflicting = {}
        for path in paths:
            our_version, their_version = self._versions.get((ours, path)), self._versions.get((theirs, path))
            if our_version is None or their_version is None:
                return None
            touching = (
                [] if our_version.blob == their_version.blob else [*_touching(our_version.edits, their_version.edits)]
            )
            # Git merges two touching edits if they give the same text, even if their diffs look different. So a
            # conflict is certain only if one edit has a new line that the other edit does not add.
            if any(first.new - second.added or second.new - first.added for first, second in touching):
                conflicting[path] = {1: our_version.base_blob, 2: our_version.blob, 3: their_version.blob}
            elif touching:
                return None
        return conflicting


def _touching(ours: Sequence[_Edit], theirs: Sequence[_Edit]) -> Iterator[tuple[_Edit, _Edit]]:
    """Yield the pairs of edits that overlap or are directly next to each other."""
    for our in ours:
        for their in theirs:
            if our.first <= their.after and their.first <= our.after:
                yield our, their


def _parse(patch: bytes) -> _Version | None:
    """Parse the patch of one file. Return None unless it is a text file whose mode is unchanged."""
    header, marker, body = patch.partition(b"\n@@ ")
    blobs = _REGULAR_FILE.search(header)
    if not blobs or not marker:
        return None
    edits, line_number = [], 0
    removed, added = list[bytes](), list[bytes]()
    for line in (b"@@ " + body).split(b"\n"):
        if line.startswith((b"-", b"+")):
            (removed if line.startswith(b"-") else added).append(line[1:])
        # A line that starts with a backslash is the marker "No newline at end of file".
        elif not line.startswith(b"\\"):
            if removed or added:
                new = frozenset(added).difference(removed)
                edits.append(_Edit(line_number, line_number + len(removed), frozenset(added), new))
            line_number += len(removed) + 1
            removed, added = [], []
            if hunk := _HUNK.match(line):
                line_number = 0 if hunk[2] == b"0" else int(hunk[1]) - 1
    return _Version(blobs[1].decode(), blobs[2].decode(), edits)
