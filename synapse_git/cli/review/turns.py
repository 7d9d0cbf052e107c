"""The command ``turns``: list what each agent was asked, and what it changed.

A "turn" is all that an agent does for one prompt.
"""

from collections.abc import Iterable, Sequence
from contextlib import closing
from itertools import pairwise
from typing import Any, NamedTuple

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.review import TurnReview, TurnSummary
from synapse_git.changes.turns.undone import Extent, UndoneTurns
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called
from synapse_git.cli.common import output, turn_names, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import activity, makers, unrecorded_calls
from synapse_git.history.storage import turns as records
from synapse_git.history.storage.activity import Activity
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.turns import Turn
from synapse_git.repo import guard_settings
from synapse_git.views import happenings
from synapse_git.views.reader import Reader
lazy from synapse_git.changes.undo_stack import place_turns
lazy from synapse_git.cli.review import line_ranges

_DEFAULT_LIMIT = 20
_PROMPT_WIDTH = 36
_FILES_WIDTH = 34


class _TurnRow(NamedTuple):
    """One turn in the listing.

    Attributes:
        undone: how much of the turn has been undone.
        is_new_session: another session began with this turn, under the same agent name.
        commits: the commits that the agent made in the turn, oldest first.
        actions: what else the agent did besides writing files, oldest first.
        is_unrecorded: the changes of some tool call in the turn could not be recorded.
    """

    summary: TurnSummary
    undone: Extent
    is_new_session: bool
    commits: Sequence[str]
    actions: Sequence[Activity]
    is_unrecorded: bool

    def document(self, *, show_prompt: bool) -> dict[str, Any]:
        actions = []
        for action in self.actions:
            actions.append({"kind": action.action, "at": action.at, "text": happenings.describe(action, Reader())})
        return self.summary.document(show_prompt=show_prompt) | {
            "undone": self.undone is Extent.WHOLE,
            "partly_undone": self.undone is Extent.PART,
            "new_session": self.is_new_session,
            "commits": self.commits,
            "actions": actions,
        }


class _Listing(NamedTuple):
    """The turns to print, oldest first.

    Attributes:
        agent: the agent by which the turns were filtered, if any.
        paths: the paths by which the turns were filtered.
        earlier: how many older turns were left out.
        all_agents: the agents that a turn number without a name, as in `diff 3`, could refer to.
    """

    rows: list[_TurnRow]
    agent: str | None
    paths: tuple[str, ...]
    earlier: int
    all_agents: list[str]


@click.command(cls=work_access.WriterCommand)
@click.argument("agent", required=False, type=text, shell_complete=work_access.complete_writers)
@click.argument("paths", nargs=-1, metavar="[-- PATH[:LINES]...]", shell_complete=complete_files)
@click.option(
    "-n",
    "--limit",
    metavar="N",
    type=click.IntRange(1),
    default=_DEFAULT_LIMIT,
    help="Show the last N turns. [default: 20]",
)
@click.option("--all", "everything", is_flag=True, help="Show all recorded turns.")
def turns(context: Context, agent: str | None, paths: tuple[str, ...], limit: int, everything: bool) -> None:
    """List agents' turns: each prompt and what it changed.

    A turn is all that an agent does for one of your prompts, with its commands and subagents, in any worktree.

    \b
      synapse-git turns claude-1
      synapse-git turns -- shop.py     # those that changed this file
      synapse-git turns -- shop.py:30  # the one that wrote this line, committed or not
      synapse-git diff 2               # see one
      synapse-git undo 2               # undo it
    """
    if agent == YOU:
        whose = Reader.of(context).whose(YOU)
        raise UsageError(f"only agents have turns. To see {whose} changes: synapse-git diff you")
    show_prompts = guard_settings.read(context.checkout).policy.show_task
    with work_access.open_work(context, up_to_date=False) as work:
        listing = _find(context, work, agent, paths, None if everything else limit)
    if context.json:
        documents = [row.document(show_prompt=show_prompts) for row in listing.rows]
        output.structure({"turns": documents, "earlier": listing.earlier})
    elif listing.rows:
        _print_listing(context, listing, show_prompts=show_prompts)
    elif listing.paths:
        output.result(f"No turn on record has changed {texts.few([*map(texts.safe, listing.paths)])}.")
    elif listing.agent:
        output.result(f"No turn of {texts.safe(listing.agent)} is on record in this repository.")
    else:
        output.result("No turn is on record in this repository.")


