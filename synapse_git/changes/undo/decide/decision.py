"""The one decision on what a file becomes in an undo. `decide` has its three steps."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from typing import NamedTuple

from synapse_git.changes.separability.cuts import Cut, Paths
from synapse_git.changes.separability.divide import divide
from synapse_git.changes.turns.file_versions import MISSING
from synapse_git.changes.uncommitted import separation, shared_imports
from synapse_git.changes.uncommitted.checkout_work import Blob, Work
from synapse_git.changes.uncommitted.separation import OwnerFilter, Remainder
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import LATER
from synapse_git.changes.undo.decide import by_merge, conflicts
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.parts import EarlierVersion, FilePart
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.file_owners import Owned


class Decision(NamedTuple):
    """``step``: writes the file under the name that it gets; None if it stays as it is.

    ``cut``: the result as `divide` takes it, for a text. ``span``: when the file had that version, if it ever did.
    ``shared``: says that lines stay because they are also somebody else's.
    """

    part: FilePart
    step: UndoStep | None = None
    cut: Cut | None = None
    span: TimeSpan | None = None
    conflicts: Sequence[KeptChange] = ()
    shared: KeptChange | None = None


def decide(work: Work, choice: Choice, part: FilePart) -> Decision:
    """Raises: CheckoutError."""
    needs_no_name = part.is_created and part.may_be_committed
    if part.later_renamers and not needs_no_name:
        return Decision(part, conflicts=[conflicts.renamed_again(choice, part)])
    if not part.has_changes:
        return _stay(part)

    # 1. No later change still stands: it becomes the earlier version, byte for byte.
    if part.earlier and not part.others:
        return _go_back(work, part, part.earlier, choice.strip)

    # 2. The changes are taken out from among the later ones. `check.dependent_changes` then judges the result.
    merged = by_merge.reverted(work.tree, part, choice.writers) if part.may_be_committed else None
    if merged == part.now and part.paths.result == part.path:
        return _stay(part)  # a later commit has reverted them
    if part.lines is not None and part.now.mode and merged != MISSING:
        lines, shared = part.lines, part.shared
        if merged and merged.content != hunks.remainder(lines, choice.strip).content:
            # Through commits, a replay only guesses among equal lines. A clean merge overrules it.
            lines, shared = by_merge.lines_of(part, merged, choice.writers), None
        if part.is_created and _leaves_a_fragment(work, choice, part, lines):
            return Decision(part, conflicts=[conflicts.in_new_file(choice, part)])
        return _take_out_but_imports(work, part, lines, choice.strip)._replace(shared=shared)
    if merged and (merged.mode or part.now.mode):
        # One side has changed only the file's name or mode, so no lines have to be divided.
        return Decision(part, _step(work, part, merged, None, None, raw=True))

    # 3. It is binary, filtered or deleted, and others have changed it too.
    return Decision(part, conflicts=[conflicts.in_one_piece(choice, part)])


def _leaves_a_fragment(work: Work, choice: Choice, part: FilePart, lines: Sequence[Line]) -> bool:
    """For a file that the turns created: do the later changes need the rest of it?"""
    if _picks_single_lines(choice, part):
        return False  # the rest stays, and is checked for dependencies
    if part.may_be_committed:
        return bool(hunks.remainder(lines, choice.strip).content)
    file = work.file(part.path)
    if file and file.origin:
        return True  # it continues a deleted file
    is_continued = choice.turns is not None and choice.turns.agent in choice.turns.names_of(part.others)
    return is_continued and part.in_head == MISSING and not choice.request.force


def _picks_single_lines(choice: Choice, part: FilePart) -> bool:
    """Are changes chosen one by one, within a range that does not cover the file?"""
    request = choice.request
    ranges = [lines for lines in request.lines if lines.path == part.path]
    if not (ranges and (request.lists_changes or request.changes)):
        return False
    count = len(line_matching.split(part.now.content or b""))
    return all(lines.first > 1 or lines.last < count for lines in ranges)


def _go_back(work: Work, part: FilePart, earlier: EarlierVersion, strip: OwnerFilter) -> Decision:
    step = _step(work, part, earlier.target, part.lines, earlier.owned, raw=earlier.raw)
    if step.target is None and step.state is None:
        return _stay(part)  # it is as in HEAD already
    cut = None
    if part.lines is not None:  # other files may need its names
        cut = replace(_cut(part, step, hunks.remainder(part.lines, strip), strip), is_earlier=True)
    return Decision(part, step, cut, earlier.span)


def _take_out_but_imports(work: Work, part: FilePart, lines: Sequence[Line], strip: OwnerFilter) -> Decision:
    """An import stays if other changes need it, or if it has gone along with another writer's commit."""
    head = part.in_head.content if part.in_head else None
    if head and not (part.may_be_committed or part.recorded):
        lines = shared_imports.keep_committed(lines, strip, head, frozenset({LATER}))
    shared = shared_imports.share(part.path, lines, strip, cache(work.other_files), is_undo=True)
    decision = _take_out(work, part, shared.lines, strip)
    if decision.step:
        return decision._replace(step=decision.step._replace(kept_imports=tuple(shared.taken)))
    # If nothing but a needed import is to be undone, the check says who needs it.
    return _take_out(work, part, lines, strip) if shared.taken else decision


