"""The command ``set-aside``, which the alerts about lockable files advise."""

import os
from collections.abc import Iterator

import click

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.cli.common.command import command, complete_files, path
from synapse_git.cli.common.context import Context
from synapse_git.history.recovery import own_versions
from synapse_git.history.recovery.own_versions import SetAside


@command("set-aside")
@click.argument("paths", nargs=-1, required=True, type=path, metavar="FILE...", shell_complete=complete_files)
def set_aside(context: Context, paths: tuple[str, ...]) -> None:
    """Move your version of a file to a copy beside it.

    The copy of boat.png is boat.mine-1.png, which Git ignores. If your change is committed, a new commit reverts it.
    """
    files = dict.fromkeys(_in_checkout(context, given) for given in paths)
    try:
        done = own_versions.set_aside(context.checkout, [*files], context.env)
    except OSError as error:
        raise CheckoutError(f"cannot set {repo_paths.show(error.filename or '.')} aside: {error.strerror}") from error
    documents = [{"path": repo_paths.to_wire(one.path), "copies": repo_paths.paths_to_wire(one.copies)} for one in done]
    context.answer({"files": documents}, "\n".join(_describe(done)))


def _in_checkout(context: Context, given: str) -> str:
    folder, name = os.path.split(os.path.join(context.directory, given))
    relative = os.path.relpath(os.path.join(os.path.realpath(folder), name), os.path.realpath(context.checkout.root))
    if relative.partition("/")[0] in ("..", ".git"):
        raise UsageError(f"{repo_paths.show(given)} is not a file of this checkout")
    return relative


def _describe(done: list[SetAside]) -> Iterator[str]:
    if not done:
        yield "You have no change of these files in this checkout."
    for one in done:
        if one.copies:
            yield f"Your version of {repo_paths.show(one.path)} is now {', '.join(map(repo_paths.show, one.copies))}"
        else:
            yield f"{repo_paths.show(one.path)} is back"
    if any(one.was_committed for one in done):
        yield "A new commit reverts your change. If you have pushed this branch, push it again."
