"""The two ends of a move of committed code. The history has them as a removal and an addition that are not related."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from synapse_git.changes import dependencies, separation
from synapse_git.changes.work import FileWork
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers


def joined_files(files: Sequence[FileWork], chosen: Chosen, wanted: Collection[str] = ()) -> dict[str, Writers]:
    """By path, the other writers whose changes there can only be committed together with those of the chosen ones.

    If one has moved code that the other had changed, the file that it went to is joined too.
    ``wanted``: only these paths, and the other ends of their moves.
    """
    joined: dict[str, Writers] = {}
    for file in (file for file in files if file.others(chosen) and any(map(chosen, file.owners))):
        partners = separation.joined_with(file.owned.lines or (), chosen)
        ends = {file.path, *_destinations(file, files)} if partners else set()
        for path in ends if not wanted or not ends.isdisjoint(wanted) else ():
            joined[path] = joined.get(path, NOBODY) | partners
    return joined


def code_in(texts: Iterable[bytes]) -> list[bytes]:
    """The fingerprints of the significant lines."""
    return [fingerprint(text) for text in texts if is_significant(text)]


def _destinations(source: FileWork, files: Sequence[FileWork]) -> Iterator[str]:
    for block in separation.blocks(source.owned.lines or ()):
        movers = NOBODY.union(*(one.builders for one in dependencies.displacements(block)))
        cut = code_in(line.text for line in block if not line.added_by and overlap(line.removed_by, movers))
        for file in (file for file in files if cut and overlap(file.owners, movers)):
            pasted = {*code_in(line.text for line in file.owned.lines or () if overlap(line.added_by, movers))}
            if 2 * sum(text in pasted for text in cut) >= len(cut):
                yield file.path
