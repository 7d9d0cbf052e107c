"""``undo``: take one writer's changes out. The hub does it, since it records the history."""

from __future__ import annotations

import math
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, NamedTuple

import click

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, HubUnreachable, UsageError
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.undo.request import LineRange
from synapse_git.changes.work.checkout_work import Work
from synapse_git.cli.common import confirmation, output, pager, turn_access, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.review import undo_patch, undo_ranges, undo_report
from synapse_git.cli.review.other_repositories import OtherRepositories
from synapse_git.cli.review.undo_advice import UndoAdvice
from synapse_git.history.lines.writers import sessions_of
from synapse_git.history.storage import replacing, turns

_PATIENCE_S = 600.0
_CLEAN_UP_PATIENCE_S = 10.0
_SHOWN_GUESSES = 20
# These stay by design, and are no failure beside what was undone.
_EXPECTED = ("shared", "doubtful", "committed", "unconfirmed")


@click.command(cls=work_access.WriterCommand)
@click.argument("writer", required=False, type=text, shell_complete=work_access.complete_writers)
@click.argument("paths", nargs=-1, metavar="[-- PATH[:LINES]...]", shell_complete=complete_files)
@click.option("--last", is_flag=True, help="Only what the agent changed in its last turn.")
@click.option("--turn", metavar="N", type=turn_access.NUMBER, help="Only what it changed in turn N; see `turns`.")
@click.option("--since", metavar="N", type=turn_access.NUMBER, help="What it changed in turn N and all later ones.")
@click.option("--committed", is_flag=True, help="Also what those turns have in commits. No commit is changed.")
@click.option("-p", "--patch", is_flag=True, help="Ask about each change.")
@click.option("--dry-run", is_flag=True, help="Show the patch, and change nothing.")
@click.option("--force", is_flag=True, help="Undo even if others built on the lines, or no backup is possible.")
@click.option("--with-doubtful", is_flag=True, help="Also undo changes that may be the agent's or your own.")
def undo(context: Context, writer: str | None, paths: tuple[str, ...], **options: Any) -> int:
    """Take back one writer's changes, and keep the rest.

    WRITER is an agent's name, or `you` for edits by hand. An agent's changes are found in any worktree, and are
    removed from both the files and the index. If somebody has built on any of them, nothing is undone: the places
    are listed, and the exit status is 1. The agent is told. `recover` reverses an undo. An agent may undo only its
    own changes, and those of an earlier session. For a turn, WRITER may be left out where only one agent has turns.
    PATH:LINE or PATH:FROM-TO takes only the changes that touch those lines.

    \b
      synapse-git undo claude-1                      # all of them
      synapse-git undo --last                        # those since your last prompt
      synapse-git undo --last -- shop.py:30          # only the change at that line
      synapse-git undo claude-1 --since 3 --dry-run  # preview undoing turn 3 and later
    """
    choice = {f"--{name}": options[name] for name in ("last", "turn", "since")}
    turn_access.check_choice(writer, choice)
    if options["committed"] and not any(choice.values()):
        raise UsageError("--committed needs --turn, --last or --since. To see the turns: synapse-git turns")
    given = {name: value for name, value in options.items() if value}
    if writer is not None:
        _check_not_a_file(context, writer, paths, given)
    else:
        writer = _only_agent(context, has_turn=any(choice.values()))
    typed = CommandLine(["undo", writer, *_option_words(given)], paths, context.directory_option)
    own = typed._replace(words=["undo", work_access.acting_agent(context), *_option_words(given)])
    if options["with_doubtful"] and work_access.acting_agent(context):
        raise output.refused("NOT_OWNER", "a doubtful change may be the user's edit", f"Ask the user to run: {typed}")
    with work_access.open_work(context) as work:
        work_access.check_own(context, work, writer, typed, own)
        if not work.store.writable:  # the hub writes no files for a sandbox
            fix = f"{texts.OUTSIDE_SANDBOX}. Or ask the user to run: {work_access.for_user(context, work, typed)}"
            raise CheckoutError(f"undo cannot be used from a sandbox. {fix}")
        if any(choice.values()):
            target = _of_turns(context, work, writer, paths, options, typed)
        else:
            target = _of_all(context, work, writer, paths, typed)
        work = target.work
        work_access.check_own(context, work, writer, typed, own)  # it may be another worktree now
        body = _request(context, target, writer, given)
        if _may_ask(context, options):
            body |= _confirmed(context, work, writer, body)
        answer = _undo_chosen(context, work, writer, body) if options["patch"] else _ask_hub(context, work, body)
        if answer is None:
            output.message("No change was chosen. Nothing was undone.")
            if context.json:
                output.structure({"writer": writer, "undone": [], "left": []})
            return 0
        if context.json:
            # A hub of an earlier release sends none of these.
            optional = ("ignored", "unstaged", "turns", "earlier_turn", "refused", "unchecked", "changes")
            extra = {key: answer[key] for key in optional if answer.get(key)}
            extra |= {"dry_run": True, "patch": answer.get("patch", "")} if options["dry_run"] else {}
            extra |= target.other_repositories.document()
            document = {"writer": writer, "undone": answer["undone"], "left": answer["left"]}
            output.structure(document | extra | work_access.worktree_document(context, work))
        else:
            advice = UndoAdvice(context, work, writer, typed, target.pathspecs, bool(target.ranges))
            _print(context, work, writer, answer, advice)
        target.other_repositories.mention()
        for root in target.other_roots:
            command = work_access.for_worktree(context, work, typed, root)
            output.message(f"It has also changed files in another checkout: {command}")
        if not (any(choice.values()) or target.ranges):
            work_access.mention_uncertain(context, work, [writer], target.pathspecs, typed, with_doubtful=False)
            work_access.mention_submodules(work, [writer], target.pathspecs, typed)
            work_access.mention_worktrees(context, work, [writer], typed)
    return _exit_status(answer, is_last=options["last"])