def _find(
    context: Context, work: CheckoutChanges, agent: str | None, paths: tuple[str, ...], limit: int | None
) -> _Listing:
    """Find the last ``limit`` turns that match ``agent`` and ``paths``, or all if ``limit`` is None.

    Raises: UsageError.
    """
    with closing(TurnReview(work.store, work.tree)) as review:
        agent, paths = _resolve_operands(context, work, agent, paths)
        if not agent and not paths and limit is not None:
            agent = _default_agent(context, work)
        listed, earlier = _select(context, work, agent, paths, limit)
        rows = _rows(work, review.summaries(listed, writer=agent or ""), agent)
        all_agents = sorted({*records.by_agent(work.store), work_access.meant_session(context)} - {""})
    return _Listing(rows, agent, paths, earlier, all_agents)


def _default_agent(context: Context, work: CheckoutChanges) -> str | None:
    """Return the agent session in which the user has entered this command, if that session has turns."""
    if work_access.acting_agent(context):
        return None
    session = work_access.meant_session(context)
    return session if session and records.newest(work.store, session) else None


def _select(
    context: Context, work: CheckoutChanges, agent: str | None, paths: Sequence[str], limit: int | None
) -> tuple[list[Turn], int]:
    """Return the turns to list, and the number of earlier ones."""
    if not agent and not paths:
        return records.latest(work.store, limit)
    recorded = records.of(work.store, agent) if agent else records.latest(work.store)[0]
    if paths:
        recorded = _turns_that_changed(context, work, recorded, paths)
    listed = recorded if limit is None else recorded[-limit:]
    return listed, len(recorded) - len(listed)


def _resolve_operands(
    context: Context, work: CheckoutChanges, agent: str | None, paths: tuple[str, ...]
) -> tuple[str | None, tuple[str, ...]]:
    """Decide which operand is the agent and which are paths. Raises: UsageError.

    The user may leave out ``--`` before an existing file, as in ``turns a.py``. The user may also put ``--`` before an
    agent's name, as in ``turns -- ana``.
    """
    if not agent and len(paths) == 1 and records.of(work.store, paths[0]) and not _exists(context, paths[0]):
        return paths[0], ()
    if not agent or records.of(work.store, agent) or work_access.is_known(context, work, agent):
        return agent, paths
    if _exists(context, agent):
        return None, (agent, *paths)
    raise turn_review.no_turns(agent)


def _exists(context: Context, place: str) -> bool:
    return bool(turn_names.existing_path(context.directory, place))


def _turns_that_changed(
    context: Context, work: CheckoutChanges, recorded: Sequence[Turn], paths: Sequence[str]
) -> list[Turn]:
    """Return the turns among ``recorded`` that changed ``paths``, which may have line numbers such as ``a.py:30``."""
    work_access.refresh_for_reading(context, work)
    target_work, pathspecs, ranges = line_ranges.parse_for_turns(context, work, paths, recorded)
    if ranges and target_work is not work:
        output.message(f"In the worktree {work_access.typed_path(target_work.tree.root)}:")
    matching = place_turns.find(target_work, recorded, pathspecs, ranges)
    for lines in ranges:
        if matching and not context.json and place_turns.is_edited_by_person(target_work, matching, lines):
            place = f"{repo_paths.show(lines.path)}:{lines.first}"
            if lines.last != lines.first:
                place += f"-{lines.last}"
            if work_access.acting_agent(context):
                output.message(f"The user has changed {place} since an agent wrote it.")
            else:
                output.message(f"You have changed {place} since an agent wrote it.")
    return matching


def _rows(work: CheckoutChanges, summaries: Sequence[TurnSummary], agent: str | None) -> list[_TurnRow]:
    """Build a row for each of ``summaries``, which are oldest first.

    ``agent`` is the name from the command line, which may be a subagent's name.
    """
    if not summaries:
        return []
    since = summaries[0].turn.start
    restarts = _first_turns_of_later_sessions(work.store, {summary.turn.agent for summary in summaries})
    undone = UndoneTurns(work.store, work.tree, since)
    commit_makers = makers.commits_since(work.store, since)
    # `land` makes tentative commits in a temporary worktree. Leave out those that no branch or reflog can reach.
    tentative = [commit for commit, maker in commit_makers.items() if maker.is_tentative]
    for commit in makers.discarded(work.tree.git_dir, tentative):
        del commit_makers[commit]
    activities = sorted(activity.read(work.store), key=lambda event: event.at)
    rows = []
    for summary in summaries:
        turn = summary.turn
        name = agent or turn.agent
        commits = []
        for commit, maker in commit_makers.items():
            # `originals` are the commits that a commit has copied. It includes the commit itself, unless that was only
            # rebased.
            is_only_rebased = bool(maker.originals) and commit not in maker.originals
            # `is_called` accepts a subagent of `name` too.
            if turn.start <= maker.at < turn.end and is_called(maker.agent, name) and not is_only_rebased:
                commits.append(commit)
        actions = [event for event in activities if turn.start <= event.at < turn.end and is_called(event.actor, name)]
        is_new_session = (turn.agent, turn.number) in restarts
        is_unrecorded = unrecorded_calls.has_failed(work.store, turn)
        rows.append(_TurnRow(summary, undone.extent(summary), is_new_session, commits, actions, is_unrecorded))
    return rows


