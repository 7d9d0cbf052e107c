"""Decide what one file becomes in an undo. Start at `decide`.

Say the agent Ana added `retry()` to a.py, and her change is "chosen" to be undone. There are three main outcomes:

- Nobody has changed a.py since. It goes back to its earlier version (`_go_back`).
- Ben has added `log()` since. The file is rebuilt line by line, with `log()` and without `retry()` (`_take_out_*`).
- Ben has deleted the file since. That is a conflict.

The input is a `FilePart`, with the facts about the file. Its ``lines`` also include removed lines, and each has
"owners", who added or removed it. ``strip`` removes the chosen changes' owners from a set of owners, and
``hunks.remainder(lines, strip)`` is the file without those changes. A version (`Blob`) whose ``mode`` is 0 stands for a
missing file.

To undo all of a writer's changes, the owners are read from the edit history. To undo some turns (an agent's work on one
prompt each), they come from a "replay", which applies the file's recorded writes again with each turn as an owner.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import NamedTuple

from synapse_git.changes.separability.cuts import Cut, Paths
from synapse_git.changes.separability.divide import divide
from synapse_git.changes.turns.file_versions import MISSING
from synapse_git.changes.uncommitted import separation, shared_imports
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges
from synapse_git.changes.uncommitted.separation import OwnerFilter, Remainder
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import LATER
from synapse_git.changes.undo.decide import by_merge, conflicts
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.parts import (
    CommittedTurns,
    EarlierVersion,
    FilePart,
    Timeline,
    UncommittedTurns,
    WritersChanges,
)
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.file_owners import Owned


class Decision(NamedTuple):
    """The outcome of an undo for one file.

    Attributes:
        step: writes the file under the name that it gets. None if the file stays as it is.
        cut: for a text file, which lines the result keeps. A later stage checks with it that no change which stays
            depends on an undone one. ``cut.is_earlier`` says that the file once had the result, which spares it some
            of those checks.
        span: when the file had the resulting version, if it ever did.
        conflicts: the reasons why the file cannot be undone.
        shared: reports the lines that stay because they also belong to somebody else.
    """

    part: FilePart
    step: UndoStep | None = None
    cut: Cut | None = None
    span: TimeSpan | None = None
    conflicts: Sequence[KeptChange] = ()
    shared: KeptChange | None = None


def decide(work: CheckoutChanges, choice: Choice, part: FilePart) -> Decision:
    """Decide what the file of ``part`` becomes. Raises: CheckoutError."""
    # The chosen changes renamed a.py to b.py, and somebody then renamed b.py to c.py. Neither name is right. But if
    # committed turns created the file, there is no a.py to go back to.
    needs_no_name = isinstance(part.changes, CommittedTurns) and part.changes.timeline.creates_file
    if part.later_renamers and not needs_no_name:
        return Decision(part, conflicts=[conflicts.renamed_again(choice, part)])
    # No chosen change is in the file any more, or its versions cannot be read.
    if part.changes is None:
        return _stay(part)
    # The file has no later changes by `others`. Restore its earlier version, byte for byte.
    if part.earlier and not part.others:
        return _go_back(work, part, part.earlier, choice.strip)

    # Take the chosen changes out, and keep the later ones. `lines` is None for a binary, filtered or deleted file.
    lines = part.lines if part.now.mode else None
    match part.changes:
        case CommittedTurns(timeline):
            return _without_committed_turns(work, choice, part, lines, timeline)
        case UncommittedTurns(timeline) if lines is not None:
            return _without_uncommitted_turns(work, choice, part, lines, timeline)
        case WritersChanges(recorded) if lines is not None:
            return _keeping_imports(work, choice, part, lines, partial(_take_out_recorded, recorded=recorded))
    # The file cannot be undone line by line, and others have changed it too.
    return Decision(part, conflicts=[conflicts.in_one_piece(choice, part)])


def _without_uncommitted_turns(
    work: CheckoutChanges, choice: Choice, part: FilePart, lines: Sequence[Line], timeline: Timeline
) -> Decision:
    """Take the turns' lines out of a text file."""
    takes_out_creation = timeline.creates_file and not _picks_single_lines(choice, part)
    if takes_out_creation and _is_new_file_needed(work, choice, part):
        return Decision(part, conflicts=[conflicts.in_new_file(choice, part)])
    # The turn added `import os`. Another agent needed it too, and committed it with its own work. So it stays, with the
    # placeholder owner `LATER`.
    if part.in_head and part.in_head.content:
        lines = shared_imports.keep_committed(lines, choice.strip, part.in_head.content, frozenset({LATER}))
    take_out = partial(_take_out_replayed, timeline=timeline, head_without_turns=part.in_head)
    return _keeping_imports(work, choice, part, lines, take_out)._replace(shared=part.shared)


