"""``undo``: take back a turn, or one writer's changes."""

from __future__ import annotations

import math
import os
from collections.abc import Sequence
from itertools import islice
from typing import Any, NamedTuple

import click

from synapse_git.base import texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.changes.undo_stack import next_turn, reasons, ways_on
from synapse_git.cli.common import output, pager, turn_access, turn_names, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import mention_passed_to
from synapse_git.cli.common.turn_names import TurnNames
from synapse_git.cli.review import line_ranges
from synapse_git.cli.review.other_repositories import OtherRepositories
from synapse_git.cli.undo import prompted_undo, undo_patch, undo_questions, undo_step
from synapse_git.cli.undo.undo_advice import UndoAdvice, manner_of, words_of
from synapse_git.cli.undo.undo_call import UndoAnswer, UndoCall, warning_if_broken_off
from synapse_git.cli.undo.undo_questions import Declined
from synapse_git.cli.undo.undo_report import UndoReport
from synapse_git.history.storage import turns

# These stay by design, and are no failure beside what was undone.
_EXPECTED = ("shared", "doubtful", "committed", "unconfirmed")


class _Wish(NamedTuple):
    """What was typed. ``request`` has no paths yet. ``is_step``: the turn is the newest that is not undone.

    ``asks``: on a terminal, an obstacle leads to a question. Scripts rely on the refusals of the longer spellings.
    """

    request: UndoRequest
    paths: Sequence[str]
    is_step: bool
    asks: bool
    with_guessed: bool


class _Target(NamedTuple):
    """``other_roots``: the other checkouts in which the chosen turns have written."""

    work: Work
    request: UndoRequest
    other_roots: Sequence[str] = ()
    other_repositories: OtherRepositories = OtherRepositories()


@click.command(cls=work_access.WriterCommand)
@click.argument(
    "writer", required=False, metavar="[WRITER] [TURN]...", type=text, shell_complete=work_access.complete_writers
)
@click.argument("paths", nargs=-1, metavar="[-- PATH[:LINES]...]", shell_complete=complete_files)
@turn_access.turn_option
@click.option("--since", metavar="N", type=turn_names.NUMBER, help="Turn N and all later ones.")
@click.option("--last", is_flag=True, help="Undo the latest turn, even if it is still running.")
@click.option("--step", is_flag=True, help="Undo WRITER's newest turn that is not undone yet.")
@click.option(
    "--committed", is_flag=True, help="Also revert the turns' committed changes in the files. No commit is changed."
)
@click.option("--with-corrections", is_flag=True, help="Also undo your own edits of the agent's lines.")
@click.option("--with-doubtful", is_flag=True, help="Also undo changes that either you or the agent may have made.")
@click.option(
    "--with-guessed",
    is_flag=True,
    help="Also undo files that you may have saved while the agent's commands ran. Needed only in an agent's ! shell.",
)
@click.option("-p", "--patch", "lists_changes", is_flag=True, help="Ask about each change.")
@click.option("--dry-run", is_flag=True, help="Show the patch, and change nothing.")
@click.option("--force", is_flag=True, help="Undo even if that breaks later changes, or no backup is possible.")
def undo(context: Context, writer: str | None, paths: tuple[str, ...], **options: Any) -> int:
    """Take back an agent's last turn, and keep your own edits.

    A turn is all that an agent did for one of your prompts. Run `undo` again to go further back, and `redo` to go
    forward. The agent is told.

    \b
      synapse-git undo                 # the newest turn that is not undone
      synapse-git undo -p              # choose among its changes
      synapse-git undo -- shop.py      # the newest turn in this file, only there
      synapse-git undo -- shop.py:30   # only the change at this line, or at 30-42
      synapse-git undo 3               # turn 3; later turns stay
      synapse-git undo 3 5-7           # several turns
      synapse-git undo 3-              # turn 3 and all later ones
      synapse-git undo 3- -- src       # the same, only in src
      synapse-git undo claude-2 3      # with several agents: whose turn
      synapse-git undo claude-1        # all its uncommitted changes; see --with-corrections
      synapse-git undo you -- shop.py  # your own uncommitted edits there
      synapse-git redo                 # bring back what was undone last
      synapse-git redo 3               # bring back turn 3
      synapse-git redo 3 -- src        # the same, only in src
      synapse-git turns                # the turns' numbers and prompts
      synapse-git turns -- shop.py:30  # which prompt wrote this line?
      synapse-git diff 3               # what did turn 3 change?
      synapse-git recover              # files that were deleted or overwritten

    If the turn is committed, you have corrected its lines, or later turns have built on it, `undo` shows what is at
    stake, and asks. In a script, or with --last, --turn or --since, it prints a command that works instead, and exits
    with 1. No commit is ever changed. An agent may undo only its own changes, and those of an earlier session.
    """
    with work_access.open_work(context) as work:
        turn_access.forget_hidden_prompts(context, work)
        wish = _read(context, work, writer, paths, options)
        try:
            return _carry_out(context, work, wish)
        except Declined as declined:
            document: dict[str, object] = {"writer": wish.request.writer or None, "undone": [], "left": []}
            if declined.exit_status:
                document |= {"refused": True, "detail": str(declined)}
            if context.json:
                output.structure(document)
            else:
                output.message(str(declined))
            return declined.exit_status


