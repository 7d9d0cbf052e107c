"""Predict whether Git itself will refuse a command.

For example, ``git rebase`` refuses to start while tracked files have uncommitted changes. Such a command changes
nothing, so the user need not be asked about it. A "step" is one command of a command line, and an "obstacle" is a
changed file that makes Git refuse. Start at `correction`.
"""

import os

from synapse_git.agents import rights
from synapse_git.agents.rights import Relation
from synapse_git.base import repo_paths
from synapse_git.repo import git, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext, differing_files, listed_paths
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
    written_or_removed,
)

# The relations to work that somebody other than the agent or Git has written.
_OTHERS = tuple(relation for relation in Relation if relation not in (Relation.OWN, Relation.GIT))
# These effects change neither the files, nor the index, nor an operation in progress.
_IRRELEVANT_EFFECTS = (MovesBranch, ForcePushes, Pushes, PrunesWorktrees, Signals, Keeps, Configures, Requires)


def correction(ctx: CheckContext, step: Step) -> Correction | None:
    """Return the option that ``step`` lacks for Git to run it. Return None unless Git is certain to refuse.

    Raises: CheckoutError.
    """
    if _fails_requirement(ctx, step):
        option = "--autostash" if Requires("clean checkout") in step.effects else "--force"
    elif move := _move_over_agents_file(ctx, step):
        option = "--autostash" if move.how == "pull" else "--merge"
    else:
        return None
    words = tuple(word for word in step.words if word is not None)
    # Suggest the corrected command only if all its words are known, and the option can go at the end.
    if not words or words != step.words or "--" in words:
        return Correction(option)
    return Correction(option, (*words, option))


def _fails_requirement(ctx: CheckContext, step: Step) -> bool:
    """Return true if the step's precondition (`Requires`) will be false, even after the earlier steps have run."""
    required = next((effect for effect in step.effects if isinstance(effect, Requires)), None)
    # A step that stashes the changes itself, as with an autostash, is not predicted to fail.
    if not required or any(isinstance(one, Discards) and one.source == "stash" for one in step.effects):
        return False
    removed = [*effect.paths for effect in step.effects if isinstance(effect, Removes)]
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
    """Return the step's switch, pull or merge if it would overwrite a file that another agent has changed."""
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
    incoming = differing_files(here, span, ok=(0, 128))
    obstacles = _obstacles(here, Requires("clean checkout"))
    in_the_way = {path for path in changed if obstacles.get(path) == " M"}.intersection(incoming)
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
    """Return true if `_cleared` can work out which changed files this step may make clean."""
    for effect in step.effects:
        match effect:
            case Writes(path):
                known = not path.endswith(("config", ".gitattributes", ".gitignore", "/info/exclude"))
            case Stages(specs) | Unstages(specs) | Discards(specs):
                known = bool(step.directory) and bool(specs) and all(specs)
            case _:
                known = isinstance(effect, (Removes, Commits, ForgetsMerge, *_IRRELEVANT_EFFECTS))
        if not known:
            return False
    return True


def _obstacles(here: Checkout, required: Requires) -> dict[str, str]:
    """Return the files that would make Git refuse, each with its two-letter code from ``git status``."""
    untracked = [] if required.state == "clean worktree" else ["--untracked-files=no"]
    listed = listed_paths(here.root, "status", "--porcelain", "-z", "--no-renames", "--ignore-submodules", *untracked)
    statuses = {line[3:]: line[:2] for line in listed}
    if required.state == "unmodified files":  # `git rm` does not object to files that are missing or in conflict
        return {
            path: status_code for path, status_code in statuses.items() if status_code in (" M", "M ", "MM", "A ", "AM")
        }
    return statuses


def _cleared(ctx: CheckContext, here: Checkout, obstacles: dict[str, str]) -> set[str]:
    """Return the ``obstacles`` that earlier steps may commit, stash, remove or overwrite."""
    cleared = set[str]()
    for step, effect in ctx.earlier_effects(here):
        match effect:
            case Stages(specs) | Unstages(specs) | Discards(specs):
                cleared.update(pathspecs.matching(here, step.directory, specs, obstacles))
            case Commits(only=False):
                cleared.update(path for path, status_code in obstacles.items() if status_code[0] not in " ?")
    effects = (*step.effects for step in ctx.earlier)
    changed = {os.path.realpath(path) for effect in effects for path in written_or_removed(effect)}
    # An obstacle can be an untracked directory, so a change beneath it counts too.
    for path in obstacles if changed else ():
        real_path = os.path.realpath(f"{here.root}/{path}")
        if any(repo_paths.overlap(real_path, changed_path) for changed_path in changed):
            cleared.add(path)
    return cleared
