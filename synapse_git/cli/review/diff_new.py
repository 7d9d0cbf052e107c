"""``diff --new``: show the finished turns that the user has not yet marked with `seen`.

A "turn" is all that an agent does for one prompt.
"""

import os
from collections.abc import Sequence
from contextlib import closing
from typing import Any, NamedTuple

from synapse_git.base import texts
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.review import TurnReview, TurnSummary
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called
from synapse_git.cli.common import output, pager, turn_access, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review import diff_turn
from synapse_git.cli.review.wanted_files import WantedFiles
from synapse_git.history.lines.writers import YOU
from synapse_git.repo import guard_settings
from synapse_git.views import unseen_turns
from synapse_git.views.unseen_turns import UnseenTurn


class _NewTurn(NamedTuple):
    """An unseen turn that has changes to show.

    ``writer`` is the agent name from the command line, or the turn's own agent if no name was given.
    """

    unseen: UnseenTurn
    summary: TurnSummary
    writer: str


def show_new(context: Context, work: CheckoutChanges, agent: str | None, paths: Sequence[str], *, stat: bool) -> None:
    """Print the unseen turns of ``agent``, or of all agents, in any worktree. This does not mark them as seen."""
    unseen = _find_unseen(context, work, agent)
    changed = sorted({*unseen_turn.paths for unseen_turn in unseen})
    wanted = WantedFiles(context, work, paths if changed else [], among=changed, stat=stat)
    # `show_task` is the setting that allows showing prompts and answers.
    show_task = guard_settings.read(context.checkout).policy.show_task
    with closing(TurnReview(work.store, work.tree)) as review:
        turns = _with_changes(review, unseen, wanted, agent, counted=context.json)
        if context.json:
            documents = [_document(work, review, turn, show_task=show_task, stat=stat) for turn in turns]
            output.structure({"turns": documents} | wanted.document())
            return
        options = pager.patch_options(work.tree.root, context.env, stat=stat)
        sections = []
        for turn in turns:
            heading = _heading(work, turn.unseen, show_task=show_task, color="--color" in options)
            sections.append(heading + diff_turn.text(work, review, turn.summary, options))
        pager.show(b"\n".join(sections), work.tree.root, context.env)
    for turn in turns:
        diff_turn.mention_left_out(context, turn.unseen.turn.agent, turn.summary)
        diff_turn.in_other_repositories(work, turn.writer, turn.unseen.turn.number, stat=stat).mention()
    wanted.mention_left_out()
    if turns:
        _suggest_seen(context, agent)
    else:
        _mention_nothing_new(context, agent, paths)


def _find_unseen(context: Context, work: CheckoutChanges, agent: str | None) -> list[UnseenTurn]:
    """Return the unseen turns of ``agent``, or of all agents. Raise an error if no agent has that name."""
    unseen = unseen_turns.find(context.hub, work.store, context.checkout.outer.common_dir)
    if agent:
        unseen = [unseen_turn for unseen_turn in unseen if is_called(agent, unseen_turn.turn.agent)]
        if not unseen and not work_access.is_known(context, work, agent):
            raise turn_review.no_turns(agent)
    return unseen


def _with_changes(
    review: TurnReview,
    unseen: Sequence[UnseenTurn],
    wanted: WantedFiles,
    agent: str | None,
    *,
    counted: bool,
) -> list[_NewTurn]:
    """Summarise the turns, and return those that changed a file which ``wanted`` selects.

    If ``counted`` is true, the summaries include each file's line counts.
    """
    # Files that are marked assume-unchanged or skip-worktree are hidden, since they may hold a local secret.
    not_hidden = turn_review.not_hidden()

    def is_shown(root: str, path: str) -> bool:
        return wanted(root, path) and not_hidden(root, path)

    summaries = review.summaries([unseen_turn.turn for unseen_turn in unseen], is_shown, agent or "", counted=counted)
    pairs = zip(unseen, summaries, strict=True)
    return [
        _NewTurn(unseen_turn, summary, agent or unseen_turn.turn.agent)
        for unseen_turn, summary in pairs
        if summary.parts
    ]


def _document(
    work: CheckoutChanges, review: TurnReview, turn: _NewTurn, *, show_task: bool, stat: bool
) -> dict[str, Any]:
    document = turn.summary.document(show_prompt=show_task) | {"answer": turn.unseen.answer if show_task else ""}
    if not stat:
        document |= work_access.patch_document(diff_turn.text(work, review, turn.summary, patches.TO_APPLY))
    others = diff_turn.in_other_repositories(work, turn.writer, turn.unseen.turn.number, stat=stat)
    return document | others.document()


def _suggest_seen(context: Context, agent: str | None) -> None:
    if not work_access.acting_agent(context):
        output.message(f"To mark them as seen: synapse-git seen {texts.shell(agent) if agent else ''}".rstrip())


def _mention_nothing_new(context: Context, agent: str | None, paths: Sequence[str]) -> None:
    whose = f" by {texts.safe(agent)}" if agent else ""
    where = " in those paths" if paths else ""
    person = work_access.label(context, YOU)
    output.message(f"No finished turn{whose} has changes{where} that are new to {person}.")


def _heading(work: CheckoutChanges, unseen: UnseenTurn, *, show_task: bool, color: bool) -> bytes:
    turn = unseen.turn
    lines = [f"# {turn_access.label(turn.agent, turn.number)}"]
    if unseen.root != work.tree.root:
        lines[0] += f" in {work_access.typed_path(unseen.root)}"
    if show_task and turn.prompt:
        lines[0] += f': "{turn.prompt}"'
    if show_task and unseen.answer:
        lines.append(f'# its answer: "{unseen.answer}"')
    if color:
        lines = [f"\x1b[1;33m{line}\x1b[m" for line in lines]
    return os.fsencode("\n".join(lines) + "\n")