def _read(context: Context, work: Work, writer: str | None, paths: Sequence[str], options: dict[str, Any]) -> _Wish:
    """Raises: UsageError."""
    operands = turn_access.split_operands(context, work, writer, paths, options.pop("turn_words"))
    writer, (numbers, short_since), paths, is_short = operands
    since, is_step = options.pop("since"), options.pop("step")
    with_guessed = options.pop("with_guessed")
    turn_access.check_choice(
        writer, {"--last": options["last"], "--turn": numbers, "--since": since, "--step": is_step, "N-": short_since}
    )
    request = UndoRequest(writer or "", work_access.acting_agent(context), since=since or short_since, **options)
    request = request._replace(turn=numbers[0]) if len(numbers) == 1 else request._replace(turns=numbers)
    is_step = is_step or not (writer or request.is_of_turns)
    if writer:
        _check_not_a_file(context, work, request, paths)
    if not (is_step or request.is_of_turns):
        if request.committed:
            raise UsageError("--committed needs --turn, --last or --since. To see the turns: synapse-git turns")
        if request.with_corrections:
            request = ways_on.all_turns(work, request)
    if not writer and not is_step:
        named = TurnNames(numbers, request.since)
        agent = turn_access.implied_agent(
            context, work, named, lambda other: _typed(context, request._replace(writer=other), paths)
        )
        request = request._replace(writer=agent)
        _check_own_session(context, work, request, paths)
    return _Wish(request, paths, is_step, asks=is_step or is_short or bool(request.turns), with_guessed=with_guessed)


def _carry_out(context: Context, work: Work, wish: _Wish) -> int:
    """Raises: Declined, SynapseError."""
    request, passes_an_answer = wish.request, False
    work_access.check_outside_sandbox(context, work, _typed(context, request, wish.paths))
    if wish.is_step:
        step = undo_step.choose(context, work, request, wish.paths)
        request = request._replace(writer=request.writer or request.actor or step.turn.agent, turn=step.turn.number)
        passes_an_answer = undo_step.passes_an_answer(work, step)
    typed = _typed(context, request, wish.paths)
    locate = _of_turns if request.is_of_turns else _of_all
    target = locate(context, work, request, typed)
    # It may be another worktree now.
    work_access.check_outside_sandbox(context, target.work, _typed(context, request, wish.paths))
    call, request = UndoCall(context, target.work), target.request
    may_ask = undo_questions.may_ask(context, request)
    if request.lists_changes:
        request = _with_chosen_changes(call, request, with_commits=may_ask and wish.asks)
    elif context.prompted_in:
        prompted_undo.require_no_question(call, request)
    elif may_ask and wish.asks:
        request = undo_questions.about_obstacles(call, request, passes_an_answer=passes_an_answer)
    elif may_ask and not request.force:
        request = undo_questions.about_your_saves(call, request)
    elif not wish.with_guessed and prompted_undo.misses_a_question(context, request):
        prompted_undo.require_no_guess(call, request, call.plan(request))
    with warning_if_broken_off("undo", dry_run=request.dry_run):
        answer = call.run(request)
        _print(context, target._replace(request=request), answer)
    if context.prompted_in:
        prompted_undo.mention_commands(call, request, answer.outcome)
    _mention_the_rest(context, target, typed)
    mention_passed_to(context, target.work, request.writer)
    return _exit_status(answer.outcome, wish)


