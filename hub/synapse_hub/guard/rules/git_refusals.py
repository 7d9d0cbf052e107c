"""Will Git refuse a command by itself? Then it changes nothing, and the person need not be asked about it."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.agents import rights
from synapse_git.agents.rights import Relation
from synapse_git.base import repo_paths
from synapse_git.repo import git, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext, listed_paths
from synapse_hub.guard.rules.model.facts import Correction
from synapse_hub.shell.model.effects import (
    Commits,
    Configures,
    Discards,
    ForcePushes,
    ForgetsMerge,
    Keeps,
    Merges,
    MovesBranch,
    MovesHead,
    PrunesWorktrees,
    Pushes,
    Removes,
    Requires,
    Signals,
    Stages,
    Step,
    Unstages,
    Writes,
)

_OTHERS = tuple(relation for relation in Relation if relation not in (Relation.OWN, Relation.GIT))
# These leave the files, the index and operations in progress as they are.
_BESIDE_THE_POINT = (MovesBranch, ForcePushes, Pushes, PrunesWorktrees, Signals, Keeps, Configures, Requires)


def correction(ctx: CheckContext, step: Step) -> Correction | None:
    """What the step has to add so that Git runs it; None unless Git is certain to refuse. Raises: CheckoutError."""
    if _fails_requirement(ctx, step):
        option = "--autostash" if Requires("clean checkout") in step.effects else "--force"
    elif move := _move_over_agents_file(ctx, step):
        option = "--autostash" if move.how == "pull" else "--merge"
    else:
        return None
    words = tuple(word for word in step.words if word is not None)
    if not words or words != step.words or "--" in words:
        return Correction(option)
    return Correction(option, (*words, option))


def _fails_requirement(ctx: CheckContext, step: Step) -> bool:
    """Does the state that the step `Requires` not hold, also after the earlier steps of the command line?"""
    required = next((effect for effect in step.effects if isinstance(effect, Requires)), None)
    if not required or any(isinstance(one, Discards) and one.source == "stash" for one in step.effects):
        return False
    removed = [path for effect in step.effects if isinstance(effect, Removes) for path in effect.paths]
    directory = next(iter(removed), "") if required.state == "clean worktree" else step.directory
    here = ctx.checkout(directory) if directory else None
    if not here or not all(map(_is_foreseeable, ctx.earlier)):
        return False
    if required.state == "operation":
        operation = operations.unfinished(here.git_dir)
        return operation is None or operation.command == "bisect"
    if not ctx.files_of(here, *_OTHERS):
        return False  # saves a `git status`
    obstacles = _obstacles(here, required)
    paths = pathspecs.matching(here, directory, required.pathspecs, obstacles)
    return bool({*paths} - _cleared(ctx, here, obstacles))


def _move_over_agents_file(ctx: CheckContext, step: Step) -> MovesHead | None:
    """The switch, pull or merge of this step, if it would overwrite a file that another agent has changed."""
    move = _head_move(step)
    if not move or not step.words or any(isinstance(effect, Discards) for effect in step.effects):
        return None
    is_plain_switch = move.how in ("switch", "new branch") and move.checks_files and not move.merges
    here = ctx.checkout(step.directory) if step.directory else None
    if not here or not (is_plain_switch or move.how == "pull") or not all(map(_is_foreseeable, ctx.earlier)):
        return None
    changed = ctx.files_of(here, *rights.LIVE)
    target = git.commit_id(here.root, move.target) if changed and move.target else ""
    if not target or not refs.head(here.git_dir):
        return None
    span = f"HEAD..{target}" if is_plain_switch else f"HEAD...{target}"
    brought = git.output(
        here.root, "diff", "--name-only", "-z", "--no-renames", "--no-relative", span, "--", ok=(0, 128)
    )
    obstacles = _obstacles(here, Requires("clean checkout"))
    in_the_way = {path for path in changed if obstacles.get(path) == " M"}.intersection(brought.split("\0"))
    return move if in_the_way - _cleared(ctx, here, obstacles) else None


def _head_move(step: Step) -> MovesHead | None:
    """Find how the step moves HEAD. A merge of one branch counts as a pull."""
    for effect in step.effects:
        match effect:
            case MovesHead():
                return effect
            case Merges("merge", (source,)):
                return MovesHead("pull", source)
    return None


def _is_foreseeable(step: Step) -> bool:
    """Can `_cleared` tell which files this step may make clean?"""
    for effect in step.effects:
        match effect:
            case Writes(path):
                known = not path.endswith(("config", ".gitattributes", ".gitignore", "/info/exclude"))
            case Stages(specs) | Unstages(specs) | Discards(specs):
                known = bool(step.directory) and bool(specs) and all(specs)
            case _:
                known = isinstance(effect, (Removes, Commits, ForgetsMerge, *_BESIDE_THE_POINT))
        if not known:
            return False
    return True


def _obstacles(here: Checkout, required: Requires) -> dict[str, str]:
    """The files over which Git refuses, each with its two letters in ``git status``."""
    untracked = [] if required.state == "clean worktree" else ["--untracked-files=no"]
    listed = listed_paths(here.root, "status", "--porcelain", "-z", "--no-renames", "--ignore-submodules", *untracked)
    found = {line[3:]: line[:2] for line in listed}
    if required.state == "unmodified files":  # `git rm` passes over files that are missing or in conflict
        return {path: letters for path, letters in found.items() if letters in (" M", "M ", "MM", "A ", "AM")}
    return found


def _cleared(ctx: CheckContext, here: Checkout, obstacles: dict[str, str]) -> set[str]:
    """Those of ``obstacles`` that earlier steps may commit, stash, remove or overwrite."""
    found = set[str]()
    for step, effect in ctx.earlier_effects(here):
        match effect:
            case Stages(specs) | Unstages(specs) | Discards(specs):
                found.update(pathspecs.matching(here, step.directory, specs, obstacles))
            case Commits(only=False):
                found.update(path for path, letters in obstacles.items() if letters[0] not in " ?")
    for effect in (effect for step in ctx.earlier for effect in step.effects):
        match effect:
            case Writes(path):
                found.update(_touched(here, [path], obstacles))
            case Removes(paths):
                found.update(_touched(here, paths, obstacles))
    return found


def _touched(here: Checkout, changed: Sequence[str], obstacles: dict[str, str]) -> list[str]:
    """An obstacle may be a whole untracked directory."""
    real = [os.path.realpath(path) for path in changed]
    full = {path: os.path.realpath(f"{here.root}/{path}") for path in obstacles}
    return [
        path
        for path, one in full.items()
        if any(repo_paths.covers(one, other) or repo_paths.covers(other, one) for other in real)
    ]