def _first_turns_of_later_sessions(store: Store, agents: Iterable[str]) -> set[tuple[str, int]]:
    """Return (agent, turn number) for each turn with which a new session began under a name that was used before."""
    firsts = set()
    for agent in agents:
        for earlier, turn in pairwise(records.of(store, agent)):
            if earlier.session and turn.session != earlier.session:
                firsts.add((agent, turn.number))
    return firsts


def _print_listing(context: Context, listing: _Listing, *, show_prompts: bool) -> None:
    summaries = [row.summary for row in listing.rows]
    if earlier := listing.earlier:
        output.message(f"To list the {earlier} earlier turn{'s' * (earlier != 1)} too, add --all.")
    _print_table(listing.rows, Reader.of(context), with_agent=not listing.agent, with_prompt=show_prompts)
    if not all(summary.is_complete for summary in summaries):
        output.result("* The history may have dropped some of this turn's changes.")
    if last := next((summary.turn for summary in reversed(summaries) if summary.files), None):
        shown_agent = listing.agent or last.agent
        # The suggested command needs no name if there is only one agent.
        name = [] if listing.all_agents == [shown_agent] else [shown_agent]
        output.message(f"To see one: {CommandLine(['diff', *name, str(last.number)], (), context.directory_option)}")


def _print_table(rows: Sequence[_TurnRow], reader: Reader, *, with_agent: bool, with_prompt: bool) -> None:
    summaries = [row.summary for row in rows]
    columns = {
        "AGENT": [texts.safe(summary.turn.agent) for summary in summaries],
        "TURN": [f"{summary.turn.number}{'' if summary.is_complete else '*'}" for summary in summaries],
        "TIME": [*map(_time, rows)],
        "PROMPT": [_shortened(summary.turn.prompt) for summary in summaries],
        "LINES": [f"+{summary.added} -{summary.removed}" if summary.files else "" for summary in summaries],
        "FILES": [_what_it_did(row, reader) for row in rows],
    }
    if not with_agent:
        del columns["AGENT"]
    if not with_prompt or not any(columns["PROMPT"]):
        del columns["PROMPT"]
    output.table([*columns], [*zip(*columns.values(), strict=True)])


def _shortened(prompt: str) -> str:
    return prompt if len(prompt) <= _PROMPT_WIDTH else prompt[: _PROMPT_WIDTH - 1].rstrip() + "…"


def _time(row: _TurnRow) -> str:
    moment = texts.moment(row.summary.turn.start)
    return f"{moment} (new session)" if row.is_new_session else moment


def _what_it_did(row: _TurnRow, reader: Reader) -> str:
    parts = []
    if files := _files(row.summary, reader):
        parts.append(f"({row.undone}) {files}" if row.undone else files)
    if row.is_unrecorded:
        parts.append("some changes could not be recorded")
    if row.actions:
        parts.append(texts.few([happenings.describe(action, reader) for action in row.actions]))
    if row.commits:
        # Newest first, since an amend or a rebase may have replaced the earlier ones.
        ids = [commit[:7] for commit in reversed(row.commits)]
        parts.append(f"committed {texts.few(ids)}")
    return "; ".join(parts) or "no changes"


def _files(summary: TurnSummary, reader: Reader) -> str:
    """List as many of the turn's files as fit into the column. Return '' if the turn changed no file."""
    doubt_notes: dict[str, str] = {}
    # A part is what the turn changed in one checkout.
    for part in summary.parts:
        doubt_notes |= dict.fromkeys(part.uncertain, "may be another agent's")
        doubt_notes |= dict.fromkeys(part.doubts, "may be yours" if reader.name(YOU) == YOU else "may be the user's")
    names = []
    for file in summary.files:
        name = repo_paths.show(file.path)
        names.append(f"{name} (some {doubt_notes[file.path]})" if file.path in doubt_notes else name)
    # Add the files that are in no patch: those without a copy, ignored ones, and those with only uncertain changes.
    for part in summary.parts:
        names += map(repo_paths.show, part.not_kept)
        names += (f"{repo_paths.show(path)} (ignored)" for path in part.ignored)
        names += (
            f"{repo_paths.show(path)} ({doubt_notes[path]})" for path in part.uncertain if not part.patch_counts[path]
        )
    for most in (3, 2):
        listed = texts.few(names, most)
        if len(listed) <= _FILES_WIDTH:
            return listed
    return texts.few(names, 1)