def _typed(context: Context, request: UndoRequest, paths: Sequence[str]) -> CommandLine:
    return CommandLine(words_of(request), paths, context.directory_option)


def _exit_status(outcome: UndoResult, wish: _Wish) -> int:
    has_undone = bool(ways_on.changed_paths(outcome))
    if outcome.refused or (wish.is_step and not has_undone):
        return EXIT_REFUSED
    has_doubts = any(place.why == "doubtful" for place in outcome.left)
    if wish.request.last and not (has_undone or has_doubts):
        return EXIT_REFUSED
    tolerated = _EXPECTED if has_undone else ("shared", "doubtful")
    return EXIT_REFUSED if any(place.why not in tolerated for place in outcome.left) else 0


# ---- what may be asked ----


def _check_not_a_file(context: Context, work: Work, request: UndoRequest, paths: Sequence[str]) -> None:
    """Raises: UsageError, if the caller has typed a path in the place of the writer."""
    word = request.writer
    exists = turn_names.existing_path(context.directory, word)
    may_be_deleted = "/" in word or "." in word
    if not (exists or may_be_deleted) or work_access.is_known(context, work, word):
        return
    if exists or work.files(work_access.pathspecs(context, work, [word])):
        command = _typed(context, request._replace(writer=""), [word, *paths])
        raise UsageError(f"{texts.safe(word)} is a path, not a writer. Put it after --: {command}")


def _check_own_session(context: Context, work: Work, request: UndoRequest, paths: Sequence[str]) -> None:
    """Numbers go on from an earlier session with the same name, but an agent counts from 1. Raises: Refused."""
    if not request.actor:
        return
    first = turn_review.find(work.store, request.actor, _numbers(request)[0])
    session = next_turn.session_id(work.store, request.actor, context.hub)
    if first.session == session:
        return
    detail = f"{reasons.quoted(first)} is from an earlier session. Nothing was undone"
    if own := [turn.number for turn in turns.of(work.store, request.actor) if turn.session == session]:
        detail += f". This session has {reasons.numbered(own)}"
    fix = f"If the user means that earlier turn, name its agent: {_typed(context, request, paths)}"
    raise output.refused("NOT_OWNER", detail, fix)


# ---- the worktree and the files ----


def _numbers(request: UndoRequest) -> Sequence[int | None]:
    """Of the turns that the request names. None stands for the last one."""
    return request.turns or [request.turn or request.since or None]


def _of_all(context: Context, work: Work, request: UndoRequest, typed: CommandLine) -> _Target:
    work = work_access.where_lines_are(context, work, [request.writer], typed)
    work_access.check_known(context, work, request.writer)
    pathspecs, ranges = line_ranges.parse(context, work, typed.paths)
    return _Target(work, request._replace(pathspecs=pathspecs, lines=ranges))


