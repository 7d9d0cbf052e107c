"""The one decision on whether some changes can stand without the others.

`commit`, `undo`, `split`, `alone` and `diff` all ask it.
docs/reference/changes.md has the rules, and docs/decisions/0028-one-function-divides.md the reasons.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cache
from itertools import islice

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes import moves, separation
from synapse_git.changes.dividing import git_merge, languages, moved_blocks, names, touching
from synapse_git.changes.dividing.cuts import Cut, Tie
from synapse_git.changes.work import Work
from synapse_git.history.lines import line_matching, line_owners

# Earlier versions of a file are looked for among this many of its entries.
_MAX_VERSIONS = 50
# A place is recognized in such a version by this many unchanged lines on each side.
_CONTEXT_LINES = 3


def divide(work: Work, cuts: Sequence[Cut]) -> list[Tie]:
    """Why the results of ``cuts`` must not be written, sorted by place. Empty if they may. Raises: CheckoutError.

    ``cuts``: the changed text files, also those that stay whole or are left out whole, since they may define a name.
    """
    ties: list[Tie] = []
    for cut in cuts:
        if cut.is_divided and not cut.is_earlier:
            ties += _in_one_file(work, cut)
    ties += _by_moves(cuts)
    ties += names.ties(cuts)
    return sorted(dict.fromkeys(ties), key=lambda tie: (tie.path, tie.line, tie.detail))


def _in_one_file(work: Work, cut: Cut) -> list[Tie]:
    kept, left_out = cut.sides(range(len(cut.lines)))
    versions = cache(lambda: [*_earlier_versions(work, cut.path)])
    git_agrees = git_merge.agrees(work.tree, cut)
    ties = []
    if not git_agrees:  # changes that Git merges cleanly do not touch
        for block, tie in touching.ties(cut):
            if tie.reason == "rewrite" or not _came_first(cut, block, versions()):
                ties.append(tie)
    if not ties and (strays := [*moved_blocks.ties(cut)]) and cut.content.replace(b"\r\n", b"\n") not in versions():
        ties += strays
    if not ties and _breaks_syntax(cut):
        detail = f"the result would not be valid {languages.language(cut.path)}"
        ties.append(Tie(cut.path, _first_shared_line(cut), "syntax", kept, left_out, detail))
    if not ties and git_agrees is False and cut.content.replace(b"\r\n", b"\n") not in versions():
        ties.append(Tie(cut.path, 0, "unverified", kept, left_out, "Git's three-way merge divides it differently"))
    return ties


def _breaks_syntax(cut: Cut) -> bool:
    if not cut.paths.result or not languages.language(cut.path) or cut.result.source.is_valid:
        return False
    return all(version.source.is_valid for version in (cut.base, cut.whole) if version.path)


def _first_shared_line(cut: Cut) -> int:
    """Where changes of both sides first touch; 0 if they do nowhere."""
    for block in separation.blocks(cut.lines):
        if all(cut.sides(block)):
            return cut.line_number(block.start)
    return 0


def _came_first(cut: Cut, block: range, versions: Sequence[bytes]) -> bool:
    """Has the file once had this place as the result has it? Then what stays was written without what is left out."""
    lines, start, end = cut.lines, block.start, block.stop
    while start > max(block.start - _CONTEXT_LINES, 0) and not line_owners.is_changed(lines[start - 1]):
        start -= 1
    while end < min(block.stop + _CONTEXT_LINES, len(lines)) and not line_owners.is_changed(lines[end]):
        end += 1
    texts = [line_matching.without_end(lines[index].text) for index in range(start, end) if cut.selection.kept[index]]
    place = b"\n".join([b"\0" if start == 0 else b"", *texts, b"\0" if end == len(lines) else b""])
    return any(place in b"\0\n" + version.removesuffix(b"\n") + b"\n\0" for version in versions)


def _earlier_versions(work: Work, path: str) -> Iterator[bytes]:
    """The contents that the file has had since it was last as in HEAD, with LF as their line end."""
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_VERSIONS):
        copy = stored.entry.before
        if stored.entry.is_from_head:
            return
        if copy and copy.blob and not copy.outdated and copy.size <= HISTORY_MAX_FILE_BYTES:
            yield (work.store.blobs.get(copy.blob) or b"").replace(b"\r\n", b"\n")


def _by_moves(cuts: Sequence[Cut]) -> Iterator[Tie]:
    """Where a move has carried another writer's change along, neither has a place without the other."""
    by_path = {cut.path: cut for cut in cuts}
    for move in moves.shared_moves({cut.path: cut.lines for cut in cuts}):
        source, destination = by_path[move.source.path], by_path[move.destination.path]
        if source.stays(move.movers):
            cut, block = source, move.source
            kept = move.movers
            left_out = frozenset(writer for writer in move.removals() if not cut.stays(frozenset({writer})))
        else:
            cut, block = destination, move.destination
            kept = frozenset(writer for writer in move.additions() if cut.stays(frozenset({writer})))
            left_out = move.movers
        if kept and left_out and not cut.is_earlier:
            yield Tie(cut.path, cut.line_number(block.start), "move", kept, left_out, moved_blocks.MOVED)
