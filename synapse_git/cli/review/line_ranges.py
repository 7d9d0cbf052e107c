"""Parse the operands ``PATH:LINE`` and ``PATH:FROM-TO`` of the commands `undo` and `turns`.

A "turn" is all that an agent does for one prompt. A `CheckoutChanges` object has the uncommitted changes of one
worktree.
"""

import glob
import math
import os
import re
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.base.files import open_file
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.request import LineRange
from synapse_git.cli.common import turn_names, work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.storage.turns import Turn

_LINES = re.compile(r"([0-9]{1,9})(?:-([0-9]{1,9}))?")


def parse(
    context: Context, work: CheckoutChanges, operands: Sequence[str], changed: Sequence[str] | None = None
) -> tuple[list[str], list[LineRange]]:
    """Return the pathspecs of all ``operands``, and the line ranges among the operands.

    Args:
        changed: the paths that the chosen turns have written. They are accepted even if no such file exists now.

    Raises:
        UsageError, CheckoutError.
    """
    paths, ranges = [], []
    for operand in operands:
        if lines := _as_range(context, work, operand, changed or ()):
            ranges.append(lines)
        else:
            paths.append(operand)
    specs = work_access.pathspecs(context, work, paths, among=changed)
    for spec in specs:
        if not any(matches(path, [spec]) for path in changed or ()):
            work_access.check_paths(work, [spec])
    # If a file is also selected as a whole, as in `src src/a.py:30`, its line range is redundant.
    if specs:
        ranges = [lines for lines in ranges if not matches(lines.path, specs)]
    return [*specs, *(glob.escape(lines.path) for lines in ranges)], ranges


def parse_for_turns(
    context: Context, work: CheckoutChanges, operands: Sequence[str], recorded: Sequence[Turn]
) -> tuple[CheckoutChanges, list[str], list[LineRange]]:
    """Parse ``operands`` like `parse`, when the turn has yet to be chosen from ``recorded``.

    Return the worktree that the line numbers refer to, followed by the results of `parse`. That is the current
    worktree, unless the turns changed the named files only in other worktrees. In that case it is the worktree with the
    latest such change.
    """
    agents = {turn.agent for turn in recorded}
    entries = [*turn_review.entries_of(work.store, agent, recorded[0].start, math.inf) for agent in agents]
    entries.sort(key=lambda stored: stored.id)
    changed = sorted({stored.path for stored in entries})
    # Try each operand both as a literal path and without its line numbers.
    names = list(operands)
    for operand in operands:
        names += [path for path, lines in turn_names.split_place(operand) if _LINES.fullmatch(lines)]
    specs = work_access.pathspecs(context, work, names, among=changed)
    worktrees = [stored.worktree for stored in entries if matches(stored.path, specs)]
    if worktrees and work.worktree not in worktrees:
        root = work.store.root_of(worktrees[-1])
        if whereabouts.is_worktree_of(work.tree.common_dir, root):
            work = work_access.in_worktree(context, work, root)
    return work, *parse(context, work, operands, changed)


def _as_range(context: Context, work: CheckoutChanges, operand: str, changed: Sequence[str]) -> LineRange | None:
    """Parse ``operand`` as a line range. Return None if it is a plain path, or if its PATH part names no file."""
    path_and_lines = turn_names.split_place(operand)
    is_exclusion = re.match(r":(/?[!^]|\(.*exclude)", operand)
    if not path_and_lines or is_exclusion:
        return None
    # A file may really be called `notes:30`. Such a file takes precedence over line 30 of `notes`.
    (literal,) = work_access.pathspecs(context, work, [operand])
    if os.path.lexists(work.tree.full(literal)) or literal in changed or work.file(literal):
        return None
    for name, numbers in path_and_lines:
        (path,) = work_access.pathspecs(context, work, [name])
        if os.path.lexists(work.tree.full(path)) or work.file(path):
            return _checked_range(work, operand, path, numbers)
    return None


def _checked_range(work: CheckoutChanges, operand: str, path: str, numbers: str) -> LineRange:
    first = last = 0
    if match := _LINES.fullmatch(numbers):
        first, last = int(match[1]), int(match[2] or match[1])
    if not 0 < first <= last:
        raise UsageError(
            f"{texts.safe(operand)} is no range of lines. Use PATH:LINE or PATH:FROM-TO, "
            "counted from 1 and with the lower number first"
        )
    count = _count_lines(work, path)
    if first > max(count, 1):
        raise UsageError(f"{repo_paths.show(path)} has only {texts.count(count, 'line')}. Nothing was changed")
    return LineRange(path, first, last)


def _count_lines(work: CheckoutChanges, path: str) -> int:
    try:
        with open_file(work.tree.full(path)) as file:
            return sum(1 for _ in file)
    except OSError as error:
        raise UsageError(f"{repo_paths.show(path)} is not a readable file. Name it without lines") from error
