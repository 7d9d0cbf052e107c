"""Plan an undo: what each file becomes, or why nothing may be written. Nothing is changed here."""

from __future__ import annotations

import dataclasses
import glob
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

from synapse_git.base import repo_paths, sqlite_files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.dividing import file_cuts, names
from synapse_git.changes.dividing.cuts import DOUBTS, Cut, Tie
from synapse_git.changes.dividing.divide import divide
from synapse_git.changes.plumbing import filters, index
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.undo import (
    by_turn,
    by_writer,
    doubts,
    file_offers,
    hidden_content,
    hunks,
    ignored_files,
    narrowing,
    others_lines,
    plan_checks,
    rewinds,
    sole_writer,
)
from synapse_git.changes.undo import newest as undo_newest
from synapse_git.changes.undo import steps as undo_steps
from synapse_git.changes.undo import trails as undo_trails
from synapse_git.changes.undo.later_changes import LaterChanges
from synapse_git.changes.undo.request import Left, Offer, Request, Updated
from synapse_git.changes.undo.steps import Proposal, Step
from synapse_git.changes.undo.trails import Trail
from synapse_git.changes.undo.turn_choice import LATER, ChosenTurns
from synapse_git.changes.work import separation
from synapse_git.changes.work.checkout_work import Work, names_of
from synapse_git.changes.work.separation import Selection, Strip
from synapse_git.history.recovery import databases
from synapse_git.repo import refs

_MAX_SEARCHED_TURNS = 20
_UNCONVERTED = "it has a filter, and the hub runs none in a submodule. To discard all changes in it, use git restore"
_HAS_LOG = "this database has changes in its log. Stop the program that uses it, or open and close it once"
_HIDES = "it has content that its clean filter keeps out of Git. To discard that too, add --force"


class Plan(NamedTuple):
    """If there are ``obstacles``, no step may be taken unless the undo is forced. ``left``: these stay in any case.

    ``turns``: None for the undo of a writer. ``guessed``: the paths with changes that are only probably the writer's.
    ``cuts``: what was checked for ties. ``trails``: by path. ``with_markers``: the paths that get conflict markers.
    ``changes``: see `Outcome`.
    """

    steps: list[Step]
    obstacles: list[Left]
    left: list[Left]
    ignored: Sequence[Updated]
    guessed: set[str]
    strip: Strip
    turns: ChosenTurns | None
    cuts: Sequence[Cut]
    trails: Mapping[str, Trail]
    with_markers: set[str]
    changes: Sequence[Offer]

    @property
    def is_empty(self) -> bool:
        return not (self.steps or self.obstacles or self.left or self.ignored)


def plan(work: Work, request: Request) -> Plan:
    """Raises: CheckoutError, UsageError."""
    # An agent discards what it has inherited only by name.
    is_named = bool(request.pathspecs) and repo_paths.ROOT not in request.pathspecs
    inherited = is_named or not request.actor
    other_ends = _other_ends_of_moves(work, request, inherited=inherited)
    request = request._replace(pathspecs=[*request.pathspecs, *map(glob.escape, other_ends)])
    turns, ignored = None, list[Updated]()
    if request.last or request.turn or request.since:
        first = turn_review.find(work.store, request.writer, request.turn or request.since or None)
        turns = ChosenTurns(work, request, first)
        strip: Strip = turns.strip
        proposal, trails = _propose_turns(work, request, turns, inherited=inherited)
        ignored = ignored_files.propose(work, turns, request.pathspecs, proposal)
    else:
        strip = by_writer.stripper(request, inherited=inherited)
        proposal, trails = _propose_writer(work, request, strip)
    began = turns.start if turns else _began(proposal)
    proposal.left += doubts.left(work, request, turns)
    if request.lines or request.changes or request.lists_changes:
        writers = turns.writers if turns else frozenset({request.undone_writer})
        narrowing.apply([*file_offers.of(work, proposal, strip, writers)], request, proposal, other_ends)
    if proposal.is_narrowed or request.committed:
        trails = {path: trail for path, trail in trails.items() if proposal.unstages_all_of(path)}
    if (turns or proposal.is_narrowed) and not request.force:
        others_lines.check(work, request, proposal)
    _check_filters(work, proposal, force=request.force)
    _check_databases(work, proposal)
    plan_checks.refuse_blocked_paths(work, proposal)
    with_markers = plan_checks.with_returning_markers(work, proposal)
    if not request.force:
        plan_checks.leave_resolutions(work, with_markers, proposal, refuses=request.committed)
    cuts: list[Cut] = []
    if request.force:
        proposal.obstacles = [obstacle for obstacle in proposal.obstacles if obstacle.why != "unverified"]
    elif not (request.lists_changes or _is_rewind(work, proposal)):
        cuts = [*_cuts(proposal, began), *_bystanders(work, proposal, strip, began)]
        ties = [tie for tie in divide(work, cuts) if tie.reason not in DOUBTS or not request.ignores_names]
        proposal.obstacles += [_obstacle(work, tie, turns) for tie in ties]
    if not (request.force or request.lists_changes):
        proposal.obstacles += doubts.in_the_way(proposal.obstacles, proposal.left)
    steps = [_with_places(step, proposal) for step in proposal.steps.values()]
    changes = proposal.chosen if proposal.is_narrowed or request.lists_changes else []
    return Plan(
        steps,
        proposal.obstacles,
        proposal.left,
        ignored,
        proposal.guessed,
        strip,
        turns,
        cuts,
        trails,
        with_markers,
        changes,
    )


