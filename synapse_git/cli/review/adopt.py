"""``adopt``: correct who wrote uncommitted lines. The hub does the work."""

from __future__ import annotations

import os

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.work.checkout_work import GIT, Work
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import YOU
from synapse_git.views.worktree_rows import is_uncertain

_PATIENCE_S = 60.0


@click.command(cls=work_access.WriterCommand)
@click.argument("writer", type=text, shell_complete=work_access.complete_writers)
@click.argument("paths", nargs=-1, metavar="[PATH...]", shell_complete=complete_files)
@click.option(
    "--to",
    metavar="WRITER",
    type=text,
    shell_complete=work_access.complete_writers,
    help="Give the lines to this agent, or to `you`. The default is whoever runs the command.",
)
def adopt(context: Context, writer: str, paths: tuple[str, ...], to: str | None) -> int:
    """Reassign uncommitted lines to yourself or another writer.

    Use it when `diff` shows the wrong writer, or to take over the work of an ended session. No file changes.
    `diff`, `commit` and claims use the new writer, and `log` records it. In its own checkout, an agent may adopt
    lines that an ended session left, that one of several agents wrote, or that are an idle agent's only because
    its command was running. It may then commit them, but gains no right to discard them.

    \b
      synapse-git adopt claude-1                       # all of its lines
      synapse-git adopt 'claude-1 or claude-2' gen.py  # lines that either wrote
      synapse-git adopt you src/a.py --to claude-2     # these were not yours
    """
    agent = work_access.acting_agent(context)
    typed = CommandLine(["adopt", writer], paths, context.directory_option)
    if to:
        typed = typed.adding("--to", to)
    with work_access.open_work(context) as work:
        if not agent:
            work = work_access.where_lines_are(context, work, [writer], typed)
        pathspecs = work_access.pathspecs(context, work, paths)
        work_access.check_known(context, work, writer)
        work_access.check_paths(work, pathspecs)
        _check_receiver(context, work, writer, to if to is not None else agent or YOU)
        body = {
            "root": repo_paths.to_wire(repo_paths.from_bytes(os.fsencode(work.tree.root))),
            "writer": writer,
            "agent": agent,
            "to": to or "",
            "paths": repo_paths.paths_to_wire(pathspecs),
        }
    answer = context.command("/v2/adopt", body, patience_s=_PATIENCE_S).document
    if context.json:
        output.structure({"writer": writer, "to": answer["to"], "adopted": answer["adopted"], "left": answer["left"]})
        return 0
    adopted, left = ([repo_paths.from_wire(path) for path in answer[key]] for key in ("adopted", "left"))
    if adopted:
        whose = "yours" if answer["to"] == (agent or YOU) else f"{texts.said(answer['to'])}'s"
        output.result(f"{_changes_of(context, writer)} in {output.listed(adopted)} are {whose} now")
    else:
        output.result(f"nothing to adopt: there are no such changes{' in those files' if paths else ''}")
    if left:
        output.message(f"Not adopted: the changes in {output.listed(left)} are known to be {texts.said(writer)}'s.")
    return 0


def _check_receiver(context: Context, work: Work, writer: str, receiver: str) -> None:
    """Raises: UsageError."""
    if receiver == writer:
        raise UsageError("that writer already owns those lines. Name another: synapse-git adopt WRITER --to OTHER")
    if not receiver or receiver == GIT or is_uncertain(receiver) or not work_access.is_known(context, work, receiver):
        raise UsageError(f"--to: no writer is called {texts.shell(receiver)}. To see the names: synapse-git status")


def _changes_of(context: Context, writer: str) -> str:
    name = work_access.called(context, writer)
    return "your changes" if name == YOU else f"the changes of {name}"
