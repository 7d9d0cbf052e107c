"""Propose the undo of some of an agent's turns. Line owners have no times, so the entries since then are replayed."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.undo import committed_files, placing
from synapse_git.changes.undo.committed import CommittedUndo
from synapse_git.changes.undo.committed_files import CommittedFile
from synapse_git.changes.undo.lineages import MAX_ENTRIES, Lineage, Lineages
from synapse_git.changes.undo.placing import UndoneFile
from synapse_git.changes.undo.request import Left, Request
from synapse_git.changes.undo.steps import Proposal
from synapse_git.changes.undo.turn_choice import ChosenTurns
from synapse_git.changes.undo.turn_file import TurnFile
from synapse_git.changes.work.checkout_work import Work, is_called, matches
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.store import Stored


def propose(work: Work, chosen: ChosenTurns, request: Request, *, inherited: bool) -> Proposal:
    """Take out what the turns changed in files that Git does not ignore.

    ``inherited``: also the changes of an ended session. Raises: CheckoutError.
    """
    proposal = Proposal()
    versions = FileVersions(work.store, work.tree)
    firsts = _first_entries(work, chosen, request, proposal)
    undone, earlier = _undone_since(work, chosen)
    follow = Lineages(work, versions, min((stored.entry.at for stored in earlier), default=chosen.start) - 1)
    starts = dict(firsts)
    for stored in filter(follow.has_same_head, earlier):
        starts[stored.path] = min(stored.id, starts.get(stored.path, stored.id))
    changed = {file.path: file for file in work.files()}
    lineages = []
    for lineage in follow.starting_at(starts):
        if any(chosen.includes(change.stored) for change in lineage.changes):
            lineages.append(lineage)
    undone_files: list[UndoneFile] = []
    if request.committed:
        lineages = [lineage for lineage in lineages if _is_uncommitted(work, follow, lineage)]
        committed = _committed(work, versions, chosen, request.pathspecs, lineages)
        undone_files = CommittedUndo(work, versions, chosen, proposal).propose(committed)
        # A file that was renamed between two turns can be among both.
        taken = {file.now.path for file in committed}
        lineages = [lineage for lineage in lineages if lineage.paths[-1] not in taken]
    files = []
    for lineage in lineages:
        now = changed.get(lineage.paths[-1])
        if any(matches(name, request.pathspecs) for name in lineage.paths):
            files.append(TurnFile(work, versions, chosen, lineage, undone, is_filtered=bool(now and now.is_filtered)))
    versions.check_out(version for file in files for version in file.versions)
    for file in files:
        if chosen.is_inherited and not inherited and file.has_inherited_lines:
            proposal.left.append(Left(file.path, "inherited"))
        elif undone_file := file.propose(proposal, force=request.force):
            undone_files.append(undone_file)
    placing.add_steps(work, versions, undone_files, proposal)
    return proposal


def _committed(
    work: Work, versions: FileVersions, chosen: ChosenTurns, pathspecs: Sequence[str], uncommitted: Sequence[Lineage]
) -> list[CommittedFile]:
    """The files that were asked for, unless ``uncommitted`` has all their changes."""
    replayed: set[str] = set()
    for lineage in uncommitted:
        replayed.update(lineage.paths)
    files = []
    for file in committed_files.find(work, versions, chosen):
        is_asked = any(matches(version.path, pathspecs) for version in file.versions)
        if is_asked and not file.written_paths <= replayed:
            files.append(file)
    return files


def _is_uncommitted(work: Work, follow: Lineages, lineage: Lineage) -> bool:
    """Does the file differ from HEAD, and has no commit changed it since the turns?"""
    entries = [change.stored for change in lineage.changes if change.stored]
    has_committed_rename = any(rename.is_committed for rename in lineage.renames)
    is_changed = work.file(lineage.paths[-1]) is not None
    return is_changed and not has_committed_rename and all(map(follow.has_same_head, entries))


def _first_entries(work: Work, chosen: ChosenTurns, request: Request, proposal: Proposal) -> dict[str, int]:
    """By path, the id of the turns' first entry. What is not theirs for certain is noted in ``proposal``."""
    firsts: dict[str, int] = {}
    left: dict[str, Left] = {}
    for stored in work.store.entries_naming(chosen.agent, chosen.start, chosen.end):
        writer, path = stored.entry.author, stored.path
        if stored.worktree != work.worktree or stored.entry.ignored or work.is_hidden(path):
            continue
        if chosen.includes(stored):
            firsts.setdefault(path, stored.id)
            if writer.is_probable:
                proposal.guessed.add(path)
        elif writer.how == "git" or stored.entry.undone or not writer.may_be(chosen.agent):
            continue
        elif writer.is_doubtful and not request.with_doubtful:
            continue  # `doubts` lists it
        elif others := [name for name in writer.agents if not is_called(name, chosen.agent)]:
            left[path] = Left(path, "shared", others)
        elif request.is_unconfirmed(writer):
            left[path] = Left(path, "unconfirmed")
    proposal.left += [place for path, place in left.items() if matches(path, request.pathspecs)]
    return firsts


def _undone_since(work: Work, chosen: ChosenTurns) -> tuple[Writers, list[Stored]]:
    """The other turns that were undone after the chosen ones began, and the changes of the earlier ones.

    A replay begins with those. Otherwise it would bring back a line that the chosen turns removed or moved.
    """
    undone, found = NOBODY, []
    since = chosen.start
    while True:
        for stored in work.store.recent_entries(work.worktree, after=since, among_last=MAX_ENTRIES):
            undone |= chosen.undone_by(stored)
        if (earliest := chosen.start_of(undone)) >= since:
            break
        since = earliest
    for stored in work.store.entries_naming(chosen.agent, since, chosen.start):
        if stored.worktree == work.worktree and not stored.entry.ignored and chosen.writer_of(stored) in undone:
            found.append(stored)
    return chosen.strip(undone), found
