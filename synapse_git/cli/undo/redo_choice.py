"""Find the undos that a `redo` command refers to. Start at `choose`.

`redo` takes the same operands as `undo`, or an undo's ID. A `StandingUndo` is an undo that has not been fully reversed.
A "turn" is all that an agent does for one prompt. The parameter ``typed`` is the user's command line, from which
suggested commands are built.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo_stack import next_turn, reasons, standing_undos
from synapse_git.changes.undo_stack.standing_undos import StandingUndo
from synapse_git.cli.common import output, turn_names, work_access
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.turn_access import Operands
from synapse_git.cli.undo.undo_questions import Declined
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import turns


class RedoChoice(NamedTuple):
    """The undos that a `redo` will reverse.

    Attributes:
        undos: the chosen undos, newest first.
        others: the undos that were not chosen, but also affect files in ``pathspecs``.
    """

    undos: Sequence[StandingUndo]
    others: Sequence[StandingUndo]
    pathspecs: Sequence[str]


def choose(
    context: Context, work: CheckoutChanges, undos: Sequence[StandingUndo], operands: Operands, typed: CommandLine
) -> RedoChoice:
    """Choose from ``undos``, which are newest first. ``operands.writer`` may be an undo's ID. Raises: Declined."""
    changed = [*undo.paths for undo in undos]
    whole_files = [_without_lines(context, work, operand, changed) for operand in operands.paths]
    pathspecs = work_access.pathspecs(context, work, whole_files, changed)
    undos = [undo for undo in undos if any(matches(path, pathspecs) for path in undo.paths)]
    if pathspecs and not undos:
        raise Declined(f"Nothing to redo in {texts.few([*map(texts.safe, whole_files)])}.")
    typed = typed._replace(paths=whole_files)
    chosen = _by_name(context, work, undos, operands, typed)
    if whole_files != list(operands.paths):
        raise Declined(
            "Nothing was redone: redo takes no line numbers, since the undo has changed them.\n"
            f"To bring back {subject(context, work, chosen[0])} there: {typed.adding(chosen[0].id)}"
        )
    return RedoChoice(chosen, [undo for undo in undos if undo not in chosen], pathspecs)


def _without_lines(context: Context, work: CheckoutChanges, operand: str, changed: Sequence[str]) -> str:
    """Strip the line numbers from an operand such as ``a.py:30``, if that leaves a path in ``changed``."""
    readings = turn_names.split_place(operand)
    if readings and not operand.startswith(":"):
        for path, _ in [(operand, ""), *readings]:
            if work_access.pathspecs(context, work, [path])[0] in changed:
                return path
    return operand


def _by_name(
    context: Context, work: CheckoutChanges, undos: Sequence[StandingUndo], operands: Operands, typed: CommandLine
) -> list[StandingUndo]:
    """Select undos by ID, by writer or by turn number. If none of these is given, select the newest undo."""
    name = operands.writer
    if with_id := [undo for undo in undos if undo.id == name]:
        return with_id
    if not (name or operands.turns):
        return [_newest(context, work, undos, typed)]
    # Without a name, use the agent in whose session the command runs. In the user's own terminal that is '', which
    # matches every writer.
    writer = name or work_access.meant_session(context)
    matching = [undo for undo in undos if writer in ("", undo.writer)]
    if operands.turns:
        matching = _newest_of_each_turn(matching, operands.turns)
    if not matching:
        words = " ".join([*filter(None, [name]), *operands.turns.words])
        message = f"Nothing to redo: {texts.safe(words)} names no undo that stands in this repository."
        if undos and not work_access.acting_agent(context):
            message += f"\nTo bring back {subject(context, work, undos[0])}: {typed.adding(undos[0].id)}"
        raise Declined(message)
    writers = sorted({undo.writer for undo in matching})
    if len(writers) > 1:
        commands = [f"  {typed.adding(writer, *operands.turns.words)}" for writer in writers]
        raise Declined("\n".join(["Nothing was redone: such turns of several agents are undone. Name one:", *commands]))
    missing = set(operands.turns.numbers).difference(*(undo.touched_turns for undo in matching))
    if missing and not context.json:
        output.message(f"Skipping {reasons.numbered(sorted(missing))}: there is nothing to redo.")
    return matching if operands.turns else [_unless_outdated(context, work, matching[0], typed)]