def _without_committed_turns(
    work: CheckoutChanges, choice: Choice, part: FilePart, lines: Sequence[Line] | None, timeline: Timeline
) -> Decision:
    """Revert the turns, as ``git revert`` would if that merges cleanly, and otherwise line by line."""
    # `merged` is None if the merge has no clean result, and `MISSING` if it deletes the file.
    merged = by_merge.reverted(work.tree, part, timeline, choice.writers)
    if merged == part.now and part.paths.result == part.path:
        # A later commit has already reverted the turns.
        return _stay(part)
    if lines is None or merged == MISSING:
        if merged and (merged.mode or part.now.mode):
            # The turn replaced logo.png, and somebody then only renamed it. No lines have to be separated.
            return Decision(part, _step(work, part, merged, lines=None, owned=None, raw=True))
        return Decision(part, conflicts=[conflicts.in_one_piece(choice, part)])
    shared = part.shared
    if merged and merged.content != hunks.remainder(lines, choice.strip).content:
        # The turn added `return None`, and a pull brought another one. The replay has to guess which is whose, so a
        # clean merge overrules it.
        lines, shared = by_merge.lines_of(part, timeline, merged, choice.writers), None
    # The turn created `def total():` with its body, and a later commit added a line to that body. One line would stay.
    takes_out_creation = timeline.creates_file and not _picks_single_lines(choice, part)
    if takes_out_creation and hunks.remainder(lines, choice.strip).content:
        return Decision(part, conflicts=[conflicts.in_new_file(choice, part)])
    take_out = partial(_take_out_replayed, timeline=timeline, head_without_turns=None)
    return _keeping_imports(work, choice, part, lines, take_out)._replace(shared=shared)


def _is_new_file_needed(work: CheckoutChanges, choice: Choice, part: FilePart) -> bool:
    """Return true if later uncommitted changes need the file that the turns created."""
    file = work.file(part.path)
    if file and file.origin:
        # The turn ran `mv a.py b.py`, so b.py is new, but holds the only copy of the others' changes to a.py.
        return True
    # Turn 1 created cart.py, and turn 2 of the same agent added a method. Alone, that method is a fragment.
    agent_wrote_again = choice.turns is not None and choice.turns.agent in choice.turns.names_of(part.others)
    return agent_wrote_again and part.in_head == MISSING and not choice.request.force


def _picks_single_lines(choice: Choice, part: FilePart) -> bool:
    """Return true if changes are chosen one by one, within line ranges none of which covers the whole file.

    If the user picks the lines 3-5 of a new file with ten lines, the file stays. With the lines 1-10, it goes.
    """
    request = choice.request
    ranges = [lines for lines in request.lines if lines.path == part.path]
    if not (ranges and (request.lists_changes or request.changes)):
        return False
    count = len(line_matching.split(part.now.content or b""))
    return all(lines.first > 1 or lines.last < count for lines in ranges)


def _go_back(work: CheckoutChanges, part: FilePart, earlier: EarlierVersion, strip: OwnerFilter) -> Decision:
    """Return the decision to restore the ``earlier`` version."""
    step = _step(work, part, earlier.target, part.lines, earlier.owned, raw=earlier.raw)
    if step.target is None and step.state is None:
        # The file already equals HEAD's version.
        return _stay(part)
    cut = None
    # The earlier version may lack `def total():`, which another file now calls. The dependency check needs a cut to
    # find that.
    if part.lines is not None:
        cut = replace(_cut(part, step, hunks.remainder(part.lines, strip), strip), is_earlier=True)
    return Decision(part, step, cut, earlier.span)


