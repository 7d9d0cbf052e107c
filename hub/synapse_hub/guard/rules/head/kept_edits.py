"""Predict whether the user's edits survive a branch switch, or a stash that the same command line pops again.

If they do, and the user has not edited files since their prompt, the command needs no approval. A "step" is one command
of the command line. Functions may raise `CheckoutError`.
"""

import os
from collections.abc import Collection, Sequence

from synapse_git.agents.rights import Relation
from synapse_git.base import repo_paths
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors import prompts
from synapse_hub.guard.rules.head import autostashes, written_files
from synapse_hub.guard.rules.model.check_context import CheckContext, differing_files
from synapse_hub.guard.rules.model.facts import Return
from synapse_hub.shell.model.effects import Discards, MovesHead, Step, TakesStash, written_or_removed

_NEWEST_ENTRY = ("stash@{0}", "refs/stash@{0}")


def persons_files(ctx: CheckContext, here: Checkout) -> set[str] | None:
    """Return the tracked files that the user may have edited since their prompt, or None if no prompt is recorded."""
    recorder = ctx.recorder(here)
    prompt = prompts.of_turn(recorder.store, ctx.agent)
    if prompt is None:
        return None
    return prompts.edited_since(recorder, here, prompt)


def disturbed_by_switch(ctx: CheckContext, here: Checkout, switch: MovesHead, edited: Sequence[str]) -> tuple[str, ...]:
    """Return the files because of which a switch needs the user's approval. ``edited`` have the user's edits."""
    # These files have changes that may be the agent's, the user's or another agent's.
    doubtful = ctx.files_of(here, Relation.DOUBTFUL)
    if not edited and not doubtful:
        return ()
    edited_since_prompt = persons_files(ctx, here)
    if edited_since_prompt is None:
        return tuple(edited)
    if edited_since_prompt:
        return tuple(sorted({*edited, *edited_since_prompt.intersection(doubtful)}))
    if _are_carried(ctx, here, switch, edited):
        return ()
    return tuple(edited)


def _are_carried(ctx: CheckContext, here: Checkout, switch: MovesHead, edited: Collection[str]) -> bool:
    """Return true if Git will either leave the ``edited`` files as they are, or refuse the switch."""
    if switch.merges or not switch.checks_files:
        return False
    # A switch can silently lose two kinds of edit. Git restores a file that the user has deleted. And a staged change
    # stops being a change if the target has the same content.
    fragile = differing_files(here, "--cached").intersection(edited)
    fragile.update(path for path in edited if not ctx.unfinished(here)[path].copy.mode)
    if not fragile:
        return True
    # After the switch, the files come from the revision `files.start`, with the revisions `files.merged` merged in.
    files = ctx.expected_refs(here, ctx.current).files
    if files.merged or not git.commit_id(here.root, files.start):
        return False
    return fragile.isdisjoint(differing_files(here, "HEAD", files.start))


def after_pop(ctx: CheckContext, here: Checkout, stash: Discards, paths: Collection[str]) -> Return:
    """Predict how ``paths`` come back from the stash that the current step makes.

    Return '' if no pop can be counted on to make the stash harmless.
    """
    if written_files.is_any_written(ctx, here, paths):
        return "cut off"
    between, pop = _steps_until_pop(ctx, here)
    if _loses_staging(ctx, here, stash, pop, paths):
        return "unstaged"
    if pop is None or stash.files == "all":
        return ""
    edited_since_prompt = persons_files(ctx, here)
    if edited_since_prompt is None or edited_since_prompt:
        return ""
    if any(_writes_into(here, step, paths) for step in between):
        return "unknown"
    # A directory that does not exist yet may become a worktree.
    steps = [step for step in between if os.path.isdir(step.directory)]
    files = ctx.expected_refs(here, *steps).files
    return autostashes.at_position(here, files, paths)


def _loses_staging(
    ctx: CheckContext, here: Checkout, stash: Discards, pop: TakesStash | None, paths: Collection[str]
) -> bool:
    """Return true if the stash and its pop would not restore which changes in ``paths`` were staged."""
    if "--keep-index" in stash.options:  # the pop may conflict with the staged part, which stays in the file
        return autostashes.is_partly_staged(here, paths)
    if pop and pop.restores_index:
        return False
    return autostashes.is_partly_staged(here, paths) or autostashes.unstages_persons_changes(ctx, here, paths)


def _steps_until_pop(ctx: CheckContext, here: Checkout) -> tuple[list[Step], TakesStash | None]:
    """Return the later steps up to the next stash command, and that command's effect if it pops the current entry.

    The effect is None if the command does something else, or if there is no such command.
    """
    between: list[Step] = []
    for step in ctx.later_steps():
        # A Git command in an unknown directory may act on this checkout, so nothing after it can be predicted.
        if step.is_git and step.effects and not step.directory:
            break
        if not step.name.startswith("git stash") or not step.effects:
            between.append(step)
            continue
        match step.effects[-1]:
            case TakesStash(entry, "pop") as pop if entry in _NEWEST_ENTRY and _runs_in(ctx, here, step):
                return between, pop
        break
    return between, None


def _runs_in(ctx: CheckContext, here: Checkout, step: Step) -> bool:
    """Return true if ``step`` is a Git command that runs in ``here``.

    A directory that does not exist yet does not count, since it may become another worktree.
    """
    if not step.is_git or not os.path.isdir(step.directory):
        return False
    there = ctx.checkout(step.directory)
    return there is not None and there.root == here.root


def _writes_into(here: Checkout, step: Step, paths: Collection[str]) -> bool:
    """Return true if the step writes or removes one of ``paths``. Git would then refuse the pop."""
    changed = [*written_or_removed(effect) for effect in step.effects]
    root = os.path.realpath(here.root)
    for target in map(os.path.realpath, changed):
        if any(repo_paths.covers(target, f"{root}/{path}") for path in paths):
            return True
    return False
