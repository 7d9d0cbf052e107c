"""The one decision on what a file becomes in an undo.

1. No later change of it still stands: it becomes the earlier version, byte for byte.
2. Otherwise the chosen changes are taken out from among the later ones. `check.ties` judges the result.
3. If that is not possible, it has conflicts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from synapse_git.changes.dividing.cuts import Cut, Paths
from synapse_git.changes.dividing.divide import divide
from synapse_git.changes.turns.file_versions import MISSING
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.parts import Earlier, FilePart
from synapse_git.changes.undo.model.steps import Span, Step
from synapse_git.changes.undo.request import Left
from synapse_git.changes.work import separation
from synapse_git.changes.work.checkout_work import Blob, Work
from synapse_git.changes.work.separation import Remainder, Strip
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.file_owners import Owned


class Decision(NamedTuple):
    """``step``: writes the file under the name that it gets; None if it stays as it is.

    ``cut``: the result as `divide` takes it, for a text. ``span``: when the file had that version, if it ever did.
    """

    part: FilePart
    step: Step | None = None
    cut: Cut | None = None
    span: Span | None = None
    conflicts: Sequence[Left] = ()


def decide(work: Work, part: FilePart, strip: Strip) -> Decision:
    """Raises: CheckoutError."""
    if part.earlier:
        return _go_back(work, part, part.earlier, strip)
    if part.lines is not None:
        return _take_out(work, part, part.lines, strip)
    return _stay(part)


def _go_back(work: Work, part: FilePart, earlier: Earlier, strip: Strip) -> Decision:
    step = _step(work, part, earlier.target, earlier.owned, raw=earlier.raw)
    if step.target is None and step.state is None:
        return _stay(part)  # it is as in HEAD already
    cut = None
    if part.lines is not None:  # other files may need its names
        cut = replace(_cut(part, step, hunks.remainder(part.lines, strip), strip), is_earlier=True)
    return Decision(part, step, cut, earlier.span)


def _take_out(work: Work, part: FilePart, lines: Sequence[Line], strip: Strip) -> Decision:
    by_lines = hunks.remainder(lines, strip)
    is_head = Blob(part.mode, by_lines.content) == part.in_head
    by_version = None if is_head else _update_outdated(work, part, by_lines)
    rest = by_version or by_lines
    target = Blob(part.mode, rest.content)
    if part.goes_if_empty and not rest.content:
        target = MISSING
    if part.recorded:
        owned = Owned(rest.lines, strip(part.recorded.whole))
        if owned == part.recorded:
            return _stay(part)
        step = _step(work, part, target if owned.owners else None, _as_recorded(part, owned), raw=False)
    else:
        step = _step(work, part, target, None, raw=True)
    has_existed = by_version is not None or target == part.in_head
    cut = replace(_cut(part, step, by_lines, strip), is_earlier=has_existed)
    if step.raw and target == part.now and step.path == part.path:
        return _stay(part)._replace(cut=cut)  # the check tells who has overwritten the changes
    return Decision(part, step, cut, conflicts=part.conflicts)


def _stay(part: FilePart) -> Decision:
    if part.if_unchanged and not (part.conflicts or part.left):
        return Decision(part, conflicts=[part.if_unchanged])
    return Decision(part, conflicts=part.conflicts)


def _update_outdated(work: Work, part: FilePart, by_lines: Remainder) -> Remainder | None:
    """The version before the chosen changes, without what was undone since.

    Among repeated lines the owners do not always tell which ones stay, and where. This version does. It counts only
    if ``by_lines`` differs from it in no more than order and surplus repeats.
    """
    if part.outdated is None:
        return None
    lines, undone = part.outdated
    rest = separation.without(lines, lambda owners: owners - undone)
    code, expected = _code(rest.content), _code(by_lines.content)
    if code.keys() != expected.keys() or not code <= expected:
        return None
    if part.recorded and line_owners.owners(rest.lines) != line_owners.owners(by_lines.lines):
        return None
    paths = Paths(part.paths.base, part.paths.result, part.paths.result)
    ties = divide(work, [Cut(paths, rest.selection, rest.content, lambda owners: bool(owners - undone))])
    # The earlier undo has already parted these changes, so the lack of a parser is no reason to refuse now.
    if any(tie.reason != "unparsed" for tie in ties):
        return None
    return rest


def _as_recorded(part: FilePart, owned: Owned) -> Owned:
    """The history has a file that stays renamed as a new one, in which the mover has added HEAD's lines."""
    if part.paths.base in ("", part.paths.result):
        return owned
    return Owned(line_owners.in_new_file(owned.lines or (), owned.whole, owned.whole))


def _step(work: Work, part: FilePart, target: Blob | None, owned: Owned | None, *, raw: bool) -> Step:
    path = part.path if target == MISSING else part.paths.result
    lines = part.recorded.lines if part.recorded else part.lines
    state = work.store.file(work.worktree, path)
    return Step(path, state, target, raw=raw, lines=lines, owned=owned, is_committed=part.is_committed)


def _cut(part: FilePart, step: Step, rest: Remainder, strip: Strip) -> Cut:
    paths = part.paths._replace(result="") if step.deletes else part.paths
    return Cut(paths, rest.selection, rest.content, lambda owners: bool(strip(owners)))


def _code(content: bytes) -> Counter[tuple[bytes, ...]]:
    return Counter(map(line_matching.meaning, filter(line_matching.is_significant, line_matching.split(content))))
