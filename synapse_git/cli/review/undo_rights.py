"""Whose changes an agent may undo. The person may undo anybody's."""

from __future__ import annotations

from collections import defaultdict

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.changes.undo import approved_undos
from synapse_git.changes.undo.request import Request
from synapse_git.changes.work.checkout_work import Work, is_called
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context


def may_undo(context: Context, work: Work, request: Request, holder: str) -> bool:
    """May the caller take out the lines of ``holder``, by its own right or with the person's yes?"""
    if is_called(holder, request.actor) or work_access.may_act_for(context, work, holder):
        return True
    return approved_undos.is_approved(context.hub, work.tree.root, request._replace(writer=holder))


def check_successors(context: Context, work: Work, request: Request, typed: CommandLine) -> None:
    """Refuse if another writer's lines have passed to an agent whose work the caller may not undo. Raises: Refused.

    An undo selects lines by who wrote them, so a right to the writer's work is not enough.
    """
    if not request.actor or is_called(request.writer, request.actor):
        return
    for successor, paths in _files_by_successor(context, work, request).items():
        if agent_names.related(successor, request.actor) or may_undo(context, work, request, successor):
            continue
        changes = f"the changes of {texts.said(request.writer)} in {output.listed(sorted(paths))}"
        detail = f"{changes} have passed to {texts.said(successor)}. Nothing was undone"
        fix = f"Name only other files after --, or ask the user to run: {work_access.for_user(context, work, typed)}"
        raise output.refused("NOT_OWNER", detail, fix)


def _files_by_successor(context: Context, work: Work, request: Request) -> dict[str, set[str]]:
    view = work_access.viewpoint(context, [request.writer])
    files = defaultdict[str, set[str]](set)
    for file in work.files(request.pathspecs):
        for owner in filter(request.selects, file.owners):
            if successor := view.successor(owner):
                files[successor].add(file.path)
    return files