def _keeping_imports(
    work: CheckoutChanges, choice: Choice, part: FilePart, lines: Sequence[Line], take_out: Callable[..., Decision]
) -> Decision:
    """Decide by ``take_out``, which is one of the `_take_out_*` functions, but keep imports that other changes need.

    Say the chosen changes added `import os` and `os.remove(path)`, and somebody else then added `os.getcwd()`. Only
    `os.remove(path)` goes.
    """
    # In `imports.lines`, `import os` belongs to the writer who still needs it. `imports.taken` has its name.
    imports = shared_imports.share(part.path, lines, choice.strip, cache(work.other_files), is_undo=True)
    decision = take_out(work, part, imports.lines, choice.strip)
    if decision.step:
        return decision._replace(step=decision.step._replace(kept_imports=tuple(imports.taken)))
    # If `import os` is all there is to undo, draft its removal anyway. The dependency check then reports who needs it.
    return take_out(work, part, lines, choice.strip) if imports.taken else decision


def _take_out_recorded(
    work: CheckoutChanges, part: FilePart, lines: Sequence[Line], strip: OwnerFilter, *, recorded: Owned
) -> Decision:
    """Take all of a writer's changes out of ``lines``. ``recorded`` has the file's owners in the history."""
    by_lines = hunks.remainder(lines, strip)
    by_version = _by_outdated_version(work, part, by_lines)
    # The result's owners will be stored, so use the earlier version only if it has the same ones.
    if by_version and line_owners.owners(by_version.lines) != line_owners.owners(by_lines.lines):
        by_version = None
    rest = by_version or by_lines
    # `whole` are the owners of changes to the file as a whole, such as a rename.
    owned = Owned(rest.lines, strip(recorded.whole))
    if owned == recorded:
        return _stay(part)
    # A target of None stands for HEAD's version, which is right if no owner is left.
    target = Blob(part.mode, rest.content) if owned.owners else None
    step = _step(work, part, target, lines, _as_recorded(part, owned), raw=False)
    cut = replace(_cut(part, step, by_lines, strip), is_earlier=by_version is not None)
    return Decision(part, step, cut, conflicts=part.obstacles)


def _take_out_replayed(
    work: CheckoutChanges,
    part: FilePart,
    lines: Sequence[Line],
    strip: OwnerFilter,
    *,
    timeline: Timeline,
    head_without_turns: Blob | None,
) -> Decision:
    """Take the turns' changes out of ``lines``.

    ``head_without_turns`` is HEAD's version of the file. It is None if HEAD may have some of the turns' changes.
    """
    by_lines = hunks.remainder(lines, strip)
    # If the result is exactly HEAD's version, no earlier version can improve on it.
    is_head = Blob(part.mode, by_lines.content) == head_without_turns
    by_version = None if is_head else _by_outdated_version(work, part, by_lines)
    target = Blob(part.mode, (by_version or by_lines).content)
    # Delete a new file that becomes empty. Either these turns created it, or Ana did, Ben added a line, Ana was undone
    # (`is_creation_undone`), and now Ben's turn is.
    if (timeline.creates_file or part.is_creation_undone) and not target.content:
        target = MISSING
    step = _step(work, part, target, lines, owned=None, raw=True)
    has_existed = by_version is not None or target == head_without_turns
    cut = replace(_cut(part, step, by_lines, strip), is_earlier=has_existed)
    if target == part.now and step.path == part.path:
        # The turn wrote `limit = 2`, and somebody has made it `limit = 3`. Nothing changes, but the cut lets the
        # dependency check report who has overwritten the line.
        return _stay(part)._replace(cut=cut)
    return Decision(part, step, cut, conflicts=part.obstacles)


