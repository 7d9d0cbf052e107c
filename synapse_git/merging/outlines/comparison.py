"""Compare one of this machine's sides with any other side.

The first pass starts no process, and nearly always finds nothing. Only if it does is Git asked what is merged already
and which commits the two share, and they are compared again without those.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from synapse_git.base.repo_paths import from_wire, to_wire
from synapse_git.merging import numbered_files
from synapse_git.merging.conflict import Clash
from synapse_git.merging.outlines import file_clashes, ranges
from synapse_git.merging.outlines.commit_graph import CommitGraph
from synapse_git.merging.outlines.contents import Contents
from synapse_git.merging.outlines.outline import File, Span
from synapse_git.merging.outlines.sides import LocalSide, PeerSide, Side


class Comparison:
    """``main``: the commit into which all sides will be merged. Methods may raise `CheckoutError`."""

    def __init__(self, graph: CommitGraph, contents: Contents, main: str) -> None:
        self.main = main
        self._graph = graph
        self._contents = contents

    def clashes(self, ours: LocalSide, theirs: Side) -> Iterator[Clash]:
        """The files in which the two conflict."""
        if not any(self._compare(ours, theirs)):
            return
        ours = self.unmerged(ours)
        if isinstance(theirs, PeerSide):
            known = next(filter(self._graph.has, (theirs.tip, *theirs.outline.commits)), "")
            shared = known if self._was_tip_of(ours, known) else self._shared_commit(ours, known)
            for clash in self._compare(ours, theirs, shared):
                if not (known and self._is_merged(theirs, known, from_wire(clash.path))):
                    yield clash
        elif theirs.party.kind == "main":
            yield from self._compare(ours, theirs.since(ours.base))
        elif self._is_copy_of(ours, theirs) or self._is_copy_of(theirs, ours):
            return
        elif shared := self._shared_commit(ours, theirs.tip):
            yield from self._compare(ours.since(shared), theirs.since(shared))
        else:
            yield from self._compare(ours, self.unmerged(theirs))

    def unmerged(self, side: LocalSide) -> LocalSide:
        """``side`` without the commits that main has by a squash or a rebase."""
        return side.since(self._graph.last_merged(side.tip, self.main) or side.base)

    def on_base(self, file: File, base: str, new_base: str) -> File:
        """Count the lines of a change to ``base`` as ``new_base`` does."""
        path = from_wire(file.path)
        old, new = self._contents.in_commit(base, path), self._contents.in_commit(new_base, path)
        if old == new or not (old and new and file.spans):
            return file
        diff = self._contents.diff(old, new)
        return msgspec.structs.replace(file, spans=None if diff is None else ranges.mapped(file.spans, diff))

    def _compare(self, ours: LocalSide, theirs: Side, shared: str = "") -> Iterator[Clash]:
        for path in sorted(ours.paths & theirs.paths):
            our_file = self._pending_file(ours, path, ours.base)
            their_file = our_file and self._pending_file(theirs, path, ours.base)
            if not our_file or not their_file:
                continue
            kinds = {our_file.kind, their_file.kind}
            if (
                shared
                and kinds & {"deleted", "moved"}
                and len(kinds) > 1
                and not self._contents.in_commit(shared, path)
            ):
                continue  # a shared commit has removed it, and one side has brought it back
            shared_spans = self._edits(ours.base, shared, path) if shared else ()
            if verdict := file_clashes.judge(our_file, their_file, shared_spans):
                lines = ours.lines(our_file, verdict.spans) if verdict.spans else ()
                shown_path = our_file.renamed if our_file.kind == "moved" else our_file.path
                yield Clash(shown_path, verdict.kind, lines, verdict.ours_first)
        for path in _files_in_the_way(ours, theirs):
            yield Clash(to_wire(path), "moved")
        if ours.numbered:
            for path, other in numbered_files.taken_twice(ours.numbered, theirs.numbered):
                yield Clash(to_wire(path), "numbered", other=to_wire(other))

    def _pending_file(self, side: Side, path: str, base: str) -> File | None:
        """The part of a side's change that main lacks, in the lines of ``base``."""
        key = self.main, base, path
        if key not in side.pending:
            if isinstance(side, PeerSide) and not self._graph.has(side.base):
                return side.file_on(base, path)
            file = self._not_in_main(side, path)
            side.pending[key] = file and self.on_base(file, side.base, base)
        return side.pending[key]

    def _not_in_main(self, side: Side, path: str) -> File | None:
        """A peer may sleep while its branch is merged, and then its outline is out of date."""
        file = side.file(path)
        if file is None or side.party.kind == "main":
            return file
        if file.kind == "deleted" and isinstance(side, PeerSide):
            return file if self._contents.in_commit(self.main, path) else None
        if not file.spans:
            return file
        spans = ranges.without(file.spans, self._edits(side.base, self.main, path))
        return msgspec.structs.replace(file, spans=spans) if spans else None

    def _is_merged(self, peer: PeerSide, known: str, path: str) -> bool:
        """Is all of a peer's change to a file in merged commits? This holds also if main has changed it again."""
        file, last = peer.file(path), self._graph.last_merged(known, self.main)
        if not (file and file.spans and last and self._graph.has(peer.base)):
            return False
        return not ranges.without(file.spans, self._edits(peer.base, last, path))

    def _edits(self, old: str, new: str, path: str) -> Sequence[Span]:
        diff = self._contents.diff(self._contents.in_commit(old, path), self._contents.in_commit(new, path))
        return diff.spans if diff else ()

    def _is_copy_of(self, original: LocalSide, copy: LocalSide) -> bool:
        """Is ``copy`` a backup or a push of ``original``, from before an amend or a rebase?"""
        return not copy.source.root and not original.party.is_remote and self._was_tip_of(original, copy.tip)

    def _was_tip_of(self, side: LocalSide, commit: str) -> bool:
        if not commit or self._graph.base(commit, self.main) == commit:
            return False
        return commit in self._graph.earlier_tips(side.source.root, side.source.ref, side.tip)

    def _shared_commit(self, ours: LocalSide, theirs: str) -> str:
        """The newest unmerged commit that both sides have, or ''. ``theirs``: their newest one that we know."""
        if not theirs or ours.base == ours.tip or self._graph.base(theirs, self.main) == theirs:
            return ""
        shared = self._graph.base(ours.tip, theirs)
        if not shared or self._graph.base(shared, ours.base) == shared:
            return ""
        return shared


def _files_in_the_way(ours: Side, theirs: Side) -> Iterator[str]:
    """The paths at which one side adds a file, and the other has changed something in a directory."""
    for first, second in ((ours, theirs), (theirs, ours)):
        for path in sorted((first.paths & second.occupied) - second.paths):
            if first.letter(path) == "A":
                yield path
