"""Undo the newest changes of a file after older ones were undone, when no recorded version is the way back.

Among repeated lines the owners do not always tell which ones stay, and where. The version before the changes does.
"""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import dropwhile, islice

from synapse_git.changes.dividing.cuts import Cut, Paths
from synapse_git.changes.dividing.divide import divide
from synapse_git.changes.undo.steps import Proposal
from synapse_git.changes.work import separation
from synapse_git.changes.work.checkout_work import Work
from synapse_git.changes.work.separation import Remainder, Strip
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.store import Stored

_MAX_ENTRIES = 500


def way_back(work: Work, cut: Cut, before: Sequence[Line], undone: Writers) -> Remainder | None:
    """The version ``before`` without the changes of ``undone``. Raises: CheckoutError.

    None if it cannot stand without them, or if the result of ``cut`` differs in more than order and surplus repeats.
    """
    rest = separation.without(before, lambda owners: owners - undone)
    code, by_owners = _code(rest.content), _code(cut.content)
    if not cut.paths.result or code - by_owners or by_owners.keys() - code.keys():
        return None
    paths = Paths(cut.paths.base, cut.paths.result, cut.paths.result)
    ties = divide(work, [Cut(paths, rest.selection, rest.content, lambda owners: bool(owners - undone))])
    # The earlier undo has already parted these changes, so the lack of a parser is no reason to refuse now.
    return None if any(tie.reason != "unparsed" for tie in ties) else rest


def apply(work: Work, strip: Strip, proposal: Proposal) -> None:
    """Correct ``proposal``, which undoes a writer. Raises: CheckoutError."""
    for path, cut in proposal.cuts.items():
        step = proposal.steps.get(cut.paths.result)
        if cut.is_earlier or not (step and step.target and step.owned) or step.raw:
            continue
        rest = _before_writer(work, cut, strip)
        if rest and line_owners.owners(rest.lines) == line_owners.owners(step.owned.lines or ()):
            target, owned = step.target._replace(content=rest.content), step.owned._replace(lines=rest.lines)
            proposal.add(step._replace(target=target, owned=owned))
            proposal.cuts[path] = dataclasses.replace(cut, is_earlier=True)


def _before_writer(work: Work, cut: Cut, strip: Strip) -> Remainder | None:
    """None unless something was undone since the writer's first change, and nobody else's later change stays."""
    file = work.file(cut.path)
    entries = [stored for path in {cut.path, cut.paths.result} for stored in _since_clean(work, path)]
    entries.sort(key=lambda stored: stored.id)
    since = [*dropwhile(lambda stored: stored.entry.undone or strip(frozenset({stored.entry.writer})), entries)]
    if not (file and since) or since[0].path != cut.paths.result:
        return None
    if any(stored.entry.undone_turns for stored in since):  # the owners do not tell one turn from another
        return None
    states = [stored.entry.undone for stored in since if stored.entry.undone]
    undone = NOBODY.union(*(state.ownership.owners for state in states)) - file.owned.writers
    later = frozenset(stored.entry.writer for stored in since if not stored.entry.undone)
    first = since[0].entry
    if not undone or strip(later) - undone or first.ownership is None or first.before is None:
        return None
    content = work.store.blobs.get(first.before.blob) or b""
    if file.state.stored:
        content = content.replace(b"\r\n", b"\n")
    before = first.ownership.with_text(line_matching.split(content)).lines
    if before is None or separation.join([line.text for line in before if not line.added_by]) != cut.base.content:
        return None
    return way_back(work, cut, before, undone)


def _since_clean(work: Work, path: str) -> Iterator[Stored]:
    """Newest first."""
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_ENTRIES):
        yield stored
        if stored.entry.is_from_head:
            return


def _code(content: bytes) -> Counter[tuple[bytes, ...]]:
    return Counter(map(line_matching.meaning, filter(line_matching.is_significant, line_matching.split(content))))