def _stay(part: FilePart) -> Decision:
    """Return the decision to leave the file as it is, with any conflicts that explain why."""
    has_other_report = part.obstacles or part.left or part.shared
    # The turn added `import os`, the user deleted that line, and Ben wrote it again. The file looks as if there were
    # something to undo, so the report `lookalikes` says why there is not.
    if part.lookalikes and not has_other_report:
        return Decision(part, conflicts=[part.lookalikes])
    return Decision(part, conflicts=part.obstacles)


def _by_outdated_version(work: CheckoutChanges, part: FilePart, by_lines: Remainder) -> Remainder | None:
    """Return the version before the chosen changes, without the older changes that were undone since.

    Say turns 1 and 2 each added a function that ends in `return None`. Turn 1 was undone, and now turn 2 is. The line
    owners, which give ``by_lines``, may confuse the two `return None`, and leave one at the wrong place. The version
    before turn 2 has no such doubt. It is only "outdated": it still has turn 1, which is taken out here.

    Return None if the file has no such version, or if it cannot be trusted.
    """
    if part.outdated is None:
        return None
    lines, undone = part.outdated
    rest = separation.without(lines, lambda owners: owners - undone)
    # `by_lines` may have the lines in another order, and may have extra copies of them. Any other difference is a real
    # change that the outdated version does not know of.
    in_version, in_by_lines = _count_code_lines(rest.content), _count_code_lines(by_lines.content)
    if in_version.keys() != in_by_lines.keys() or not in_version <= in_by_lines:
        return None
    # `divide` lists the changes in that version that cannot do without the undone ones.
    paths = Paths(part.paths.base, part.paths.result, part.paths.result)
    dependencies = divide(work, [Cut(paths, rest.selection, rest.content, lambda owners: bool(owners - undone))])
    # The earlier undo has already separated these changes, so the lack of a parser is no reason to refuse now.
    if any(dependency.reason != "unparsed" for dependency in dependencies):
        return None
    return rest


def _as_recorded(part: FilePart, owned: Owned) -> Owned:
    """Convert ``owned`` to the form in which the history records the file.

    Say Ana is undone, and Ben's rename of a.py to b.py stays. HEAD has no b.py, so the history records the lines of
    HEAD's a.py as added by Ben.
    """
    # `base` is the name before all changes, or '' for a new file. `result` is the name after the undo.
    if part.paths.base in ("", part.paths.result):
        return owned
    return Owned(line_owners.in_new_file(owned.lines or (), owned.whole, owned.whole))


def _step(
    work: CheckoutChanges,
    part: FilePart,
    target: Blob | None,
    lines: Sequence[Line] | None,
    owned: Owned | None,
    *,
    raw: bool,
) -> UndoStep:
    """Return the step that gives the file the version ``target``, or HEAD's version if that is None.

    ``lines`` are the lines before the undo, and ``owned`` has the owners after it, if they are known. ``raw`` means
    that ``target`` is in the form on disk, and not in Git's: with `core.autocrlf`, it has CRLF rather than LF.
    """
    path = part.path if target == MISSING else part.paths.result
    if isinstance(part.changes, WritersChanges):
        # Use the recorded lines rather than ``lines``. For a deleted file they are None.
        lines = part.changes.recorded.lines
    state = work.store.file(work.worktree, path)
    is_committed = isinstance(part.changes, CommittedTurns)
    return UndoStep(path, state, target, raw=raw, lines=lines, owned=owned, is_committed=is_committed)


def _cut(part: FilePart, step: UndoStep, rest: Remainder, strip: OwnerFilter) -> Cut:
    """Describe the result ``rest`` for the dependency check. A change stays if ``strip`` leaves it an owner."""
    paths = part.paths._replace(result="") if step.deletes else part.paths
    return Cut(paths, rest.selection, rest.content, lambda owners: bool(strip(owners)))


def _count_code_lines(content: bytes) -> Counter[tuple[bytes, ...]]:
    r"""Count the lines that have a letter or digit, each in its canonical form.

    >>> _count_code_lines(b"x=1\n\n}\n") == _count_code_lines(b"x = 1\n")
    True
    """
    return Counter(map(line_matching.canonical, filter(line_matching.is_significant, line_matching.split(content))))
