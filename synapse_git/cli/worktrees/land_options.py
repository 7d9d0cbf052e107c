"""Interpret the options of ``land`` that name the target branch and describe the pull request.

Each function raises `UsageError` for an invalid option.
"""

import os

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.cli.common.context import Context
from synapse_git.landing import selection
from synapse_git.landing.destinations import proposal
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import mainlines, remotes
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.remotes import RemoteBranch


def local_base(context: Context, known: dict[str, Branch], into: str) -> str:
    """Return the name of the local branch that ``--into`` refers to."""
    branch = selection.named(known, into, context.directory)
    if branch.is_detached:
        raise UsageError(f"--into needs a branch, and {branch.shown} has a detached HEAD. See: git branch")
    return branch.name


def remote_base(context: Context, known: dict[str, Branch], into: str) -> RemoteBranch:
    """Return the remote's branch that ``--into`` refers to. That branch need not exist in this repository."""
    common_dir = context.checkout.common_dir
    main_branches = mainlines.read(common_dir)
    main = main_branches.remote_main
    name = into
    if selection.find(known, into, context.directory):
        name = local_base(context, known, into)
        upstream = remotes.upstream(common_dir, name)
        # Use the local branch's upstream, with one exception. A branch such as `login` that was created from
        # origin/main has origin/main as its upstream, but `--into login` does not mean origin/main.
        if (
            upstream
            and upstream.remote != "."
            and (upstream != main or main_branches.of_ref(LOCAL + name) == main_branches.main)
        ):
            return upstream
    elif remote_branch := remotes.parse(common_dir, into):
        return remote_branch
    remote = main.remote if main else remotes.primary(common_dir)
    if not remote:
        raise UsageError(f"name the remote too: --into REMOTE/{texts.safe(name)}    See: git remote -v")
    return RemoteBranch(remote, name)


def for_pull_request(context: Context, title: str | None, body_file: str | None, *, draft: bool) -> proposal.Options:
    one_line = " ".join((title or "").split())
    if title is not None and not 0 < len(one_line) <= proposal.MAX_TITLE_CHARACTERS:
        raise UsageError(f"--title needs 1 to {proposal.MAX_TITLE_CHARACTERS} characters")
    return proposal.Options(one_line, None if body_file is None else _read_body(context, body_file), draft)


def _read_body(context: Context, name: str) -> str:
    try:
        with click.open_file(name if name == "-" else os.path.join(context.directory, name), "rb") as file:
            content = file.read(proposal.MAX_BODY_BYTES + 1)
    except OSError as error:
        raise UsageError(f"--body-file: cannot read {repo_paths.show(name)}: {error.strerror}") from error
    if len(content) > proposal.MAX_BODY_BYTES:
        raise UsageError(f"--body-file: a description is limited to {proposal.MAX_BODY_BYTES:,} bytes. Shorten it")
    return proposal.decode(content, name)