def _exit_status(answer: Mapping[str, Any], *, is_last: bool) -> int:
    if answer.get("refused"):
        return EXIT_REFUSED
    has_doubts = any(place["why"] == "doubtful" for place in answer["left"])
    if is_last and not (answer["undone"] or has_doubts):
        return EXIT_REFUSED
    tolerated = _EXPECTED if answer["undone"] else ("shared", "doubtful")
    return EXIT_REFUSED if any(place["why"] not in tolerated for place in answer["left"]) else 0


def _check_not_a_file(context: Context, writer: str, paths: Sequence[str], given: Mapping[str, object]) -> None:
    """Raises: UsageError, if the caller has typed a path in the place of the writer."""
    names = filter(None, (writer, writer.rpartition(":")[0]))
    exists = any(os.path.lexists(os.path.join(context.directory, name)) for name in names)
    may_be_deleted = "/" in writer or "." in writer
    if not (exists or may_be_deleted):
        return
    with work_access.open_work(context) as work:
        if work_access.is_known(context, work, writer):
            return
        if not (exists or work.files(work_access.pathspecs(context, work, [writer]))):
            return
    words = ["undo", *_option_words(given)]
    advice = "Put it after --"
    if given.keys().isdisjoint({"last", "turn", "since"}):
        words.append("--last")
        advice = "To undo the last turn there"
    command = CommandLine(words, [writer, *paths], context.directory_option)
    raise UsageError(f"{texts.said(writer)} is a path, not a writer. {advice}: {command}")


def _only_agent(context: Context, *, has_turn: bool) -> str:
    """Whose turn is meant: the acting agent's, or the latest if all others had ended before it. Raises: UsageError."""
    if not has_turn:
        raise UsageError("name a writer, or give --last. To see who has changes: synapse-git diff --stat")
    if agent := work_access.acting_agent(context):
        return agent
    with work_access.open_work(context) as work:
        by_agent = turns.by_agent(work.store)
    agents = sessions_of(by_agent)
    if not agents:
        raise UsageError("no agent's turn is on record in this repository")
    latest = max((some[-1] for some in by_agent.values()), key=lambda turn: turn.start)
    (agent,) = sessions_of([latest.agent])
    if not all(agent_names.had_ended(other, latest.start, context.hub) for other in agents if other != agent):
        raise UsageError(f"several agents have turns here. Name one: {texts.few([*map(texts.said, agents)])}")
    return agent


class _Target(NamedTuple):
    """``other_roots``: the other checkouts in which the chosen turns have written."""

    work: Work
    pathspecs: Sequence[str]
    ranges: Sequence[LineRange]
    other_roots: Sequence[str] = ()
    other_repositories: OtherRepositories = OtherRepositories()


def _of_all(context: Context, work: Work, writer: str, paths: Sequence[str], typed: CommandLine) -> _Target:
    work = work_access.where_lines_are(context, work, [writer], typed)
    work_access.check_known(context, work, writer)
    return _Target(work, *undo_ranges.parse(context, work, paths))


