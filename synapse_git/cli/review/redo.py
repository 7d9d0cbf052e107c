"""``redo``: reverse an undo. The hub does it, since it records the history."""

from __future__ import annotations

import glob
import os
from collections.abc import Mapping, Sequence
from typing import Any

import click

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED
from synapse_git.changes.undo.request import Request
from synapse_git.changes.undo_key import next_turn, reasons, standing_undos
from synapse_git.changes.undo_key.redo_request import Blocked, Redone
from synapse_git.changes.undo_key.standing_undos import StandingUndo
from synapse_git.changes.work.checkout_work import Work, matches
from synapse_git.cli.common import output, pager, turn_access, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.history_access import current_directory
from synapse_git.cli.review.undo_call import UndoCall
from synapse_git.cli.review.undo_questions import Declined
from synapse_git.cli.review.undo_report import limited
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import turns, versions

_MAX_ADVISED_COMMANDS = 2


@click.command(cls=work_access.WriterCommand)
@click.argument("undo_id", metavar="[ID|TURN]", required=False, type=text)
@click.argument("paths", nargs=-1, metavar="[-- PATH...]", shell_complete=complete_files)
@click.option("--dry-run", is_flag=True, help="Show the patch, and change nothing.")
def redo(context: Context, undo_id: str | None, paths: tuple[str, ...], dry_run: bool) -> int:
    """Bring back what `undo` took out.

    It reverses the newest undo that still stands. Run it again for the one before. Your edits since then stay. If one
    of them is in the way, no file is changed, and the exit status is 1.

    Once a later turn has changed files, or on another branch, it needs the ID that `undo` has printed, or the
    turn's number. Without either, an agent reverses only its own undos. With PATH, only those files come back.
    """
    _leave_deleted_directory(context)
    options = ["--dry-run"] if dry_run else []
    typed = CommandLine(["redo", *options], paths, context.directory_option)
    with work_access.open_work(context) as work:
        turn_access.forget_hidden_prompts(context, work)
        try:
            return _carry_out(context, work, undo_id, typed, dry_run=dry_run)
        except Declined as declined:
            if context.json:
                output.structure({"id": undo_id, "redone": [], "blocked": [], "refused": True, "detail": str(declined)})
            else:
                output.message(str(declined))
            return declined.exit_status


def _carry_out(context: Context, work: Work, name: str | None, typed: CommandLine, *, dry_run: bool) -> int:
    """``name``: an ID or a turn's number. Raises: Declined, SynapseError."""
    undos = [undo for undo in standing_undos.find(work.store) if os.path.lexists(f"{undo.root}/.git")]
    pathspecs = work_access.pathspecs(context, work, typed.paths, [path for undo in undos for path in undo.paths])
    undos = [undo for undo in undos if any(matches(path, pathspecs) for path in undo.paths)]
    if pathspecs and not undos:
        raise Declined(f"Nothing to redo in {texts.few([*map(texts.said, typed.paths)])}.")
    undo = _named(context, undos, name, typed) if name else _newest(context, work, undos, typed)
    work_access.check_outside_sandbox(context, work, typed.adding(undo.id))
    is_one_of_several = name not in (None, undo.id) and len(undo.turns) > 1
    if is_one_of_several and dry_run:
        together = reasons.numbered(undo.turns)
        raise Declined(f"There is no preview of turn {name} alone. For {together}: {typed.adding(undo.id)}")
    work = work_access.one_of(context, work, [undo.root], "the files of that undo", typed)
    call, actor = UndoCall(context, work), work_access.acting_agent(context)
    again = _request_to_repeat(call, undo, pathspecs, typed) if is_one_of_several else None
    body = {"id": undo.id, "agent": actor, "dry_run": dry_run, "paths": repo_paths.paths_to_wire(pathspecs)}
    answer = call.post("/v2/redo", body)
    redone = _read(answer)
    if name and again and redone.paths:
        redone = redone._replace(paths=_keep_only(call, undo, again, int(name), redone.paths, typed))
        answer["redone"] = repo_paths.paths_to_wire(redone.paths)
        undo = undo._replace(turns=(int(name),))
    if context.json:
        output.structure(_document(undo, answer, dry_run=dry_run) | work_access.worktree_document(context, work))
    elif not redone.paths:
        output.message("\n".join(_refusal(context, work, undo, redone, typed)))
    else:
        subject = _subject(context, work, undo)
        is_part_already = undo.touched_turns and not undo.turns
        rest = _other_undo_of_same_turns(undos, undo)
        leaves_files = pathspecs and len(redone.paths) < len(undo.paths)
        if (rest or leaves_files) and not is_part_already:
            subject = f"a part of {subject}"
        _print(context, work, subject, redone, dry_run=dry_run)
        if rest and not dry_run:
            output.result(f"Another undo took out more of it. To reverse that too: {typed.adding(rest.id)}")
    return 0 if redone.paths else EXIT_REFUSED


