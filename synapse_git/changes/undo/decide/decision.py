"""Decide what one file becomes in an undo. Start at `decide`, which has three cases.

A `FilePart` has the facts about the file and the "chosen" changes, which are those to undo. Each of its lines has
"owners", who added or removed the line. The function ``strip`` removes the chosen changes' owners from a set of owners.
For an undo of turns (an agent's work on one prompt each), the owners come from a "replay" of the recorded changes.
"""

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
    """The outcome of an undo for one file.

    Attributes:
        step: writes the file under the name that it gets. None if the file stays as it is.
        cut: for a text file, the result in the form that `divide` checks for dependencies.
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


def decide(work: Work, choice: Choice, part: FilePart) -> Decision:
    """Decide what the file of ``part`` becomes. Raises: CheckoutError."""
    # A later rename conflicts with the undo of an earlier one. But if committed turns created the file, it has no
    # earlier name to go back to.
    needs_no_name = part.is_created and part.may_be_committed
    if part.later_renamers and not needs_no_name:
        return Decision(part, conflicts=[conflicts.renamed_again(choice, part)])
    if not part.has_changes:
        return _stay(part)

    # 1. The file has no later changes. Restore its earlier version, byte for byte.
    if part.earlier and not part.others:
        return _go_back(work, part, part.earlier, choice.strip)

    # 2. Take the chosen changes out, and keep the later ones. `check.dependent_changes` checks the result afterwards.
    merged = by_merge.reverted(work.tree, part, choice.writers) if part.may_be_committed else None
    if merged == part.now and part.paths.result == part.path:
        # A later commit has already reverted the chosen changes.
        return _stay(part)
    if part.lines is not None and part.now.mode and merged != MISSING:
        lines, shared = part.lines, part.shared
        if merged and merged.content != hunks.remainder(lines, choice.strip).content:
            # When a replay goes through commits, it has to guess among equal lines. So a clean merge overrules it.
            lines, shared = by_merge.lines_of(part, merged, choice.writers), None
        if part.is_created and _leaves_a_fragment(work, choice, part, lines):
            return Decision(part, conflicts=[conflicts.in_new_file(choice, part)])
        return _take_out_but_imports(work, part, lines, choice.strip)._replace(shared=shared)
    if merged and (merged.mode or part.now.mode):
        # Either the chosen or the later changes affect only the file's name or mode, so no lines have to be separated.
        return Decision(part, _step(work, part, merged, None, None, raw=True))

    # 3. The file is binary, filtered or deleted, and others have changed it too.
    return Decision(part, conflicts=[conflicts.in_one_piece(choice, part)])


def _leaves_a_fragment(work: Work, choice: Choice, part: FilePart, lines: Sequence[Line]) -> bool:
    """Return true if undoing the turns that created this file would leave later changes that need the rest of it."""
    if _picks_single_lines(choice, part):
        # The rest of the file stays, and is checked for dependencies.
        return False
    if part.may_be_committed:
        return bool(hunks.remainder(lines, choice.strip).content)
    file = work.file(part.path)
    if file and file.origin:
        # The file is a renamed version of a deleted file.
        return True
    agent_wrote_again = choice.turns is not None and choice.turns.agent in choice.turns.names_of(part.others)
    return agent_wrote_again and part.in_head == MISSING and not choice.request.force


def _picks_single_lines(choice: Choice, part: FilePart) -> bool:
    """Return true if changes are chosen one by one, within line ranges none of which covers the whole file."""
    request = choice.request
    ranges = [lines for lines in request.lines if lines.path == part.path]
    if not (ranges and (request.lists_changes or request.changes)):
        return False
    count = len(line_matching.split(part.now.content or b""))
    return all(lines.first > 1 or lines.last < count for lines in ranges)


def _go_back(work: Work, part: FilePart, earlier: EarlierVersion, strip: OwnerFilter) -> Decision:
    """Return the decision to restore the ``earlier`` version."""
    step = _step(work, part, earlier.target, part.lines, earlier.owned, raw=earlier.raw)
    if step.target is None and step.state is None:
        # The file already equals HEAD's version.
        return _stay(part)
    cut = None
    # Other files may use names that this file loses, so the dependency check needs a cut.
    if part.lines is not None:
        cut = replace(_cut(part, step, hunks.remainder(part.lines, strip), strip), is_earlier=True)
    return Decision(part, step, cut, earlier.span)


def _take_out_but_imports(work: Work, part: FilePart, lines: Sequence[Line], strip: OwnerFilter) -> Decision:
    """Like `_take_out`, but keep an import that other changes need, or that another writer's commit has included."""
    head = part.in_head.content if part.in_head else None
    # `part.recorded` is set if the lines come from the recorded owners, and not from a replay.
    if head and not (part.may_be_committed or part.recorded):
        lines = shared_imports.keep_committed(lines, strip, head, frozenset({LATER}))
    shared = shared_imports.share(part.path, lines, strip, cache(work.other_files), is_undo=True)
    decision = _take_out(work, part, shared.lines, strip)
    if decision.step:
        return decision._replace(step=decision.step._replace(kept_imports=tuple(shared.taken)))
    # If a needed import is all there is to undo, draft its removal anyway. The dependency check then reports who needs
    # it.
    return _take_out(work, part, lines, strip) if shared.taken else decision


