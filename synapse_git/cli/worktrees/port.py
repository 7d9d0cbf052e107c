"""The ``port`` command: print a TCP port that is reserved for this worktree."""

import errno

import click

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.isolation.prepare import ports


@command()
@click.argument("name", required=False, type=text)
def port(context: Context, name: str | None) -> None:
    """Print a port number reserved for this worktree.

    The port is free when first assigned, and stays the same until the worktree is removed. Each NAME gets its own
    port. The command only prints the number, so pass that to your server yourself.

    \b
      PORT=$(synapse-git port) npm run dev   # this worktree's port
      postgres -p "$(synapse-git port db)"   # a second one
    """
    try:
        number = ports.port_of(context.checkout.outer.git_dir, name or "", context.env)
    except OSError as error:
        is_denied = error.errno in (errno.EROFS, errno.EACCES, errno.EPERM)
        fix = f". Once it is assigned, a sandbox can read it. {texts.outside_sandbox()}" if is_denied else ""
        raise CheckoutError(f"a new port cannot be recorded: {error}{fix}") from error
    context.answer({"port": number, "name": name}, str(number))
