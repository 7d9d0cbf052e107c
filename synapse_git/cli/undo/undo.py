"""The command ``undo``: revert an agent's turn, or all uncommitted changes of one writer.

A "turn" is all that an agent does for one prompt, and a "writer" is an agent or the user. In a request, ``actor`` is
the agent that runs the command, or '' for the user.

`_parse_arguments` reads the command line. `_carry_out` then finds the turn and its worktree, asks any questions, sends
the request to the hub (the background server), and prints the result.
"""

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
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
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

# The reasons (`KeptChange.why`) for which a change stays by design: it is also by another writer ("shared"), the user
# may have made it ("doubtful"), it is committed, or it appeared during a tool call that may not have run yet
# ("unconfirmed"). If something else was undone, such a change does not make the command fail.
_EXPECTED_REASONS = ("shared", "doubtful", "committed", "unconfirmed")


class _Arguments(NamedTuple):
    """The parsed command line.

    Attributes:
        request: the request for the hub, still without its paths.
        is_step: the turn to undo is the newest one that is not undone yet.
        asks: on a terminal, an obstacle leads to a question instead of a refusal. This is false for longer spellings
            such as ``--last``, because scripts rely on their refusals.
    """

    request: UndoRequest
    paths: Sequence[str]
    is_step: bool
    asks: bool
    with_guessed: bool


class _Target(NamedTuple):
    """The worktree in which to undo, and the request with its paths resolved.

    ``other_roots`` has the other checkouts in which the chosen turns have changed files.
    """

    work: CheckoutChanges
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
        arguments = _parse_arguments(context, work, writer, paths, options)
        try:
            return _carry_out(context, work, arguments)
        except Declined as declined:
            document: dict[str, object] = {"writer": arguments.request.writer or None, "undone": [], "left": []}
            if declined.exit_status:
                document |= {"refused": True, "detail": str(declined)}
            if context.json:
                output.structure(document)
            else:
                output.message(str(declined))
            return declined.exit_status


def _parse_arguments(
    context: Context, work: CheckoutChanges, writer: str | None, paths: Sequence[str], options: dict[str, Any]
) -> _Arguments:
    """Parse and check the operands and options. Raises: UsageError."""
    operands = turn_access.split_operands(context, work, writer, paths, options.pop("turn_words"))
    # `short_since` is the N of an operand `N-`. `is_short` is true if a turn was named without `--turn`.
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
        # Only an undo of turns can include the user's corrections, so ask for all of the writer's turns.
        if request.with_corrections:
            request = ways_on.all_turns(work, request)
    if not writer and not is_step:
        named = TurnNames(numbers, request.since)
        agent = turn_access.implied_agent(
            context, work, named, lambda other: _command_line(context, request._replace(writer=other), paths)
        )
        request = request._replace(writer=agent)
        _check_own_session(context, work, request, paths)
    return _Arguments(
        request, paths, is_step, asks=is_step or is_short or bool(request.turns), with_guessed=with_guessed
    )