def _other_ends_of_moves(work: Work, request: Request, *, inherited: bool) -> set[str]:
    """The files that an undo of single changes needs besides the named ones. Only the whole undo shows them."""
    if not (request.pathspecs and (request.lines or request.changes or request.lists_changes)):
        return set()
    everywhere = request._replace(pathspecs=())
    if request.last or request.turn or request.since:
        first = turn_review.find(work.store, request.writer, request.turn or request.since or None)
        turns = ChosenTurns(work, everywhere, first)
        proposal, _ = _propose_turns(work, everywhere, turns, inherited=inherited)
        files = file_offers.of(work, proposal, turns.strip, turns.writers)
    else:
        strip = by_writer.stripper(everywhere, inherited=inherited)
        proposal, _ = _propose_writer(work, everywhere, strip)
        files = file_offers.of(work, proposal, strip, frozenset({request.undone_writer}))
    return narrowing.other_ends([*files], request)


def _propose_turns(
    work: Work, request: Request, turns: ChosenTurns, *, inherited: bool
) -> tuple[Proposal, dict[str, Trail]]:
    proposal = by_turn.propose(work, turns, request, inherited=inherited)
    written = undo_trails.of_turns(work, turns)
    leaves_uncommitted = any(place.why != "committed" for place in proposal.left)
    if not (request.committed or proposal.steps or proposal.obstacles or leaves_uncommitted):
        wider = by_turn.propose(work, turns, request._replace(committed=True), inherited=inherited)
        if not (wider.steps or wider.obstacles or wider.left or wider.cuts):
            proposal.left.clear()  # a commit has the changes, but the files no longer do
        elif not proposal.left:
            # The recorded changes do not show every commit, such as one that has renamed the file.
            for path in wider.steps:
                if _is_new_in_head(work, path, written.get(path)):
                    proposal.left.append(Left(path, "committed"))
    trails = undo_trails.asked_for(written, request.pathspecs, proposal)
    if not request.force:
        plan_checks.refuse_deleting_earlier_files(trails, proposal)
    return proposal, trails


def _is_new_in_head(work: Work, path: str, trail: Trail | None) -> bool:
    """Has HEAD another version of this path than when the turns first wrote it here?"""
    in_head = index.file_at(work.tree, refs.head(work.tree.git_dir), path)
    return (trail.own[0].at_head if trail else "") != (in_head.key if in_head else "")


def _propose_writer(work: Work, request: Request, strip: Strip) -> tuple[Proposal, dict[str, Trail]]:
    proposal = by_writer.propose(work, request, strip)
    rewinds.apply(work, request, strip, proposal)
    undo_newest.apply(work, strip, proposal)
    written = undo_trails.of_writer(work, request.writer, strip)
    trails = undo_trails.asked_for(written, request.pathspecs, proposal)
    persons = undo_trails.in_persons_files(work, trails)
    sole_writer.apply(work, strip, persons, written, proposal)
    if not request.force:
        plan_checks.refuse_deleting_earlier_files(persons, proposal)
    return proposal, trails


def earlier_turn(work: Work, request: Request, turns: ChosenTurns) -> int:
    """The number of the last turn before ``turns`` that has something to undo, or 0. Raises: CheckoutError."""
    with_changes = turn_review.earlier_with_changes(work.store, request.writer, turns.turns[0])
    for turn in islice(with_changes, _MAX_SEARCHED_TURNS):
        if not plan(work, Request(request.writer, pathspecs=request.pathspecs, turn=turn.number)).is_empty:
            return turn.number
    return 0


def newest_first(work: Work, writers: Sequence[str], path: str) -> list[str]:
    """``writers`` in the order in which they can be undone: the one that wrote ``path`` last comes first."""
    last_writes: dict[str, float] = {}
    for stored in work.store.entries_of(work.worktree, path):
        for name in names_of([stored.entry.writer]):
            last_writes.setdefault(name, stored.entry.at)
    return sorted(writers, key=lambda name: -last_writes.get(name, 0.0))


