"""``diff --new``: the finished turns that the person has not seen."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import closing

from synapse_git.base import texts
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.review import TurnReview
from synapse_git.changes.work import patches
from synapse_git.changes.work.checkout_work import Work, is_called
from synapse_git.cli.common import output, pager, turn_access, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review import diff_turn
from synapse_git.history.lines.writers import YOU
from synapse_git.repo import guard_settings
from synapse_git.views import unseen_turns
from synapse_git.views.unseen_turns import UnseenTurn


def show_new(context: Context, work: Work, agent: str | None, paths: Sequence[str], *, stat: bool) -> None:
    """Of one agent or of all, in any worktree. Looking does not mark them as seen."""
    unseen = unseen_turns.find(context.hub, work.store, context.checkout.outer.common_dir)
    if agent:
        unseen = [found for found in unseen if is_called(agent, found.turn.agent)]
        if not unseen and not work_access.is_known(context, work, agent):
            raise turn_review.no_turns(agent)
    changed = sorted({path for found in unseen for path in found.paths})
    pathspecs = work_access.pathspecs(context, work, paths, among=changed) if changed else []
    wanted, not_hidden = work_access.WantedFiles(context, work, pathspecs), turn_review.not_hidden()
    show_task = guard_settings.read(context.checkout).policy.show_task
    with closing(TurnReview(work.store, work.tree)) as review:
        summaries = review.summaries(
            [found.turn for found in unseen],
            lambda root, path: wanted(root, path) and not_hidden(root, path),
            agent or "",
            counted=context.json,
        )
        shown = [(found, summary) for found, summary in zip(unseen, summaries, strict=True) if summary.parts]
        if context.json:
            documents = []
            for found, summary in shown:
                document = summary.document(show_prompt=show_task) | {"answer": found.answer if show_task else ""}
                if not stat:
                    document |= work_access.patch_document(diff_turn.text(work, review, summary, patches.TO_APPLY))
                others = diff_turn.in_other_repositories(work, agent or found.turn.agent, found.turn.number, stat=stat)
                documents.append(document | others.document())
            output.structure({"turns": documents} | wanted.document())
            return
        options = pager.patch_options(work.tree.root, context.env, stat=stat)
        sections = [
            _heading(work, found, show_task=show_task, color="--color" in options)
            + diff_turn.text(work, review, summary, options)
            for found, summary in shown
        ]
        pager.show(b"\n".join(sections), work.tree.root, context.env)
    for found, summary in shown:
        diff_turn.mention_left_out(context, found.turn.agent, summary)
        diff_turn.in_other_repositories(work, agent or found.turn.agent, found.turn.number, stat=stat).mention()
    work_access.mention_unreadable(wanted.unreadable)
    if not shown:
        whose = f" by {texts.said(agent)}" if agent else ""
        person = work_access.called(context, YOU)
        output.message(
            f"No finished turn{whose} has changes{' in those paths' * bool(paths)} that are new to {person}."
        )
    elif not work_access.acting_agent(context):
        output.message(f"To mark them as seen: synapse-git seen {texts.shell(agent) if agent else ''}".rstrip())


def _heading(work: Work, unseen: UnseenTurn, *, show_task: bool, color: bool) -> bytes:
    turn = unseen.turn
    lines = [f"# {turn_access.called(turn.agent, turn.number)}"]
    if unseen.root != work.tree.root:
        lines[0] += f" in {work_access.typed_path(unseen.root)}"
    if show_task and turn.prompt:
        lines[0] += f': "{turn.prompt}"'
    if show_task and unseen.answer:
        lines.append(f'# its answer: "{unseen.answer}"')
    if color:
        lines = [f"\x1b[1;33m{line}\x1b[m" for line in lines]
    return os.fsencode("\n".join(lines) + "\n")
