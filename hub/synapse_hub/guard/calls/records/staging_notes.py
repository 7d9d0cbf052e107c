"""Record what an agent's command line stages, for Git's commit hook to use later.

Git's hook sees only the index. It cannot tell whether the agent asked for a file by name (`git add a.py`), or swept it
in (`git add -A`). That difference decides which files the agent's commit may include.
"""

import os
from collections.abc import Iterator, Sequence

from synapse_git.agents import rights
from synapse_git.agents.rights import Relation
from synapse_git.base import repo_paths
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.shell.model.effects import EVERYTHING, Commits, Rewinds, Stages, Step, Unstages

# The Git commands of a command line, each with its checkout.
GitSteps = Sequence[tuple[Checkout, Step]]


def note_names(ctx: CheckContext, steps: GitSteps, *, may_not_run: bool) -> None:
    """Record which files the agent stages by name, and whether it deliberately commits the index as it is.

    Args:
        may_not_run: the user or Git may still stop the call. The names are then not recorded, so that they cannot let
            files into a later commit.
    """
    has_staged = False
    for here, step in steps:
        for effect in step.effects:
            if isinstance(effect, Stages):
                has_staged = True
                if not may_not_run:
                    named = [os.path.relpath(path, here.root) for path in effect.named]
                    named += _left_in_new_directories(ctx, here, step.directory, effect)
                    ctx.work.names(ctx.agent, here, named)
            elif isinstance(effect, Commits):
                # The agent's name records that it commits the index as it is on purpose, and '' that it does not. An
                # amend (which has a `Rewinds` effect) is usually meant to change the message, and includes the index
                # only by accident.
                amends = any(isinstance(other, Rewinds) for other in step.effects)
                ctx.work.staging.expect_commit(here, "" if has_staged or amends else ctx.agent)


def _left_in_new_directories(ctx: CheckContext, here: Checkout, directory: str, effect: Stages) -> Iterator[str]:
    """Yield the files that the agent has inherited from other sessions, in untracked directories that it stages.

    `git status` lists an untracked directory as one entry, so naming the directory counts as naming those files.
    """
    objects = ctx.work.checkout(here).recorder.tree.objects
    folders = filter(os.path.isdir, (os.path.normpath(os.path.join(directory, spec)) for spec in effect.pathspecs))
    for folder in ctx.work.files(here, list(folders)):
        # Skip a directory that HEAD has.
        if objects.entry(refs.head(here.git_dir), folder):
            continue
        left_over = set(ctx.files_of(here, *rights.INHERITED)) - set(ctx.files_of(here, *rights.MAY_BE_PERSONS))
        yield from (path for path in left_over if repo_paths.covers(folder, path))


def named_files(ctx: CheckContext) -> dict[Checkout, list[str]]:
    """Return the checkouts in which the call stages anything, each with the files that it stages by name."""
    named: dict[Checkout, list[str]] = {}
    for step in ctx.steps:
        for effect in step.effects:
            if isinstance(effect, Stages) and step.directory and (here := ctx.checkout(step.directory)):
                named.setdefault(here, []).extend(os.path.relpath(path, here.root) for path in effect.named)
    return named


def note_staged(ctx: CheckContext, steps: GitSteps) -> list[tuple[Checkout, list[str]]]:
    """Record and return the files with changes by the user that the agent is about to stage."""
    staged = []
    commits = any(isinstance(effect, Commits) for effect in steps[-1][1].effects) if steps else False
    for here, step in steps:
        for effect in step.effects:
            if isinstance(effect, Stages) and step.name != "git commit":
                users_files = pathspecs.matching(
                    here, step.directory, effect.pathspecs, ctx.files_of(here, Relation.USER_OR_ENDED)
                )
                states = {path: ctx.unfinished(here)[path] for path in users_files}
                ctx.work.staging.note(here, states, commits=commits)
                staged.append((here, [*users_files]))
            elif effect == Unstages(EVERYTHING):
                ctx.work.staging.forget(here)
    return staged
