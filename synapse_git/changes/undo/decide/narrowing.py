"""Narrow the draft of an undo to the changes that the user chose, by line range or one by one.

The draft is the full undo, with a "step" that writes each path. The changes that can be chosen are `Offer`s: hunks, or
whole files. Say the agent changed the lines 3 and 16 of a.py. A request chooses in one of two ways:

- By range (``request.lines``): `undo -- a.py:3` undoes the hunk at line 3. Other named files are undone in full.
- By id (``request.changes``): `undo --patch` first lists the offers (``request.lists_changes``) and asks about each.
  It then sends a second request, with the ids of those that the user accepted.

A "part" of an offer is a range of its added lines, with an id such as ``ab12:3-5``. The draft's ``obstacles`` are the
reasons to refuse the whole undo. Its ``left`` reports the changes that stay without stopping the undo. Start at
`narrowed`.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.uncommitted.checkout_work import matches
from synapse_git.changes.undo.decide.file_offers import FileOffers
from synapse_git.changes.undo.decide.move_halves import MoveHalves
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.request import KeptChange, LineRange, Offer, UndoRequest

_SWAPS_NAMES = "it exchanges names with another file. Choose both files"
_SHOWN_PLACES = 10
_PART_ID = re.compile(r"(\w+):([0-9]{1,9})-([0-9]{1,9})")

_Chosen = Mapping[str, Sequence[Offer]]
"""The changes to undo, by path."""


def other_ends(files: Sequence[FileOffers], request: UndoRequest) -> set[str]:
    """Return the paths outside ``request`` that have the other half of a moved block which the request chooses.

    Say a function moved from a.py to b.py, and the request names only its lines in b.py. The result is a.py.
    """
    named = [file for file in files if matches(file.path, request.pathspecs)]
    halves = MoveHalves(files).complete(_in_ranges(named, request.lines))
    return {offer.path for offer in halves} - {file.path for file in named}


def narrowed(files: Sequence[FileOffers], request: UndoRequest, draft: Draft, unnamed: Collection[str]) -> Draft:
    """Return a draft with only the chosen changes.

    ``unnamed`` is the result of `other_ends`: the files that take part only for their half of a moved block.

    Raises:
        UsageError: if a chosen id is outdated.
    """
    moves = MoveHalves(files)
    parts = _parts_by_id(files, moves, request.changes)
    parts_by_range = _parts_of_new_files(files, moves, request.lines) if request.lists_changes else {}
    parts |= {part.id: part for part in parts_by_range.values()}
    # The user did not ask about the unnamed files, so do not report what stays in them.
    draft = replace(draft, left=[kept_change for kept_change in draft.left if kept_change.path not in unnamed])

    # Find the chosen offers. `moves.complete` adds the other half of each moved block.
    if request.changes:
        wanted = moves.complete(_by_id(files, set(request.changes) - parts.keys()))
        chosen = _by_path(files, wanted, parts.values())
        draft = _without_unchosen_obstacles(draft, chosen)
    else:
        named = [file for file in files if file.path not in unnamed]
        wanted = moves.complete(_in_ranges(named, request.lines))
        chosen = _by_path(files, wanted, parts.values())
        draft = _with_missed_ranges(files, [lines for lines in request.lines if lines not in parts_by_range], draft)

    partial = {file.path for file in files if not _is_fully_chosen(file, chosen[file.path], request, unnamed)}
    draft = _with_chosen_steps(files, chosen, partial, draft)
    labelled = [moves.labelled(offer) for file in files for offer in chosen[file.path]]
    # `is_narrowed` tells the later checks that other changes of the same writer may stay.
    return replace(draft, chosen=labelled, is_narrowed=bool(draft.is_narrowed or partial or request.lines))


def _by_path(files: Sequence[FileOffers], wanted: Collection[Offer], parts: Collection[Offer]) -> _Chosen:
    """Group the ``wanted`` offers, and the ``parts`` of offers, by their files."""
    chosen = {}
    for file in files:
        chosen[file.path] = [offer for offer in file.offers if offer in wanted]
        chosen[file.path] += [part for part in parts if part.path == file.path]
    return chosen


def _without_unchosen_obstacles(draft: Draft, chosen: _Chosen) -> Draft:
    """Drop the obstacles of the files without a chosen change. This applies when changes are chosen by id.

    If the user accepts only a hunk of a.py, a conflict in b.py is no reason to refuse.
    """
    return replace(
        draft,
        is_narrowed=bool(draft.obstacles or draft.left),
        obstacles=[obstacle for obstacle in draft.obstacles if chosen.get(obstacle.path)],
        # A cut makes the dependency check look at a file. Without a step, the file had no offer to choose.
        cuts={path: cut for path, cut in draft.cuts.items() if path in draft.steps},
        # The changes that stay were already reported when the offers were listed.
        left=(),
    )


def _with_chosen_steps(files: Sequence[FileOffers], chosen: _Chosen, partial: Collection[str], draft: Draft) -> Draft:
    """Give each file in ``partial`` a step that undoes only its chosen changes, or no step if none is chosen."""
    # Say a.py and b.py swapped their names, and only a hunk of a.py is chosen. That file keeps its name, so this drops
    # the step of b.py too. If b.py was chosen, it becomes an obstacle below.
    draft = draft.without(partial)
    steps, cuts, obstacles = dict(draft.steps), dict(draft.cuts), list(draft.obstacles)
    for file in files:
        offers = chosen[file.path]
        if offers and file.path in partial:
            steps[file.path], cuts[file.path] = file.only(offers)
        elif offers and file.path not in steps:
            obstacles.append(KeptChange(file.path, "name_taken", detail=_SWAPS_NAMES))
    return replace(draft, steps=steps, cuts=cuts, obstacles=obstacles)


def _is_fully_chosen(file: FileOffers, chosen: Sequence[Offer], request: UndoRequest, unnamed: Collection[str]) -> bool:
    """Return true if all of the file is chosen, so that its step in the draft can be used as it is."""
    is_by_hunk = request.changes or file.path in unnamed or any(lines.path == file.path for lines in request.lines)
    # The writer added `limit = 30`, and Ben has made it `limit = 25`. The full undo can have a conflict there, but no
    # hunk. Choosing all hunks does not choose that place.
    if is_by_hunk and file.has_overwritten_lines:
        return file.whole in chosen
    return file.whole in chosen or chosen == file.offers


def _by_id(files: Sequence[FileOffers], ids: Collection[str]) -> list[Offer]:
    """Return the offers with these ids. Raises: UsageError, if an id is outdated."""
    offers = [*file.offers for file in files]
    chosen = [offer for offer in offers if offer.id in ids]
    if len(chosen) < len(ids):
        raise UsageError("a file has changed since the questions began. Nothing was undone. Run the command again")
    return chosen


def _parts_by_id(files: Sequence[FileOffers], moves: MoveHalves, ids: Sequence[str]) -> dict[str, Offer]:
    """Return the parts among ``ids``, by id: ``ab12:3-5`` is lines 3-5 of the offer ``ab12``. Raises: UsageError."""
    parts = {}
    for id_match in filter(None, map(_PART_ID.fullmatch, ids)):
        part_id, hunk_id, first, last = id_match.group(0, 1, 2, 3)
        # `labelled` makes moved lines unavailable as a part, because undoing them alone would lose them.
        hunk = moves.labelled(_by_id(files, [hunk_id])[0])
        part = hunk.part(int(first), int(last))
        if part is None:
            raise UsageError(f"those lines cannot be undone without the rest of {hunk.place}. Nothing was undone")
        parts[part_id] = part
    return parts


def _parts_of_new_files(
    files: Sequence[FileOffers], moves: MoveHalves, ranges: Sequence[LineRange]
) -> dict[LineRange, Offer]:
    """Return an offer for each range that covers only a part of a new file, since such a file has no hunks.

    For the lines 3-5 of a new file with ten lines, the offer takes out those three lines and keeps the file.
    """
    whole_files = {file.path: moves.labelled(file.whole) for file in files if file.whole}
    parts = {}
    for lines in ranges:
        whole = whole_files.get(lines.path)
        if whole and not lines.chooses(whole) and (part := whole.part(lines.first, min(lines.last, whole.last))):
            parts[lines] = part
    return parts


def _in_ranges(files: Sequence[FileOffers], ranges: Sequence[LineRange]) -> list[Offer]:
    """Return the offers that ``ranges`` choose, and all offers of the files that have no range."""
    chosen = []
    for file in files:
        file_ranges = [lines for lines in ranges if lines.path == file.path]
        for offer in file.offers:
            if not file_ranges or any(lines.chooses(offer) for lines in file_ranges):
                chosen.append(offer)
    return chosen


def _with_missed_ranges(files: Sequence[FileOffers], ranges: Sequence[LineRange], draft: Draft) -> Draft:
    """Add an obstacle for each range that chooses nothing, since it may be mistyped.

    If the agent changed the lines 3 and 16, `undo -- a.py:9` is refused, and the refusal names those two lines.
    """
    obstacles = list(draft.obstacles)
    offers_by_path = {file.path: file.offers for file in files}
    for lines in ranges:
        offers = offers_by_path.get(lines.path, [])
        is_refused = any(report.path == lines.path for report in obstacles)
        if is_refused or any(map(lines.chooses, offers)):
            continue
        # If the file has no offers because its changes are committed, say only that, and not that there is no change.
        reasons = [report for report in draft.left if report.path == lines.path]
        if offers or not reasons:
            reasons.append(KeptChange(lines.path, "no_change", line=lines.first, detail=_explain_miss(offers)))
        obstacles += reasons
    # In the files that have a range, the user did not ask about other changes. So do not report that those stay.
    paths = {lines.path for lines in ranges}
    return replace(draft, obstacles=obstacles, left=[report for report in draft.left if report.path not in paths])


def _explain_miss(offers: Sequence[Offer]) -> str:
    if not offers:
        return "none of those changes is in this file"
    if places := [offer.lines for offer in offers if not offer.whole]:
        return f"no change to undo is there. The changed lines are {texts.few(places, _SHOWN_PLACES)}"
    return f"the file can only be undone as a whole ({offers[0].whole}). Name it without lines"
