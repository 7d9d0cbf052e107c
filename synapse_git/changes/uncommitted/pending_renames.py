"""Keep another writer's uncommitted rename out of a commit, also where it has reached the committed lines. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.changes.uncommitted import pending_layouts
from synapse_git.changes.uncommitted.other_files import OtherFile, OtherFiles
from synapse_git.history.lines import line_owners, line_renames
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import Swap, TouchUp, names_in
from synapse_git.history.lines.writers import Chosen, Writers


def left_out(lines: Sequence[Line], chosen: Chosen, files: OtherFiles) -> Sequence[Line]:
    """``lines``, in which the chosen writers have their texts from before the pending renames and layouts of others.

    A rename is pending while it has an uncommitted change to a line of HEAD. Any other is committed already, or
    concerns only uncommitted code, and so is whole with the new name.
    """
    layouts = pending_layouts.find(lines, chosen)
    if not layouts and not _renames_by_others(lines, chosen):
        return lines
    touch_ups = []
    for file in files():
        if any(map(chosen, file.owners)):
            touch_ups += _renames_by_others(file.lines(), chosen)
    pending = _pending(touch_ups, files())

    def is_separate(line: Line, touch_up: TouchUp) -> bool:
        if not touch_up.renames():
            return touch_up in layouts and any(map(chosen, line.added_by))
        return _is_by_another(line, touch_up, chosen) and pending.issuperset(touch_up.renames())

    return line_renames.separated(lines, is_separate)


def _is_by_another(line: Line, touch_up: TouchUp, chosen: Chosen) -> bool:
    return not touch_up.committed and any(map(chosen, line.added_by)) and not any(map(chosen, touch_up.by))


def _renames_by_others(lines: Sequence[Line], chosen: Chosen) -> list[TouchUp]:
    found = []
    for line, touch_up in line_owners.touch_ups(lines):
        if _is_by_another(line, touch_up, chosen) and touch_up.renames():
            found.append(touch_up)
    return found


def _pending(touch_ups: Sequence[TouchUp], files: Sequence[OtherFile]) -> set[Swap]:
    changed_names = {renamers: _changed_names(renamers, files) for renamers in {one.by for one in touch_ups}}
    pending: set[Swap] = set()
    for renamers, (removed, added) in changed_names.items():
        made: set[Swap] = set()
        for touch_up in touch_ups:
            if overlap(touch_up.by, renamers):
                made.update(touch_up.renames())
        pending |= _leading(made, removed, added)
    # A line goes back as a whole. So its other renames have to stay out of every line.
    by_line = [set(touch_up.renames()) for touch_up in touch_ups]
    while mixed := [swaps for swaps in by_line if swaps & pending and swaps - pending]:
        pending.update(*mixed)
    return pending


def _leading(swaps: set[Swap], old_names: set[bytes], new_names: set[bytes]) -> set[Swap]:
    """Select the swaps that lead from an old name to a new one, also by way of names that were given up again."""
    starts, ends = set(old_names), set(new_names)
    while further := {swap.new for swap in swaps if swap.old in starts} - starts:
        starts |= further
    while earlier := {swap.old for swap in swaps if swap.new in ends} - ends:
        ends |= earlier
    return {swap for swap in swaps if swap.old in starts and swap.new in ends}


def _changed_names(writers: Writers, files: Sequence[OtherFile]) -> tuple[set[bytes], set[bytes]]:
    """The names that ``writers`` have taken out of HEAD, and those that they have added. A module's name counts."""
    removed, added = [], []
    for file in files:
        if not overlap(file.owners, writers):
            continue
        lines, path = file.lines(), file.path.encode(errors="replace")
        if file.is_new:
            added.append(path)
        elif not line_owners.current(lines):
            removed.append(path)
        for line in filter(line_owners.is_changed, lines):
            if overlap(line.added_by, writers):
                added.append(line.text)
            elif not line.added_by and overlap(line.removed_by, writers):
                removed.append(line.text)
    return names_in(b" ".join(removed)), names_in(b" ".join(added))