def _of_turns(context: Context, work: Work, request: UndoRequest, typed: CommandLine) -> _Target:
    agent = request.writer
    named = [turn_review.find(work.store, agent, number) for number in _numbers(request)]
    entries = []
    for turn in named:
        entries += turn_review.entries_of(work.store, agent, turn.start, math.inf if request.since else turn.end)
    written = {stored.worktree for stored in entries}
    roots = sorted(worktree.root for worktree in work.store.worktrees() if worktree.id in written)
    present = [root for root in roots if os.path.lexists(f"{root}/.git")]
    what = f"the changes of {reasons.all_quoted(named, agent)}"
    if roots and not (present or request.committed):
        fix = f"To see them: {turn_access.command_for('diff', agent, named[0].number)}"
        fix += f"\nIf they have landed here: {typed.adding('--committed')}"
        raise CheckoutError(f"{what} were made in {work_access.typed_path(roots[0])}, which is gone. {fix}")
    worktrees = [root for root in present if whereabouts.is_worktree_of(work.tree.common_dir, root)]
    if not roots:  # the turn to ask for instead is where the agent works
        places = (place.root for place in whereabouts.last_places(work.store, agent))
        worktrees = [*islice((root for root in places if whereabouts.is_worktree_of(work.tree.common_dir, root)), 1)]
    work = work_access.one_of(context, work, worktrees, what, typed)
    changed = sorted({stored.path for stored in entries if stored.worktree == work.worktree})
    pathspecs, ranges = line_ranges.parse(context, work, typed.paths, changed)
    others, words = OtherRepositories(), ["undo", agent, *manner_of(request)]
    for turn in named:
        found = OtherRepositories.of(work.store, agent, turn.number, words, and_later=bool(request.since))
        others = found._replace(places=[*others.places, *found.places])
    other_roots = [root for root in present if root != work.tree.root]
    return _Target(work, request._replace(pathspecs=pathspecs, lines=ranges), other_roots, others)


def _with_chosen_changes(call: UndoCall, request: UndoRequest, *, with_commits: bool) -> UndoRequest:
    """Ask about each change. ``with_commits``: also about committed ones. Raises: Declined, if all are to stay."""
    listing = call.run(request).outcome
    if with_commits and any(place.why == "committed" for place in listing.left):
        output.message("This is committed. What you choose is taken out as an uncommitted change.")
        request = request._replace(committed=True)
        listing = call.run(request).outcome
    if not listing.changes:
        return request
    report = UndoReport(call.context, call.work, request, listing._replace(changes=()))
    output.message(f"Choose from {report.subject}.")
    if listing.left:
        output.message("\n".join(["These changes stay:", *report.places(listing.left)]))
    chosen = undo_patch.choose(listing.changes, call.context.env)
    if not chosen:
        raise Declined("No change was chosen. Nothing was undone.", exit_status=0)
    if request.last:  # another turn may have begun meanwhile
        request = request._replace(last=False, turn=listing.turns[0])
    return request._replace(lists_changes=False, changes=[offer.id for offer in chosen])


# ---- the answer ----


def _print(context: Context, target: _Target, answer: UndoAnswer) -> None:
    """For a dry run, standard output has only the patch."""
    work, outcome = target.work, answer.outcome
    report, advice = UndoReport(context, work, target.request, outcome), UndoAdvice(context, work, target.request)
    if context.json:
        document = answer.document | target.other_repositories.document() | work_access.worktree_document(context, work)
        if outcome.turns and not (outcome.left or ways_on.changed_paths(outcome)):
            document["detail"] = "\n".join(report.why_nothing())
        output.structure(document)
        return
    commands = []
    if outcome.left:
        commands = advice.after(outcome)
    elif outcome.turns and not ways_on.changed_paths(outcome):
        commands = advice.for_previous_turn(report.turns[0]) or advice.for_listing()
    said = "\n".join(report.lines(commands))
    if outcome.preview:
        pager.show(outcome.preview.patch, work.tree.root, context.env)
        output.message(said)
    else:
        output.result(said)


def _mention_the_rest(context: Context, target: _Target, typed: CommandLine) -> None:
    """Name the writer's changes that this checkout's undo does not reach."""
    work, request = target.work, target.request
    target.other_repositories.mention()
    for root in target.other_roots:
        command = work_access.for_worktree(context, work, typed, root)
        output.message(f"It has also changed files in another checkout: {command}")
    if not (request.is_of_turns or request.lines):
        writers = [request.writer]
        work_access.mention_uncertain(context, work, writers, request.pathspecs, typed, with_doubtful=False)
        work_access.mention_submodules(work, writers, request.pathspecs, typed)
        work_access.mention_worktrees(context, work, writers, typed)
