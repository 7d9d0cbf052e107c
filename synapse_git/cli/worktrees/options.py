"""The options that several commands for worktrees and branches share."""

import os

import click

from synapse_git.base.errors import SynapseError, UsageError
from synapse_git.cli.common.command import text
from synapse_git.cli.common.context import Context
from synapse_git.repo import branch_refs


def complete_branches(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:  # noqa: ARG001
    """Complete the names of local branches."""
    return _names(ctx, incomplete, branch_refs.LOCAL)


def complete_refs(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:  # noqa: ARG001
    """Complete the names of local and fetched branches."""
    return _names(ctx, incomplete, branch_refs.LOCAL, branch_refs.FETCHED)


start = click.option(
    "--from",
    "start",
    metavar="REF",
    type=text,
    shell_complete=complete_refs,
    help="Start the branch at this commit instead of HEAD.",
)
at = click.option(
    "--at", metavar="DIR", type=click.Path(readable=False), help="Put the worktree there, in a new or empty directory."
)


def directory(context: Context, given: str | None) -> str:
    """Return the absolute path that ``--at`` names, or '' without that option. Raises: UsageError.

    A tilde is expanded here, because the shell does not expand it in ``--at=~/x``.
    """
    if given is None:
        return ""
    if not given:
        raise UsageError("--at is empty. Name a directory, or leave it out")
    return os.path.realpath(os.path.join(context.directory, os.path.expanduser(given)))


def _names(ctx: click.Context, incomplete: str, *patterns: str) -> list[str]:
    try:
        known = branch_refs.read(ctx.find_root().obj.directory, *patterns, dated=False)
    except SynapseError:
        return []
    # Leave out symbolic refs, such as origin/HEAD.
    return [ref.short for ref in known.values() if ref.short.startswith(incomplete) and not ref.leads_to]
