"""Find the files that the turns being undone have changed, and collect the facts about each as a `FilePart`.

A "turn" is an agent's work on one prompt. Say turn 3 has edited a.py, and Ben has since renamed it to b.py. `find`
takes the turn's entries from the edit history, has `Lineages` follow a.py to b.py, and has `TurnFile` describe b.py.
"""

import os

from synapse_git.changes.plumbing import filters
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.follow.lineages import Lineages
from synapse_git.changes.undo.follow.rename_pairs import RenamePairs
from synapse_git.changes.undo.follow.turn_file import TurnFile
from synapse_git.changes.undo.model.lineage import Lineage
from synapse_git.changes.undo.model.parts import FilePart
from synapse_git.history.storage.store import Stored


def find(work: CheckoutChanges, versions: FileVersions, choice: Choice, turns: ChosenTurns) -> list[FilePart]:
    """Return a `FilePart` for each requested file that the turns changed, except ignored files.

    Raises: CheckoutError.
    """
    request = choice.request
    entries = _chosen_entries(work, turns, with_committed=request.committed)
    # A `Lineage` is one file's history across its renames. `request.committed` asks to undo committed changes too.
    follower = Lineages(work, versions, turns, entries, through_commits=request.committed)
    # Turn 1 added `debug()`, turn 2 removed it, and turn 1 was undone. The undo of turn 2 must not bring `debug()`
    # back. So a file's history starts at the earlier turns that have been undone since, unless a commit of the file
    # lies in between (`has_same_head` is then false).
    first_ids: dict[str, int] = {}
    for stored in (*filter(follower.pairs.has_same_head, turns.undone_entries()), *entries):
        first_ids.setdefault(stored.path, stored.id)
    lineages = []
    for lineage in follower.starting_at(first_ids):
        is_named = any(matches(path, request.pathspecs) for path in lineage.paths)
        if is_named and any(map(turns.includes, lineage.entries)):
            lineages.append(lineage)
    filtered = _filtered(work, {lineage.paths[-1] for lineage in lineages}, with_clean=request.committed)
    files = []
    for lineage in lineages:
        may_be_committed = request.committed and _may_be_committed(work, follower.pairs, lineage)
        is_filtered = lineage.paths[-1] in filtered
        file = TurnFile(
            work, versions, choice, turns, lineage, may_be_committed=may_be_committed, is_filtered=is_filtered
        )
        files.append(file)
    # This writes no file. It makes `versions` return these versions with Git's filters and line endings applied.
    versions.check_out(*file.versions for file in files)
    return [file.part() for file in files]


def _chosen_entries(work: CheckoutChanges, turns: ChosenTurns, *, with_committed: bool) -> list[Stored]:
    """Return the history entries of the turns' changes that this undo covers."""
    worktrees = {work.worktree}
    # The commits of a worktree that has been removed may have been merged into this checkout.
    if with_committed:
        for worktree in work.store.worktrees():
            if not os.path.lexists(f"{worktree.root}/.git"):
                worktrees.add(worktree.id)
    entries = []
    for stored in filter(turns.includes, turns.entries):
        if stored.worktree not in worktrees or stored.entry.ignored:
            continue
        # A file is hidden if it is marked assume-unchanged or skip-worktree.
        if with_committed or not work.is_hidden(stored.path):
            entries.append(stored)
    return entries


def _may_be_committed(work: CheckoutChanges, pairs: RenamePairs, lineage: Lineage) -> bool:
    """Return true if HEAD may have some of the changes in ``lineage``."""
    # The file has no uncommitted changes, or it has a rename that the history did not record.
    if work.file(lineage.paths[-1]) is None or any(rename.stored is None for rename in lineage.renames):
        return True
    # `has_same_head` is false if HEAD's version of the path has changed since the entry, as by a commit of the file.
    return not all(stored.worktree == work.worktree and pairs.has_same_head(stored) for stored in lineage.entries)


def _filtered(work: CheckoutChanges, paths: set[str], *, with_clean: bool) -> set[str]:
    """Return those of ``paths`` that Git converts with a filter.

    Files that equal HEAD's version are considered only if ``with_clean`` is true.
    """
    filtered = {file.path for file in work.files() if file.path in paths and file.is_filtered}
    if with_clean:
        filtered.update(filters.with_clean_filter(work.tree.root, work.tree.may_be_converted(paths)))
    return filtered
