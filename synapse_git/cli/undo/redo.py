"""The command ``redo``: reverse an earlier `undo`.

`redo_choice` selects the undos. The hub (the background server) writes the files, since it records the edit history. A
"turn" is all that an agent does for one prompt, and a `StandingUndo` is an undo that has not been fully reversed. The
parameter ``typed`` is the user's command line, from which suggested commands are built.
"""

import glob
import os
from collections.abc import Mapping, Sequence
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.changes.undo_stack import reasons, standing_undos
from synapse_git.changes.undo_stack.redo_request import Blocked, Redone
from synapse_git.changes.undo_stack.standing_undos import StandingUndo
from synapse_git.cli.common import output, pager, turn_access, turn_names, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.history_access import current_directory
from synapse_git.cli.common.turn_access import Operands
from synapse_git.cli.undo import redo_choice
from synapse_git.cli.undo.redo_choice import RedoChoice
from synapse_git.cli.undo.undo_advice import UndoAdvice
from synapse_git.cli.undo.undo_call import UndoCall, warning_if_broken_off
from synapse_git.cli.undo.undo_questions import Declined
from synapse_git.cli.undo.undo_report import limited
from synapse_git.history.storage import versions
lazy from synapse_git.changes.undo_stack import redo_order

_MAX_ADVISED_COMMANDS = 2


@click.command(cls=work_access.WriterCommand)
@click.argument("name", metavar="[ID|WRITER] [TURN]...", required=False, type=text)
@click.argument("paths", nargs=-1, metavar="[-- PATH...]", shell_complete=complete_files)
@turn_access.turn_option
@click.option("--since", metavar="N", type=turn_names.NUMBER, help="Turn N and all later ones.")
@click.option("--dry-run", is_flag=True, help="Show the patch, and change nothing.")
def redo(
    context: Context,
    name: str | None,
    paths: tuple[str, ...],
    turn_words: tuple[str, ...],
    since: int | None,
    dry_run: bool,
) -> int:
    """Bring back what `undo` took out.

    It reverses the newest undo that has not been redone yet. Run it again for the one before. Edits that you have
    made since the undo are kept. If one of them conflicts with the redo, no file is changed, and the exit
    status is 1.

    If a later turn has changed files, or you have switched branches, give the turn's number or the ID that `undo`
    printed. If an agent runs `redo` without a number or ID, only its own undos are reversed. With PATH, only those
    files come back.
    """
    _leave_deleted_directory(context)
    if since:
        turn_words = (*turn_words, f"{since}-")
    with work_access.open_work(context) as work:
        turn_access.forget_hidden_prompts(context, work)
        undos = [undo for undo in standing_undos.find(work.store) if os.path.lexists(f"{undo.root}/.git")]
        # An undo's ID may consist only of digits, and must not be parsed as a turn number.
        if any(undo.id == name for undo in undos):
            operands = Operands(name, turn_names.parse(turn_words), paths, is_short=False)
        else:
            operands = turn_access.split_operands(context, work, name, paths, turn_words)
        try:
            return _carry_out(context, work, undos, operands, dry_run=dry_run)
        except Declined as declined:
            if context.json:
                output.structure({"id": name, "redone": [], "blocked": [], "refused": True, "detail": str(declined)})
            else:
                output.message(str(declined))
            return declined.exit_status


def _carry_out(
    context: Context, work: CheckoutChanges, undos: Sequence[StandingUndo], operands: Operands, *, dry_run: bool
) -> int:
    """Reverse the chosen undos one by one, and stop at the first that is refused. Return the exit status.

    Raises: Declined, SynapseError.
    """
    options = ["--dry-run"] if dry_run else []
    typed = CommandLine(["redo", *options], operands.paths, context.directory_option)
    choice = redo_choice.choose(context, work, undos, operands, typed)
    work_access.check_outside_sandbox(context, work, typed.adding(choice.undos[0].id))
    if len(choice.undos) > 1 and (dry_run or context.json):
        commands = [f"  {typed.adding(undo.id)}" for undo in choice.undos]
        raise Declined("\n".join(["Nothing was redone: several undos took out those turns. One at a time:", *commands]))
    with warning_if_broken_off("redo", dry_run=dry_run):
        for undo in choice.undos:
            wanted = [*filter(operands.turns.includes, undo.turns)]
            if status := _reverse(context, work, undo, wanted, choice, typed, dry_run=dry_run):
                return status
    return 0