def _carry_out(context: Context, work: CheckoutChanges, arguments: _Arguments) -> int:
    """Run the undo, print the result, and return the exit status. Raises: Declined, SynapseError."""
    request, passes_an_answer = arguments.request, False
    work_access.check_outside_sandbox(context, work, _command_line(context, request, arguments.paths))
    if arguments.is_step:
        step = undo_step.choose(context, work, request, arguments.paths)
        request = request._replace(writer=request.writer or request.actor or step.turn.agent, turn=step.turn.number)
        # True if the agent only replied in its last turn, so that an earlier turn was chosen.
        passes_an_answer = undo_step.passes_an_answer(work, step)
    command_line = _command_line(context, request, arguments.paths)
    locate = _target_for_turns if request.is_of_turns else _target_for_writer
    target = locate(context, work, request, command_line)
    # Check again, since the target may be another worktree.
    work_access.check_outside_sandbox(context, target.work, _command_line(context, request, arguments.paths))
    call, request = UndoCall(context, target.work), target.request
    may_ask = undo_questions.may_ask(context, request)
    # `lists_changes` is `--patch`. `prompted_in` is set if the user has sent `undo` as a prompt to an agent, where no
    # question can be asked.
    if request.lists_changes:
        request = _with_chosen_changes(call, request, with_commits=may_ask and arguments.asks)
    elif context.prompted_in:
        prompted_undo.require_no_question(call, request)
    elif may_ask and arguments.asks:
        request = undo_questions.about_obstacles(call, request, passes_an_answer=passes_an_answer)
    elif may_ask and not request.force:
        request = undo_questions.about_your_saves(call, request)
    elif not arguments.with_guessed and prompted_undo.misses_a_question(context, request):
        prompted_undo.require_no_guess(call, request, call.plan(request))
    with warning_if_broken_off("undo", dry_run=request.dry_run):
        answer = call.run(request)
        _print(context, target._replace(request=request), answer)
    if context.prompted_in:
        prompted_undo.mention_commands(call, request, answer.outcome)
    _mention_the_rest(context, target, command_line)
    mention_passed_to(context, target.work, request.writer)
    return _exit_status(answer.outcome, arguments)


def _command_line(context: Context, request: UndoRequest, paths: Sequence[str]) -> CommandLine:
    return CommandLine(words_of(request), paths, context.directory_option)


def _exit_status(outcome: UndoResult, arguments: _Arguments) -> int:
    has_undone = bool(ways_on.changed_paths(outcome))
    if outcome.refused or (arguments.is_step and not has_undone):
        return EXIT_REFUSED
    # `left` has the changes that were not undone.
    has_doubts = any(place.why == "doubtful" for place in outcome.left)
    if arguments.request.last and not (has_undone or has_doubts):
        return EXIT_REFUSED
    tolerated = _EXPECTED_REASONS if has_undone else ("shared", "doubtful")
    return EXIT_REFUSED if any(place.why not in tolerated for place in outcome.left) else 0


# ---- checks of the arguments ----


def _check_not_a_file(context: Context, work: CheckoutChanges, request: UndoRequest, paths: Sequence[str]) -> None:
    """Raise UsageError if the operand for the writer is really a path, as in ``undo a.py``."""
    word = request.writer
    exists = turn_names.existing_path(context.directory, word)
    may_be_deleted = "/" in word or "." in word
    if not (exists or may_be_deleted) or work_access.is_known(context, work, word):
        return
    if exists or work.files(work_access.pathspecs(context, work, [word])):
        command = _command_line(context, request._replace(writer=""), [word, *paths])
        raise UsageError(f"{texts.safe(word)} is a path, not a writer. Put it after --: {command}")


def _check_own_session(context: Context, work: CheckoutChanges, request: UndoRequest, paths: Sequence[str]) -> None:
    """Raise Refused if an agent has named a turn of an earlier session by its number alone.

    Turn numbers continue from an earlier session that had the same name, but an agent counts its own turns from 1. So
    its `undo 1` could revert the wrong turn.
    """
    if not request.actor:
        return
    first = turn_review.find(work.store, request.actor, _turn_numbers(request)[0])
    session = next_turn.session_id(work.store, request.actor, context.hub)
    if first.session == session:
        return
    detail = f"{reasons.quoted(first)} is from an earlier session. Nothing was undone"
    if own := [turn.number for turn in turns.of(work.store, request.actor) if turn.session == session]:
        detail += f". This session has {reasons.numbered(own)}"
    fix = f"If the user means that earlier turn, name its agent: {_command_line(context, request, paths)}"
    raise output.refused("NOT_OWNER", detail, fix)


# ---- the worktree and the files ----


def _turn_numbers(request: UndoRequest) -> Sequence[int | None]:
    """Return the numbers of the turns that the request names. None stands for the last turn."""
    return request.turns or [request.turn or request.since or None]


