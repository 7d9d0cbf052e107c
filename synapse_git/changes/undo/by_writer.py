"""Propose the undo of all of one writer's changes, by the line owners."""

from __future__ import annotations

from msgspec.structs import replace

from synapse_git.changes.dividing import file_cuts
from synapse_git.changes.dividing.cuts import Cut
from synapse_git.changes.undo import added_layout, hunks
from synapse_git.changes.undo.request import Left, Request
from synapse_git.changes.undo.steps import ONE_PIECE, Proposal, Step
from synapse_git.changes.work import separation
from synapse_git.changes.work.checkout_work import Blob, FileWork, Work, is_called, names_of
from synapse_git.changes.work.separation import Strip
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.repo.git_objects import GITLINK


def stripper(request: Request, *, inherited: bool) -> Strip:
    """Takes the request's writer out of a set of owners. ``inherited``: also from the lines that it has adopted."""
    name, chosen = request.writer, request.selects

    def strip(owners: Writers) -> Writers:
        kept = set()
        for owner in owners:
            is_off_limits = (owner.inherited and not inherited) or (owner.adopted_from and request.actor)
            is_spared = request.spares(owner) or hunks.is_spared(owner)
            if not chosen(owner) or (is_off_limits and not request.is_move) or is_spared:
                kept.add(owner)
            elif owner.how == "git" or owner.is_doubtful:
                continue
            elif others := tuple(one for one in owner.agents if not is_called(one, name)):
                kept.add(replace(owner, agents=others))
        return frozenset(kept)

    return strip


def propose(work: Work, request: Request, strip: Strip) -> Proposal:
    """Raises: CheckoutError."""
    proposal, chosen = Proposal(), request.selects
    own = [file for file in work.files(request.pathspecs) if any(map(chosen, file.owned.writers))]
    renamed = {file.origin.file.path: file for file in own if file.origin}
    for file in own:
        if file.path in renamed:
            continue
        rest = strip(file.owned.writers)
        if any(map(request.is_unconfirmed, filter(chosen, rest))):
            proposal.left.append(Left(file.path, "unconfirmed"))
        elif any(owner.inherited for owner in filter(chosen, rest)):
            proposal.left.append(Left(file.path, "inherited"))
        if rest == file.owned.writers:
            continue
        if any(owner.is_probable for owner in file.owned.writers - rest):
            proposal.guessed.add(file.path)
        if file.origin and renamed[file.origin.file.path] is not file:  # a second copy of it
            proposal.obstacles.append(Left(file.path, "built_on", names_of(rest)))
        else:
            _propose_file(proposal, work, file, strip)
    return proposal


def _propose_file(proposal: Proposal, work: Work, file: FileWork, strip: Strip) -> None:
    rest = strip(file.owned.writers)
    if GITLINK in (file.mode, file.base and file.base.mode):
        proposal.left.append(Left(file.path, "submodule"))
    elif file.origin:
        _propose_renamed(proposal, file, file.origin.file, strip)
    elif not rest:
        _propose_head(proposal, work, file, strip)
    elif file.divisible_lines is None:
        _propose_one_piece(proposal, file, strip)
    elif step := _without_lines(proposal, file, strip):
        proposal.add(step)


def _propose_head(proposal: Proposal, work: Work, file: FileWork, strip: Strip) -> None:
    proposal.add(Step(file.path, file.state, None, lines=file.owned.lines))
    if file.base or _others_wrote(work, file, strip):
        proposal.from_git.add(file.path)
    if (lines := file_cuts.lines_of(work, file)) is not None:
        paths = file_cuts.paths_of(file)
        selection = separation.Selection(lines, [not line.added_by for line in lines])
        content = separation.join(selection.texts)
        proposal.cuts[file.path] = Cut(paths._replace(result=paths.base), selection, content, lambda _: False)


def _others_wrote(work: Work, file: FileWork, strip: Strip) -> bool:
    """Has anybody else saved the new file, if only with content that has no owners since a filter hides it?"""
    for stored in work.store.entries_of(work.worktree, file.path):
        if not stored.entry.undone and strip(frozenset({stored.entry.writer})):
            return True
        if stored.entry.before is None:
            break
    return False


def _propose_one_piece(proposal: Proposal, file: FileWork, strip: Strip) -> None:
    """Others have written the file too. It is an obstacle, unless `undo.rewinds` finds their last version."""
    owners = file.owned.owners
    others = names_of(strip(owners))
    if all(strip(frozenset({owner})) for owner in owners):  # one of several agents wrote it
        proposal.add(Step(file.path, file.state, Blob(file.mode, file.content), owned=Owned(None, strip(owners))))
        proposal.left.append(Left(file.path, "shared", others))
    elif file.is_filtered:
        proposal.obstacles.append(Left(file.path, "filtered", others, detail=ONE_PIECE))
    else:
        proposal.obstacles.append(Left(file.path, "built_on", others))


def _without_lines(proposal: Proposal, file: FileWork, strip: Strip) -> Step | None:
    """For a text file in which other writers' changes stay. None if it stays as it is."""
    lines = file.owned.lines or []
    remainder = separation.without(added_layout.with_new_indentation(lines, strip), strip)
    marks = {owners for line in lines for owners in (line.added_by, line.removed_by)}
    if sharing := NOBODY.union(*(strip(owners) for owners in marks if strip(owners) != owners)):
        proposal.left.append(Left(file.path, "shared", names_of(sharing)))
    for line, touch_up in line_owners.touch_ups(remainder.lines):
        if line.touch_up and not (touch_up.committed or strip(touch_up.by)):
            detail = "a later rename or reformatting depends on this one"
            proposal.obstacles.append(Left(file.path, "built_on", names_of(line.touch_up.by), detail=detail))
            break
    whole = strip(file.owned.whole)
    owned = Owned(remainder.lines, whole)
    if owned == file.owned:
        return None
    paths = file_cuts.paths_of(file)
    if file.origin and not whole:
        paths = paths._replace(result=paths.base)
    proposal.cuts[file.path] = Cut(paths, remainder.selection, remainder.content, lambda owners: bool(strip(owners)))
    if damage := file_cuts.damage(file, NOBODY, NOBODY):
        proposal.obstacles.append(Left(file.path, "unverified", detail=damage.detail))
    mode = file.earlier_mode if file.owned.whole and not whole else file.mode
    target = Blob(mode, remainder.content) if owned.owners else None
    return Step(file.path, file.state, target, lines=lines, owned=owned)


def _propose_renamed(proposal: Proposal, new: FileWork, old: FileWork, strip: Strip) -> None:
    """If the rename is undone, the others' lines go back to the old name with the file."""
    step = _without_lines(proposal, new, strip)
    if step is None or step.owned is None:
        return
    movers = step.owned.whole
    if not movers:
        proposal.add(Step(new.path, new.state, None, moves_to=old.path))
        proposal.add(step._replace(path=old.path, state=old.state))
        return
    proposal.add(step._replace(owned=Owned(line_owners.in_new_file(step.owned.lines or (), movers, movers))))
    removals = tuple(replace(hunk, owners=strip(hunk.owners)) for hunk in old.owned.removals if strip(hunk.owners))
    proposal.add(Step(old.path, old.state, Blob(0, None), owned=Owned(None, strip(old.owned.owners), removals)))