def _reverse(
    context: Context,
    work: CheckoutChanges,
    undo: StandingUndo,
    wanted: Sequence[int],
    choice: RedoChoice,
    typed: CommandLine,
    *,
    dry_run: bool,
) -> int:
    """Reverse one undo, print the result, and return the exit status.

    ``wanted`` has the undo's turns that the user has named. If it is empty, all of them come back.
    """
    pathspecs = choice.pathspecs
    skips_some_turns = 0 < len(wanted) < len(undo.turns)
    if skips_some_turns and dry_run:
        some, together = reasons.numbered(wanted), reasons.numbered(undo.turns)
        raise Declined(f"There is no preview of {some} alone. For {together}: {typed.adding(undo.id)}")
    work = work_access.choose_worktree(context, work, [undo.root], "the files of that undo", typed)
    call, actor = UndoCall(context, work), work_access.acting_agent(context)
    # Say turns 3 and 4 were undone together, and the user runs `redo 3`. The hub can only bring back both. So prepare a
    # request now that undoes turn 4 again afterwards.
    repeat_request = _request_to_repeat(call, undo, pathspecs, typed) if skips_some_turns else None
    body = {"id": undo.id, "agent": actor, "dry_run": dry_run, "paths": repo_paths.paths_to_wire(pathspecs)}
    answer = call.post("/v2/redo", body)
    redone = _parse_answer(answer)
    if repeat_request and redone.paths:
        redone = redone._replace(paths=_keep_only(call, undo, repeat_request, wanted, redone.paths, typed))
        answer["redone"] = repo_paths.paths_to_wire(redone.paths)
        undo = undo._replace(turns=tuple(wanted))
    if context.json:
        output.structure(_document(undo, answer, dry_run=dry_run) | work_access.worktree_document(context, work))
    elif not redone.paths:
        output.message("\n".join(_refusal(context, work, undo, redone, typed)))
    else:
        subject = redo_choice.subject(context, work, undo)
        # An undo of single hunks has `touched_turns` but no `turns`. Its subject already begins with "a part of".
        is_part_already = undo.touched_turns and not undo.turns
        other_undo = _other_undo_of_same_turns(choice.others, undo)
        skips_some_files = pathspecs and len(redone.paths) < len(undo.paths)
        if (other_undo or skips_some_files) and not is_part_already:
            subject = f"a part of {subject}"
        _print(context, work, subject, redone, dry_run=dry_run)
        if other_undo and not dry_run:
            output.result(f"Another undo took out more of it. To reverse that too: {typed.adding(other_undo.id)}")
    return 0 if redone.paths else EXIT_REFUSED


def _other_undo_of_same_turns(undos: Sequence[StandingUndo], undo: StandingUndo) -> StandingUndo | None:
    for other in undos:
        if other.id != undo.id and other.writer == undo.writer and other.touched_turns & undo.touched_turns:
            return other
    return None


def _request_to_repeat(call: UndoCall, undo: StandingUndo, pathspecs: Sequence[str], typed: CommandLine) -> UndoRequest:
    """Build an undo request that removes exactly what redoing ``undo`` is about to bring back. Raises: Declined."""
    work = call.work
    for stored in undo.entries:
        # If the user has edited the file since the undo, the new lines could count as corrections of the agent's lines.
        # The repeated undo would then remove them too, so refuse.
        if not versions.before(work.store, work.tree.root, stored).is_as_left():
            raise Declined(
                f"Nothing was redone: {reasons.numbered(undo.turns)} were undone together, "
                f"and {repo_paths.show(stored.path)} has changed since.\n"
                f"To bring them back together, and then undo those that you do not want: {typed.adding(undo.id)}"
            )
    paths = [glob.escape(path) for path in undo.paths if matches(path, pathspecs)]
    request = UndoRequest(undo.writer, work_access.acting_agent(call.context), paths, turns=undo.turns)
    # If a dry run finds committed changes in these turns, the original undo left them in place. Leave them again.
    has_left_commits = any(place.why == "committed" for place in call.plan(request).left)
    return request._replace(committed=not has_left_commits)


def _keep_only(
    call: UndoCall,
    undo: StandingUndo,
    request: UndoRequest,
    wanted: Sequence[int],
    paths: Sequence[str],
    typed: CommandLine,
) -> list[str]:
    """After a redo of several turns, undo those not in ``wanted`` again. Return the files that stay changed.

    Raises: Declined, if the wanted turns depend on the others. The wanted turns are then undone again too.
    """
    others = [other for other in undo.turns if other not in wanted]
    request = request._replace(pathspecs=[*map(glob.escape, paths)])
    if not call.run(request._replace(turns=others)).outcome.refused:
        as_undone = {stored.path: stored.entry.after for stored in undo.entries}
        unchanged = {path for path, copy in as_undone.items() if versions.matches(copy, call.work.tree.full(path))}
        return [path for path in paths if path not in unchanged]
    why = f"{reasons.numbered(wanted).capitalize()} cannot come back without {reasons.numbered(others)}"
    # Only the user's own request may also undo the user's corrections of the agent's lines.
    repeated_undo = call.run(request._replace(with_corrections=not request.actor)).outcome
    if not repeated_undo.id:
        raise Declined(f"{why}. All of them are back now, and could not be undone again.")
    raise Declined(f"{why}, so all stay undone. To bring them back together: {typed.adding(repeated_undo.id)}")


def _leave_deleted_directory(context: Context) -> None:
    """If the current directory no longer exists, use its nearest existing parent. Raises: CheckoutError.

    An undo that ran in another directory may have removed this one.
    """
    directory = current_directory(context)
    if not os.path.isdir(directory):
        context.directory_option = next(filter(os.path.isdir, repo_paths.upwards(directory)), "/")