def _target_for_writer(context: Context, work: CheckoutChanges, request: UndoRequest, typed: CommandLine) -> _Target:
    """Find the worktree and the paths for undoing all uncommitted changes of the request's writer."""
    work = work_access.where_lines_are(context, work, [request.writer], typed)
    work_access.check_known(context, work, request.writer)
    pathspecs, ranges = line_ranges.parse(context, work, typed.paths)
    return _Target(work, request._replace(pathspecs=pathspecs, lines=ranges))


def _target_for_turns(context: Context, work: CheckoutChanges, request: UndoRequest, typed: CommandLine) -> _Target:
    """Find the worktree and the paths for undoing the request's turns."""
    agent = request.writer
    named_turns = [turn_review.find(work.store, agent, number) for number in _turn_numbers(request)]
    entries = []
    for turn in named_turns:
        entries += turn_review.entries_of(work.store, agent, turn.start, math.inf if request.since else turn.end)
    worktree_ids = {stored.worktree for stored in entries}
    roots = sorted(worktree.root for worktree in work.store.worktrees() if worktree.id in worktree_ids)
    present = [root for root in roots if os.path.lexists(f"{root}/.git")]
    subject = f"the changes of {reasons.all_quoted(named_turns, agent)}"
    if roots and not (present or request.committed):
        fix = f"To see them: {turn_access.command_for('diff', agent, named_turns[0].number)}"
        fix += f"\nIf they have landed here: {typed.adding('--committed')}"
        raise CheckoutError(f"{subject} were made in {work_access.typed_path(roots[0])}, which is gone. {fix}")
    worktrees = [root for root in present if whereabouts.is_worktree_of(work.tree.common_dir, root)]
    # The turns changed no files. Use the worktree where the agent last worked, since the turn to suggest instead is
    # there.
    if not roots:
        places = (place.root for place in whereabouts.last_places(work.store, agent))
        worktrees = [*islice((root for root in places if whereabouts.is_worktree_of(work.tree.common_dir, root)), 1)]
    work = work_access.choose_worktree(context, work, worktrees, subject, typed)
    changed = sorted({stored.path for stored in entries if stored.worktree == work.worktree})
    pathspecs, ranges = line_ranges.parse(context, work, typed.paths, changed)
    others, words = OtherRepositories(), ["undo", agent, *manner_of(request)]
    for turn in named_turns:
        of_turn = OtherRepositories.of(work.store, agent, turn.number, words, and_later=bool(request.since))
        others = of_turn._replace(places=[*others.places, *of_turn.places])
    other_roots = [root for root in present if root != work.tree.root]
    return _Target(work, request._replace(pathspecs=pathspecs, lines=ranges), other_roots, others)


def _with_chosen_changes(call: UndoCall, request: UndoRequest, *, with_commits: bool) -> UndoRequest:
    """Ask the user about each change (``--patch``), and return a request for the chosen ones.

    If ``with_commits`` is true, committed changes are offered too.

    Raises: Declined, if the user chooses no change.
    """
    # While `lists_changes` is set, the hub only returns the changes to choose from, and undoes nothing.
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
    # Pin the turn by its number, since another turn may have begun during the questions.
    if request.last:
        request = request._replace(last=False, turn=listing.turns[0])
    return request._replace(lists_changes=False, changes=[offer.id for offer in chosen])


# ---- the answer ----


def _print(context: Context, target: _Target, answer: UndoAnswer) -> None:
    """Print the result. For a dry run, only the patch goes to standard output, and the report to standard error."""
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
    report_text = "\n".join(report.lines(commands))
    if outcome.preview:
        pager.show(outcome.preview.patch, work.tree.root, context.env)
        output.message(report_text)
    else:
        output.result(report_text)


def _mention_the_rest(context: Context, target: _Target, typed: CommandLine) -> None:
    """Point out the writer's changes that this undo does not cover, such as those in other checkouts."""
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