def newest_of_circle(work: Work, writer: str, builders: Sequence[str], path: str) -> str:
    """Where ``builders`` cannot be undone before ``writer`` either, the agent that wrote ``path`` last. Otherwise ''.

    Raises: CheckoutError.
    """
    obstacles = (obstacle for name in builders for obstacle in plan(work, Request(name)).obstacles)
    if not any(writer in obstacle.writers for obstacle in obstacles):
        return ""
    written = (stored.entry for stored in work.store.entries_of(work.worktree, path) if not stored.entry.undone)
    newest = next(written, None)
    return names_of([newest.writer])[0] if newest and len(newest.writer.agents) == 1 else ""


def _check_filters(work: Work, proposal: Proposal, *, force: bool) -> None:
    """A file that Git takes for unchanged has no copy in the history, so nobody knows whose its hidden content is."""
    for path in filters.unconverted(work.tree.root, proposal.steps):
        del proposal.steps[path]
        proposal.obstacles.append(Left(path, "filtered", detail=_UNCONVERTED))
    if not force:
        for path in hidden_content.among(work.tree, sorted(proposal.from_git.intersection(proposal.steps))):
            proposal.obstacles.append(Left(path, "filtered", detail=_HIDES))


def _check_databases(work: Work, proposal: Proposal) -> None:
    """A SQLite database is corrupt if it goes back to an earlier version while its log stays."""
    for path in list(proposal.steps):
        full = work.tree.full(path)
        staying = [suffix for suffix in databases.standing_logs(full) if path + suffix not in proposal.steps]
        if staying and sqlite_files.is_database(full):
            del proposal.steps[path]
            proposal.obstacles.append(Left(path, "failed", detail=_HAS_LOG))


def _is_rewind(work: Work, proposal: Proposal) -> bool:
    """Does the whole checkout go back to a state that it has really had? Nothing can have been built on the changes."""
    if proposal.is_narrowed or {*proposal.steps, *proposal.cuts} - proposal.earlier.keys():
        return False
    written = [span.start for span in proposal.earlier.values()]
    written += [file.state.copy.at for file in work.files() if file.path not in proposal.steps]
    return not proposal.earlier or max(written) <= _began(proposal)


def _began(proposal: Proposal) -> float:
    """A Unix time that is not after the writer's first change."""
    times = [span.end for span in proposal.earlier.values()]
    times += [step.state.since for path, step in proposal.steps.items() if step.state and path not in proposal.earlier]
    return min(times, default=0.0)


def _cuts(proposal: Proposal, began: float) -> Iterator[Cut]:
    """A version from before ``began`` cannot depend on the undone changes, whatever names it uses."""
    for path, cut in proposal.cuts.items():
        span = proposal.earlier.get(path)
        yield dataclasses.replace(cut, may_depend=False) if span and span.start <= began else cut


def _bystanders(work: Work, proposal: Proposal, strip: Strip, began: float) -> Iterator[Cut]:
    """The changed files that stay as they are. Lines from after ``began`` may use a name that the undo takes away."""
    involved = {*proposal.steps, *proposal.cuts}
    if any(step.is_committed for step in proposal.steps.values()):
        versions = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)
        yield from names.related(proposal.cuts.values(), [*LaterChanges(work, versions, began).cuts(involved)])
        return
    for file in file_cuts.relevant(work.files(), involved):
        lines = None if file.path in involved else file_cuts.lines_of(work, file)
        if lines is not None:
            has_spared = proposal.is_narrowed and strip(file.owners) != file.owners
            if has_spared:
                lines = hunks.only_at([], lines, strip)
            selection = Selection(lines, [not line.removed_by for line in lines])
            yield Cut(
                file_cuts.paths_of(file),
                selection,
                separation.join(selection.texts),
                lambda owners: bool(strip(owners)),
                is_earlier=True,
                may_depend=has_spared or file.state.copy.at > began,
            )


def _obstacle(work: Work, tie: Tie, turns: ChosenTurns | None) -> Left:
    if tie.reason == "unverified":
        return Left(tie.path, "unverified", detail=tie.detail)
    kept = frozenset(map(hunks.real_writer, tie.kept))
    if LATER in kept and tie.line and (file := work.file(tie.path)):
        present = [line for line in file.owned.lines or () if not line.removed_by]
        for line in present[tie.line - 1 : tie.line]:
            kept |= line.added_by
    if turns:
        return turns.built_on(tie.path, kept, tie.line, tie.detail)
    return Left(tie.path, "built_on", names_of(kept), tie.line, tie.detail)


def _with_places(step: Step, proposal: Proposal) -> Step:
    cut = proposal.cuts.get(step.path)
    if cut and step.target and cut.is_divided and cut.paths.result == step.path and cut.content == step.target.content:
        return step._replace(places=undo_steps.places_of(cut))
    return step