def _other_undo_of_same_turns(undos: Sequence[StandingUndo], undo: StandingUndo) -> StandingUndo | None:
    for other in undos:
        if other.id != undo.id and other.writer == undo.writer and other.touched_turns & undo.touched_turns:
            return other
    return None


def _request_to_repeat(call: UndoCall, undo: StandingUndo, pathspecs: Sequence[str], typed: CommandLine) -> Request:
    """The request that takes out what a redo of ``undo`` is about to bring back, and no more. Raises: Declined."""
    work = call.work
    for stored in undo.entries:
        # A line that was typed since could count as a correction, and go with the turns.
        if not versions.before(work.store, work.tree.root, stored).is_as_left():
            raise Declined(
                f"Nothing was redone: {reasons.numbered(undo.turns)} were undone together, "
                f"and {repo_paths.show(stored.path)} has changed since.\n"
                f"To bring them back together, and then undo those that you do not want: {typed.adding(undo.id)}"
            )
    paths = [glob.escape(path) for path in undo.paths if matches(path, pathspecs)]
    request = Request(undo.writer, work_access.acting_agent(call.context), paths, turns=undo.turns)
    has_left_commits = any(place.why == "committed" for place in call.plan(request).left)
    return request._replace(committed=not has_left_commits)


def _keep_only(
    call: UndoCall, undo: StandingUndo, request: Request, number: int, paths: Sequence[str], typed: CommandLine
) -> list[str]:
    """An undo of several turns comes back as one, so the others are undone again. Returns the files that stay changed.

    Raises: Declined, if the turn cannot stand alone. Then it is undone again too.
    """
    others = [other for other in undo.turns if other != number]
    request = request._replace(pathspecs=[*map(glob.escape, paths)])
    if not call.run(request._replace(turns=others)).outcome.refused:
        as_undone = {stored.path: stored.entry.after for stored in undo.entries}
        unchanged = {path for path, copy in as_undone.items() if versions.matches(copy, call.work.tree.full(path))}
        return [path for path in paths if path not in unchanged]
    why = f"Turn {number} cannot come back without {reasons.numbered(others)}"
    again = call.run(request._replace(with_corrections=not request.actor)).outcome
    if not again.id:
        raise Declined(f"{why}. All of them are back now, and could not be undone again.")
    raise Declined(f"{why}, so all stay undone. To bring them back together: {typed.adding(again.id)}")


def _leave_deleted_directory(context: Context) -> None:
    """The undo may have removed the directory in which it was typed. Raises: CheckoutError."""
    directory = current_directory(context)
    if not os.path.isdir(directory):
        context.directory_option = next(filter(os.path.isdir, repo_paths.upwards(directory)), "/")


def _named(context: Context, undos: Sequence[StandingUndo], name: str, typed: CommandLine) -> StandingUndo:
    """The undo with that ID, or the newest one of the turn with that number. Raises: Declined."""
    session = work_access.meant_session(context)
    by_writer: dict[str, StandingUndo] = {}
    for undo in undos:
        if undo.id == name:
            return undo
        if name in map(str, undo.touched_turns) and session in ("", undo.writer):
            by_writer.setdefault(undo.writer, undo)
    if not by_writer:
        raise Declined(f"Nothing to redo: {texts.said(name)} names no undo that stands in this repository.")
    if len(by_writer) > 1:
        commands = [f"  for {texts.said(writer)}: {typed.adding(undo.id)}" for writer, undo in by_writer.items()]
        raise Declined("\n".join([f"Nothing was redone: turn {name} of several agents is undone.", *commands]))
    return next(iter(by_writer.values()))


