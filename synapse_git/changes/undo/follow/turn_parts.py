"""Find the files that the chosen turns have changed, and the turns' part in each."""

from __future__ import annotations

import os

from synapse_git.changes.plumbing import filters
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import Work, matches
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.follow.lineages import Lineage, Lineages
from synapse_git.changes.undo.follow.turn_file import TurnFile
from synapse_git.changes.undo.model.parts import FilePart
from synapse_git.history.storage.store import Stored


def find(work: Work, versions: FileVersions, choice: Choice, turns: ChosenTurns) -> list[FilePart]:
    """In the files that Git does not ignore. Raises: CheckoutError."""
    request = choice.request
    entries = _chosen_entries(work, turns, with_committed=request.committed)
    follower = Lineages(work, versions, turns, entries, through_commits=request.committed)
    # A replay begins with the earlier turns that were undone since. Otherwise it would bring back a line of theirs
    # which the chosen turns had removed or moved.
    first_ids: dict[str, int] = {}
    for stored in (*filter(follower.has_same_head, turns.undone_entries()), *entries):
        first_ids.setdefault(stored.path, stored.id)
    lineages = []
    for lineage in follower.starting_at(first_ids):
        is_named = any(matches(path, request.pathspecs) for path in lineage.paths)
        if is_named and any(map(turns.includes, lineage.entries)):
            lineages.append(lineage)
    filtered = _filtered(work, {lineage.paths[-1] for lineage in lineages}, with_clean=request.committed)
    files, needed = [], []
    for lineage in lineages:
        may_be_committed = request.committed and _may_be_committed(work, follower, lineage)
        is_filtered = lineage.paths[-1] in filtered
        file = TurnFile(
            work, versions, choice, turns, lineage, may_be_committed=may_be_committed, is_filtered=is_filtered
        )
        files.append(file)
        needed += file.versions
    versions.check_out(needed)
    return [file.part() for file in files]


def _chosen_entries(work: Work, turns: ChosenTurns, *, with_committed: bool) -> list[Stored]:
    worktrees = {work.worktree}
    if with_committed:  # the work of a removed worktree may have landed here
        for worktree in work.store.worktrees():
            if not os.path.lexists(f"{worktree.root}/.git"):
                worktrees.add(worktree.id)
    entries = []
    for stored in filter(turns.includes, turns.entries):
        if stored.worktree not in worktrees or stored.entry.ignored:
            continue
        if with_committed or not work.is_hidden(stored.path):
            entries.append(stored)
    return entries


def _may_be_committed(work: Work, follower: Lineages, lineage: Lineage) -> bool:
    if work.file(lineage.paths[-1]) is None or any(rename.stored is None for rename in lineage.renames):
        return True
    return not all(stored.worktree == work.worktree and follower.has_same_head(stored) for stored in lineage.entries)


def _filtered(work: Work, paths: set[str], *, with_clean: bool) -> set[str]:
    """Those of ``paths`` that Git converts. ``with_clean``: also those that are as HEAD has them."""
    filtered = {file.path for file in work.files() if file.path in paths and file.is_filtered}
    if with_clean:
        filtered.update(filters.with_clean_filter(work.tree.root, work.tree.may_be_converted(paths)))
    return filtered