def _of_turns(
    context: Context, work: Work, agent: str, paths: Sequence[str], options: Mapping[str, Any], typed: CommandLine
) -> _Target:
    first = turn_review.find(work.store, agent, options["turn"] or options["since"])
    entries = turn_review.entries_of(work.store, agent, first.start, math.inf if options["since"] else first.end)
    written = {stored.worktree for stored in entries}
    roots = sorted(worktree.root for worktree in work.store.worktrees() if worktree.id in written)
    present = [root for root in roots if os.path.lexists(f"{root}/.git")]
    what = f"the changes of {turn_access.called(agent, first.number)}"
    if roots and not (present or options["committed"]):
        fix = f"To see them: {turn_access.typed('diff', agent, first.number)}"
        fix += f"\nIf they have landed here: {typed.adding('--committed')}"
        raise CheckoutError(f"{what} were made in {work_access.typed_path(roots[0])}, which is gone. {fix}")
    worktrees = [root for root in present if whereabouts.is_worktree_of(work.tree.common_dir, root)]
    if not roots:  # the turn to ask for instead is where the agent works
        places = (place.root for place in whereabouts.last_places(work.store, agent))
        worktrees = [*islice((root for root in places if whereabouts.is_worktree_of(work.tree.common_dir, root)), 1)]
    work = work_access.one_of(context, work, worktrees, what, typed)
    changed = sorted({stored.path for stored in entries if stored.worktree == work.worktree})
    pathspecs, ranges = undo_ranges.parse(context, work, paths, changed)
    kept = {name: True for name in ("dry_run", "committed", "patch") if options[name]}
    words = ["undo", agent, *_option_words(kept)]
    others = OtherRepositories.of(work.store, agent, first.number, words, and_later=bool(options["since"]))
    return _Target(work, pathspecs, ranges, [root for root in present if root != work.tree.root], others)


def _request(context: Context, target: _Target, writer: str, given: Mapping[str, object]) -> dict[str, object]:
    """The body for ``/v2/undo``."""
    body: dict[str, object] = {
        "root": repo_paths.to_wire(repo_paths.from_bytes(os.fsencode(target.work.tree.root))),
        "writer": writer,
        "agent": work_access.acting_agent(context),
        "paths": repo_paths.paths_to_wire(target.pathspecs),
    }
    body |= {name: value for name, value in given.items() if name != "patch"}
    if target.ranges:
        body["lines"] = [lines._asdict() | {"path": repo_paths.to_wire(lines.path)} for lines in target.ranges]
    return body


def _option_words(given: Mapping[str, object]) -> list[str]:
    words = []
    for name, value in given.items():
        words.append(f"--{name.replace('_', '-')}")
        if value is not True:
            words.append(str(value))
    return words


def _may_ask(context: Context, options: Mapping[str, Any]) -> bool:
    if options["dry_run"] or options["force"] or options["patch"] or context.json or work_access.acting_agent(context):
        return False
    return confirmation.is_interactive()


def _confirmed(context: Context, work: Work, writer: str, body: Mapping[str, object]) -> dict[str, object]:
    """Ask about the changes that are not the writer's for certain. Returns what to add to the request."""
    preview = _ask_hub(context, work, {**body, "dry_run": True})
    answers: dict[str, object] = {}
    if guessed := [repo_paths.from_wire(file["path"]) for file in preview["undone"] if file.get("guessed")]:
        output.message(
            f"{output.listed(guessed, most=_SHOWN_GUESSES)} changed while a command of {texts.said(writer)} ran. "
            "That probably wrote them, unless you saved them meanwhile."
        )
        answers["only_sure"] = not confirmation.confirm("Undo these changes too?")
    if doubtful := [place for place in preview["left"] if place["why"] == "doubtful"]:
        output.message("\n".join(undo_report.left_rows(context, work, writer, doubtful)))
        answers["with_doubtful"] = confirmation.confirm("Undo these changes too?")
    return answers


def _undo_chosen(context: Context, work: Work, writer: str, body: Mapping[str, object]) -> dict[str, Any] | None:
    """Ask about each change, and undo the chosen ones. Returns the hub's answer, or None if all are to stay."""
    listing = _ask_hub(context, work, {**body, "list_changes": True})
    offers = undo_report.changes(listing)
    if not offers:
        return listing
    if left := undo_report.left_rows(context, work, writer, listing["left"]):
        output.message("\n".join(["These changes stay:", *left]))
    chosen = undo_patch.choose(offers, context.env)
    if not chosen:
        return None
    request = {**body, "changes": [offer.id for offer in chosen]}
    if body.get("last"):  # another turn may have begun meanwhile
        request |= {"last": False, "turn": listing["turns"][0]}
    return _ask_hub(context, work, request)


def _ask_hub(context: Context, work: Work, body: Mapping[str, object]) -> dict[str, Any]:
    """Raises: Refused, HubUnreachable."""
    try:
        return context.command("/v2/undo", body, patience_s=_PATIENCE_S).document
    except HubUnreachable:
        # If the hub was killed, its watchdog cleans up too. But the user's next command must not have to wait for it.
        with suppress(CheckoutError, OSError):
            replacing.clean_up(work.store.folder, _CLEAN_UP_PATIENCE_S)
            index.repair(work.tree, _CLEAN_UP_PATIENCE_S)
        raise


def _print(context: Context, work: Work, writer: str, answer: Mapping[str, Any], advice: UndoAdvice) -> None:
    """For a dry run, standard output has only the patch."""
    report = "\n".join(undo_report.lines(context, work, writer, answer, advice))
    if "patch" in answer:
        pager.show(repo_paths.to_bytes(repo_paths.from_wire(answer["patch"])), work.tree.root, context.env)
        output.message(report)
    else:
        output.result(report)