def _newest(context: Context, work: Work, undos: Sequence[StandingUndo], typed: CommandLine) -> StandingUndo:
    """Raises: Declined."""
    actor, session = work_access.acting_agent(context), work_access.meant_session(context)
    if session and not actor:
        undos = [undo for undo in undos if _is_meant_in(context, session, undo)]
    if not undos:
        raise Declined("Nothing to redo.")
    own = _of_session(context, work, undos, actor) if actor else undos
    if not own:
        message = "Nothing to redo: no undo of yours stands."
        if work_access.may_act_for(context, work, undos[0].writer):
            subject = _subject(context, work, undos[0])
            message += f"\nIf the user asks you to bring back {subject}: {typed.adding(undos[0].id)}"
        raise Declined(message)
    undo = own[0]
    if why := standing_undos.why_outdated(work.store, undo):
        raise Declined(
            f"Nothing was redone: the last undo took out {_subject(context, work, undo)}, but {why}.\n"
            f"To bring it back anyway: {typed.adding(undo.id)}"
        )
    return undo


def _is_meant_in(context: Context, session: str, undo: StandingUndo) -> bool:
    """In an agent's terminal, the person means that session's turns. The full command also reverses `undo you`."""
    if undo.writer == YOU:
        return not context.prompted_in
    return agent_names.related(session, undo.writer)


def _of_session(context: Context, work: Work, undos: Sequence[StandingUndo], actor: str) -> list[StandingUndo]:
    """An earlier session may have had the agent's name."""
    session = next_turn.session_of(work.store, actor, context.hub)
    starts = [turn.start for turn in turns.of(work.store, actor) if turn.session == session]
    began = min(starts, default=0.0)
    return [undo for undo in undos if undo.actor and agent_names.related(undo.actor, actor) and undo.at >= began]


def _read(answer: Mapping[str, Any]) -> Redone:
    return Redone(
        paths=[*map(repo_paths.from_wire, answer["redone"])],
        blocked=[Blocked(repo_paths.from_wire(row["path"]), row["why"]) for row in answer["blocked"]],
        first=answer["first"] or "",
        patch=repo_paths.to_bytes(repo_paths.from_wire(answer.get("patch", ""))),
    )


def _document(undo: StandingUndo, answer: Mapping[str, Any], *, dry_run: bool) -> dict[str, object]:
    document = {"id": undo.id, "writer": undo.writer, "turns": undo.turns, "refused": not answer["redone"]}
    document |= {key: answer[key] for key in ("redone", "blocked", "first")}
    if dry_run:
        document |= {"dry_run": True, "patch": answer["patch"]}
    return document


def _subject(context: Context, work: Work, undo: StandingUndo) -> str:
    if undone := [turn for turn in turns.of(work.store, undo.writer) if turn.number in undo.touched_turns]:
        quoted = reasons.all_quoted(undone, undo.writer)
        return quoted if undo.turns else f"a part of {quoted}"
    return f"changes by {work_access.called(context, undo.writer)}"


def _print(context: Context, work: Work, subject: str, redone: Redone, *, dry_run: bool) -> None:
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


def _refusal(context: Context, work: Work, undo: StandingUndo, redone: Redone, typed: CommandLine) -> list[str]:
    subject = _subject(context, work, undo)
    if not redone.blocked:
        return [f"Nothing to redo: the files have {subject} already."]
    lines = [f"Cannot redo {subject}. Nothing was changed:"]
    lines += limited([f"  {repo_paths.show(path)}: {why}" for path, why in redone.blocked])
    if redone.first:
        lines.append(f"A later undo has changed the same files. Reverse that one first: {typed.adding(redone.first)}")
    elif _has_edited_name(work, undo):
        for number in sorted(undo.touched_turns)[:_MAX_ADVISED_COMMANDS]:
            diff = CommandLine(["diff", undo.writer, str(number)], (), context.directory_option)
            lines.append(f"To see turn {number}, and bring it back by hand: {diff}")
    else:
        recover = f"synapse-git recover {work_access.typed_path(work.tree.root)} --undo {undo.id}"
        lines.append(f"To bring back what fits, and see how to merge the rest: {recover}")
    return lines


def _has_edited_name(work: Work, undo: StandingUndo) -> bool:
    """Has a file changed that the redo deletes or renames? `recover` goes file by file, and would leave both names."""
    taken = [versions.before(work.store, work.tree.root, stored) for stored in undo.entries]
    deleted = [version for version in taken if not version.copy.mode]
    created = [version for version in taken if version.left and not version.left.mode]
    return bool(deleted) and not all(version.is_as_left() for version in (*deleted, *created))