def _parse_answer(answer: Mapping[str, Any]) -> Redone:
    return Redone(
        paths=[*map(repo_paths.from_wire, answer["redone"])],
        blocked=[Blocked(repo_paths.from_wire(row["path"]), row["why"]) for row in answer["blocked"]],
        first=answer["first"] or "",
        patch=repo_paths.to_bytes(repo_paths.from_wire(answer.get("patch", ""))),
        unstaged=[*map(repo_paths.from_wire, answer.get("unstaged", ()))],
    )


def _document(undo: StandingUndo, answer: Mapping[str, Any], *, dry_run: bool) -> dict[str, object]:
    document = {"id": undo.id, "writer": undo.writer, "turns": undo.turns, "refused": not answer["redone"]}
    document |= {key: answer[key] for key in ("redone", "blocked", "first", "unstaged") if key in answer}
    if dry_run:
        document |= {"dry_run": True, "patch": answer["patch"]}
    return document


def _print(context: Context, work: CheckoutChanges, subject: str, redone: Redone, *, dry_run: bool) -> None:
    rows = []
    for path in redone.paths:
        if dry_run or os.path.lexists(work.tree.full(path)):
            rows.append(f"  {repo_paths.show(path)}")
        else:
            rows.append(f"  {repo_paths.show(path)}: deleted")
    files = "\n".join(limited(rows))
    if dry_run:
        pager.show(redone.patch, work.tree.root, context.env)
        output.message(f"Would redo {subject}:\n{files}\nThis was a dry run. Nothing was changed.")
    else:
        output.result(f"Redid {subject}:\n{files}")
    if unstaged := sorted(set(redone.unstaged).intersection(redone.paths)):
        output.result(f"What was staged before the undo is not staged now. To stage it: {_git_add(work, unstaged)}")


def _git_add(work: CheckoutChanges, paths: Sequence[str]) -> str:
    words = ["git"]
    root = work_access.typed_path(work.tree.root)
    if root != os.curdir:
        words += ["-C", root]
    if any(glob.escape(path) != path or path.startswith(":") for path in paths):
        words.append("--literal-pathspecs")
    return " ".join([*words, "add", "--", *map(texts.shell, paths)])


def _refusal(
    context: Context, work: CheckoutChanges, undo: StandingUndo, redone: Redone, typed: CommandLine
) -> list[str]:
    """Return the lines that explain why no file was redone, and what to try next."""
    subject = redo_choice.subject(context, work, undo)
    if not redone.blocked:
        return [f"Nothing to redo: the files have {subject} already."]
    lines = [f"Cannot redo {subject}. Nothing was changed:"]
    lines += limited([f"  {repo_paths.show(path)}: {why}" for path, why in redone.blocked])
    # `first` is the id of a later undo that has to be reversed first.
    if redone.first:
        lines.append(f"A later undo has changed the same files. Reverse that one first: {typed.adding(redone.first)}")
        return lines
    lines += _about_turns_in_the_way(context, work, undo, redone, typed)
    # `recover` restores files one by one, and would leave a renamed file under both names. Do not suggest it then.
    if _has_edited_deleted_or_renamed_file(work, undo):
        for number in sorted(undo.touched_turns)[:_MAX_ADVISED_COMMANDS]:
            diff = CommandLine(["diff", undo.writer, str(number)], (), context.directory_option)
            lines.append(f"To see turn {number}, and bring it back by hand: {diff}")
    else:
        recover = f"synapse-git recover {work_access.typed_path(work.tree.root)} --undo {undo.id}"
        lines.append(f"To bring back what fits, and see how to merge the rest: {recover}")
    return lines


def _about_turns_in_the_way(
    context: Context, work: CheckoutChanges, undo: StandingUndo, redone: Redone, typed: CommandLine
) -> list[str]:
    """Return lines that name the later turns which block the redo, and say how to undo those turns first."""
    asked = UndoRequest("", work_access.acting_agent(context), dry_run="--dry-run" in typed.words)
    lines = []
    for turn in redo_order.blocking_turns(work, undo, {file.path for file in redone.blocked}):
        lines.append(f"In the way is {reasons.quoted(turn)}.")
        if work_access.may_act_for(context, work, turn.agent):
            lines += UndoAdvice(context, work, asked).for_turn(turn)
    if lines:
        lines.append(f"Once that is undone: {typed.adding(undo.id)}")
    return lines


def _has_edited_deleted_or_renamed_file(work: CheckoutChanges, undo: StandingUndo) -> bool:
    """Return true if the redo deletes or renames files, and a file that it deletes or creates has changed since."""
    before_undo = [versions.before(work.store, work.tree.root, stored) for stored in undo.entries]
    # `copy` is the file before the undo, and `left` is the file right after it. The mode 0 means that there was no
    # file.
    deleted = [version for version in before_undo if not version.copy.mode]
    created = [version for version in before_undo if version.left and not version.left.mode]
    return bool(deleted) and not all(version.is_as_left() for version in (*deleted, *created))