def _take_out(work: Work, part: FilePart, lines: Sequence[Line], strip: OwnerFilter) -> Decision:
    """Return the decision to take the chosen changes out of ``lines``, and to keep all other changes."""
    by_lines = hunks.remainder(lines, strip)
    # HEAD's version is known to be consistent, unless it may itself be built on the chosen changes.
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
        # A target of None stands for HEAD's version, which is right if no owner is left.
        step = _step(work, part, target if owned.owners else None, lines, _as_recorded(part, owned), raw=False)
    else:
        step = _step(work, part, target, lines, None, raw=True)
    has_existed = by_version is not None or target == sound_head
    cut = replace(_cut(part, step, by_lines, strip), is_earlier=has_existed)
    if step.raw and target == part.now and step.path == part.path:
        # The undo would change nothing. Keep the cut, so that the dependency check can report who has overwritten the
        # chosen changes.
        return _stay(part)._replace(cut=cut)
    return Decision(part, step, cut, conflicts=part.obstacles)


def _stay(part: FilePart) -> Decision:
    """Return the decision to leave the file as it is, with any conflicts that explain why."""
    is_explained = part.obstacles or part.left or part.shared
    # `lookalikes` reports that somebody has written lines that look like the chosen ones.
    if part.lookalikes and not is_explained:
        return Decision(part, conflicts=[part.lookalikes])
    return Decision(part, conflicts=part.obstacles)


def _by_outdated_version(work: Work, part: FilePart, by_lines: Remainder) -> Remainder | None:
    """Return the version before the chosen changes, without the older changes that were undone since.

    ``by_lines`` is the result according to the line owners. If lines are repeated, the owners do not always show which
    copies stay, and where. The earlier version does show that. It is used only if ``by_lines`` differs from it in
    nothing but the order of lines and extra copies of lines. Otherwise the result is None.
    """
    # `outdated` is set if the file has no later change, but its earlier version has changes that were undone since.
    if part.outdated is None:
        return None
    lines, undone = part.outdated
    rest = separation.without(lines, lambda owners: owners - undone)
    code, expected = _count_code_lines(rest.content), _count_code_lines(by_lines.content)
    if code.keys() != expected.keys() or not code <= expected:
        return None
    if part.recorded and line_owners.owners(rest.lines) != line_owners.owners(by_lines.lines):
        return None
    paths = Paths(part.paths.base, part.paths.result, part.paths.result)
    dependencies = divide(work, [Cut(paths, rest.selection, rest.content, lambda owners: bool(owners - undone))])
    # The earlier undo has already separated these changes, so the lack of a parser is no reason to refuse now.
    if any(dependency.reason != "unparsed" for dependency in dependencies):
        return None
    return rest


def _as_recorded(part: FilePart, owned: Owned) -> Owned:
    """Convert ``owned`` to the form in which the history records the file.

    If a rename stays, the history treats the file as a new one, in which whoever renamed it has added HEAD's lines.
    """
    if part.paths.base in ("", part.paths.result):
        return owned
    return Owned(line_owners.in_new_file(owned.lines or (), owned.whole, owned.whole))


def _step(
    work: Work, part: FilePart, target: Blob | None, lines: Sequence[Line] | None, owned: Owned | None, *, raw: bool
) -> UndoStep:
    """Return the step that gives the file the version ``target``, or HEAD's version if that is None.

    ``owned`` has the owners after the undo, if they are known. ``raw`` means that ``target`` is in the form that the
    worktree has, and not in the form that Git stores.
    """
    path = part.path if target == MISSING else part.paths.result
    if part.recorded:
        # Use the recorded lines rather than ``lines``. For a deleted file they are None.
        lines = part.recorded.lines
    state = work.store.file(work.worktree, path)
    return UndoStep(path, state, target, raw=raw, lines=lines, owned=owned, is_committed=part.may_be_committed)


def _cut(part: FilePart, step: UndoStep, rest: Remainder, strip: OwnerFilter) -> Cut:
    paths = part.paths._replace(result="") if step.deletes else part.paths
    return Cut(paths, rest.selection, rest.content, lambda owners: bool(strip(owners)))


def _count_code_lines(content: bytes) -> Counter[tuple[bytes, ...]]:
    """Count the lines that have a letter or digit, each in its canonical form."""
    return Counter(map(line_matching.canonical, filter(line_matching.is_significant, line_matching.split(content))))