def _take_out(work: Work, part: FilePart, lines: Sequence[Line], strip: OwnerFilter) -> Decision:
    by_lines = hunks.remainder(lines, strip)
    # HEAD's version can stand alone, unless it is itself built on the changes.
    sound_head = None if part.may_be_committed else part.in_head
    is_head = Blob(part.mode, by_lines.content) == sound_head
    by_version = None if is_head else _by_outdated_version(work, part, by_lines)
    rest = by_version or by_lines
    target = Blob(part.mode, rest.content)
    if (part.is_created or part.is_creation_undone) and not rest.content:
        target = MISSING
    if part.recorded:
        owned = Owned(rest.lines, strip(part.recorded.whole))
        if owned == part.recorded:
            return _stay(part)
        step = _step(work, part, target if owned.owners else None, lines, _as_recorded(part, owned), raw=False)
    else:
        step = _step(work, part, target, lines, None, raw=True)
    has_existed = by_version is not None or target == sound_head
    cut = replace(_cut(part, step, by_lines, strip), is_earlier=has_existed)
    if step.raw and target == part.now and step.path == part.path:
        return _stay(part)._replace(cut=cut)  # the check tells who has overwritten the changes
    return Decision(part, step, cut, conflicts=part.obstacles)


def _stay(part: FilePart) -> Decision:
    is_explained = part.obstacles or part.left or part.shared
    if part.lookalikes and not is_explained:
        return Decision(part, conflicts=[part.lookalikes])
    return Decision(part, conflicts=part.obstacles)


def _by_outdated_version(work: Work, part: FilePart, by_lines: Remainder) -> Remainder | None:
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
    dependencies = divide(work, [Cut(paths, rest.selection, rest.content, lambda owners: bool(owners - undone))])
    # The earlier undo has already parted these changes, so the lack of a parser is no reason to refuse now.
    if any(dependency.reason != "unparsed" for dependency in dependencies):
        return None
    return rest


def _as_recorded(part: FilePart, owned: Owned) -> Owned:
    """The history has a file that stays renamed as a new one, in which the mover has added HEAD's lines."""
    if part.paths.base in ("", part.paths.result):
        return owned
    return Owned(line_owners.in_new_file(owned.lines or (), owned.whole, owned.whole))


def _step(
    work: Work, part: FilePart, target: Blob | None, lines: Sequence[Line] | None, owned: Owned | None, *, raw: bool
) -> UndoStep:
    path = part.path if target == MISSING else part.paths.result
    if part.recorded:
        lines = part.recorded.lines  # a deleted file has none on record
    state = work.store.file(work.worktree, path)
    return UndoStep(path, state, target, raw=raw, lines=lines, owned=owned, is_committed=part.may_be_committed)


def _cut(part: FilePart, step: UndoStep, rest: Remainder, strip: OwnerFilter) -> Cut:
    paths = part.paths._replace(result="") if step.deletes else part.paths
    return Cut(paths, rest.selection, rest.content, lambda owners: bool(strip(owners)))


def _code(content: bytes) -> Counter[tuple[bytes, ...]]:
    return Counter(map(line_matching.canonical, filter(line_matching.is_significant, line_matching.split(content))))