def _newest_of_each_turn(undos: Sequence[StandingUndo], named: turn_names.TurnNames) -> list[StandingUndo]:
    """Return the newest undo of each turn in ``named``."""
    chosen, covered = [], set[tuple[str, int]]()
    for undo in undos:
        wanted = {(undo.writer, number) for number in undo.touched_turns if named.includes(number)}
        if wanted - covered:
            chosen.append(undo)
            covered |= wanted
    return chosen


def _newest(context: Context, work: CheckoutChanges, undos: Sequence[StandingUndo], typed: CommandLine) -> StandingUndo:
    """Return the undo that a bare `redo` reverses. For an agent, only its own undos count. Raises: Declined."""
    actor, session = work_access.acting_agent(context), work_access.meant_session(context)
    if session and not actor:
        undos = [undo for undo in undos if _is_meant_in(context, session, undo)]
    if not undos:
        raise Declined("Nothing to redo.")
    own = _of_session(context, work, undos, actor) if actor else undos
    if not own:
        message = "Nothing to redo: no undo of yours stands."
        if work_access.may_act_for(context, work, undos[0].writer):
            what = subject(context, work, undos[0])
            message += f"\nIf the user asks you to bring back {what}: {typed.adding(undos[0].id)}"
        raise Declined(message)
    return _unless_outdated(context, work, own[0], typed)


def _unless_outdated(context: Context, work: CheckoutChanges, undo: StandingUndo, typed: CommandLine) -> StandingUndo:
    """Return ``undo``. Raise Declined if the branch was switched since, or a later turn has changed files."""
    if why := standing_undos.why_outdated(work.store, undo):
        raise Declined(
            f"Nothing was redone: the last undo took out {subject(context, work, undo)}, but {why}.\n"
            f"To bring it back anyway: {typed.adding(undo.id)}"
        )
    return undo


def _is_meant_in(context: Context, session: str, undo: StandingUndo) -> bool:
    """Return true if a bare `redo` that the user enters inside the agent ``session`` can refer to ``undo``.

    That covers the undos of that session's turns. The full command ``!synapse-git redo`` also reverses an undo of the
    user's own changes (`undo you`), but the plain prompt `redo` does not.
    """
    if undo.writer == YOU:
        # `prompted_in` is set only for the plain prompt.
        return not context.prompted_in
    return agent_names.related(session, undo.writer)


def _of_session(
    context: Context, work: CheckoutChanges, undos: Sequence[StandingUndo], actor: str
) -> list[StandingUndo]:
    """Return the undos that ``actor`` ran in its current session. An earlier session may have had the same name."""
    session = next_turn.session_id(work.store, actor, context.hub)
    starts = [turn.start for turn in turns.of(work.store, actor) if turn.session == session]
    began = min(starts, default=0.0)
    return [undo for undo in undos if undo.actor and agent_names.related(undo.actor, actor) and undo.at >= began]


def subject(context: Context, work: CheckoutChanges, undo: StandingUndo) -> str:
    """Describe the changes that an undo removed, quoting the prompts of their turns."""
    if undone := [turn for turn in turns.of(work.store, undo.writer) if turn.number in undo.touched_turns]:
        quoted = reasons.all_quoted(undone, undo.writer)
        # `turns` is empty if the undo took out only single hunks of its `touched_turns`.
        return quoted if undo.turns else f"a part of {quoted}"
    return f"changes by {work_access.label(context, undo.writer)}"
