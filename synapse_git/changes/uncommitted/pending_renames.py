"""Keep another writer's uncommitted rename out of a commit, even where it has changed the lines being committed.

Say Ana adds a call of `load()`, and Ben then renames `load` to `read` everywhere, including in her line. If Ana commits
first, HEAD still defines `load`. So her line must be committed with the old name. Start at `left_out`.

Ben's change to Ana's line is a "touch-up". A "swap" is the replacement of one name by another. ``chosen`` selects the
writers whose changes are being committed. This module does no I/O.
"""

from collections.abc import Sequence

from synapse_git.changes.uncommitted import pending_layouts
from synapse_git.changes.uncommitted.other_files import OtherFile, OtherFiles
from synapse_git.history.lines import line_owners, line_renames
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import Swap, TouchUp, names_in
from synapse_git.history.lines.writers import Chosen, Writers


def left_out(lines: Sequence[Line], chosen: Chosen, files: OtherFiles) -> Sequence[Line]:
    """Return ``lines`` with other writers' pending renames and layout changes split off from the chosen writers' lines.

    The chosen writers then own their earlier texts, and each rename is a separate change by its own writer. For layout
    changes, see `pending_layouts`.

    A rename is "pending" while it includes an uncommitted change to a line of HEAD. Any other rename is either
    committed already or only concerns uncommitted code, so the new name works.
    """
    layouts = pending_layouts.find(lines, chosen)
    if not layouts and not _renames_by_others(lines, chosen):
        return lines
    touch_ups = [*_renames_by_others(file.lines(), chosen) for file in files() if any(map(chosen, file.owners))]
    pending = _pending(touch_ups, files())

    def is_separate(line: Line, touch_up: TouchUp) -> bool:
        if not touch_up.renames():
            return touch_up in layouts and any(map(chosen, line.added_by))
        return _is_by_another(line, touch_up, chosen) and pending.issuperset(touch_up.renames())

    return line_renames.separated(lines, is_separate)


def _is_by_another(line: Line, touch_up: TouchUp, chosen: Chosen) -> bool:
    return not touch_up.committed and any(map(chosen, line.added_by)) and not any(map(chosen, touch_up.by))


def _renames_by_others(lines: Sequence[Line], chosen: Chosen) -> list[TouchUp]:
    touch_ups = line_owners.touch_ups(lines)
    return [touch_up for line, touch_up in touch_ups if _is_by_another(line, touch_up, chosen) and touch_up.renames()]


def _pending(touch_ups: Sequence[TouchUp], files: Sequence[OtherFile]) -> set[Swap]:
    """Return the swaps in ``touch_ups`` that belong to a pending rename, and so must stay out of the commit."""
    changed_names = {renamers: _changed_names(renamers, files) for renamers in {one.by for one in touch_ups}}
    pending: set[Swap] = set()
    for renamers, (removed, added) in changed_names.items():
        swaps_made = {*touch_up.renames() for touch_up in touch_ups if overlap(touch_up.by, renamers)}
        pending |= _connecting_swaps(swaps_made, removed, added)
    # A line can only be reverted as a whole. If it has a pending swap, its other swaps are reverted too. For
    # consistency, those other swaps must then stay out of every line.
    by_line = [set(touch_up.renames()) for touch_up in touch_ups]
    while mixed := [swaps for swaps in by_line if swaps & pending and swaps - pending]:
        pending.update(*mixed)
    return pending


def _connecting_swaps(swaps: set[Swap], old_names: set[bytes], new_names: set[bytes]) -> set[Swap]:
    """Return the swaps that lead from one of ``old_names`` to one of ``new_names``.

    The path may go through intermediate names, as when `load` was renamed to `fetch` and then to `read`.
    """
    starts, ends = set(old_names), set(new_names)
    while further := {swap.new for swap in swaps if swap.old in starts} - starts:
        starts |= further
    while earlier := {swap.old for swap in swaps if swap.new in ends} - ends:
        ends |= earlier
    return {swap for swap in swaps if swap.old in starts and swap.new in ends}


def _changed_names(writers: Writers, files: Sequence[OtherFile]) -> tuple[set[bytes], set[bytes]]:
    """Return the names in the lines of HEAD that ``writers`` removed, and the names in the lines that they added.

    The path of a deleted or new file counts too, because it is the name of a module.
    """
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
