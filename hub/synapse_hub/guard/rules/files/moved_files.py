"""Follow moved files through the rest of a command line, to find those that it then deletes.

In ``mv a.py old.py && rm old.py``, the move looks harmless. The check of ``rm`` finds nothing either, since old.py does
not exist yet. Start at `deleted_later`. A "step" is one command of the command line.
"""

from __future__ import annotations

import glob
import os
from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase

from synapse_git.base import layout, repo_paths
from synapse_git.repo import git
from synapse_hub.guard.rules.files.git_dir_lookups import unlinked
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.shell.model.command import joined
from synapse_hub.shell.model.effects import Cleans, Discards, Effect, Removes, Stages, Step, Writes

# Maps each file's present path to all the paths that will have its content.
_Places = dict[str, set[str]]


def deleted_later(ctx: CheckContext, move: Removes, files: Iterable[str]) -> set[str]:
    """Return the absolute ``files`` of which no copy is left when the command line ends. Raises: CheckoutError."""
    later = ctx.later_steps()
    if not move.moved_to or not later:
        return set()
    places = {file: {file} for file in files}
    _follow(places, ctx.current, move)
    is_staged = ctx.current.name == "git mv"
    for step in later:
        for effect in step.effects:
            is_staged |= isinstance(effect, Stages) and _may_stage(step, effect, unlinked(move.new_names))
            if isinstance(effect, Cleans) and not is_staged:
                _delete(places, [*_cleaned(step, effect, unlinked(move.new_names))])
            _follow(places, step, effect)
    return {file for file, copies in places.items() if not copies}


def _may_stage(step: Step, stages: Stages, new_names: Sequence[str]) -> bool:
    """Return true if the step may stage one of the untracked ``new_names``. ``git clean`` spares a staged file."""
    if not stages.pathspecs:
        return True
    for spec in stages.pathspecs if stages.new_files else ():
        if spec.startswith(":") or glob.has_magic(spec):
            return True
        path = os.path.realpath(joined(step.directory, spec))
        if any(repo_paths.covers(path, name) or repo_paths.covers(name, path) for name in new_names):
            return True
    return False


def _follow(places: _Places, step: Step, effect: Effect) -> None:
    """Update ``places`` for one effect that moves, copies, overwrites or deletes files."""
    match effect:
        case Removes(paths, moved_to=""):
            _delete(places, paths)
        case Removes(paths):
            for old, new in zip(paths, _new_names(step, effect), strict=False):
                _copy(places, old, new)
                _delete(places, [old])
        case Discards(specs, revision="") if step.directory:  # git rm
            _delete(places, [joined(step.directory, spec) for spec in specs if spec])
        case Writes(path, in_place, source):
            (target,) = unlinked([path])
            if not in_place:
                for copies in places.values():
                    copies.discard(target)
            elif places.get(target):  # the file is restored from its copy, as by `sed … a.bak >a`
                places[target].add(target)
            if source:
                _copy(places, source, path)
        case _:
            pass


def _new_names(step: Step, move: Removes) -> Sequence[str]:
    if step.name == "git worktree move" and (target := step.words[-1]):
        return [joined(step.directory, target)]
    return move.new_names


def _copy(places: _Places, source: str, target: str) -> None:
    source, target = unlinked([source, target])
    for copies in places.values():
        for place in [*copies]:
            if matched := _match(source, place):
                keeps_name = matched != source  # a wildcard's matches are copied into a directory
                new = joined(os.path.dirname(target), os.path.basename(matched)) if keeps_name else target
                copies.add(new + place.removeprefix(matched))


def _delete(places: _Places, paths: Sequence[str]) -> None:
    for path in unlinked(paths):
        for copies in places.values():
            copies -= {place for place in copies if _match(path, place)}


def _match(operand: str, place: str) -> str:
    """Return the path that ``operand`` matches, if that is ``place`` or a directory above it. Otherwise return ''.

    ``operand`` may contain a wildcard. One below a new name is still unexpanded, since nothing matches it yet.

    >>> _match("/repo/old/*", "/repo/old/src/a.py")
    '/repo/old/src'
    """
    if repo_paths.covers(operand, place):
        return operand
    if not glob.has_magic(operand):
        return ""
    above = "/".join(place.split("/")[: operand.count("/") + 1])
    return above if fnmatchcase(above, operand) else ""


def _cleaned(step: Step, clean: Cleans, new_names: Sequence[str]) -> Iterator[str]:
    """Yield the untracked ``new_names`` that a ``git clean`` may delete, or the paths inside them that it names."""
    if not step.directory:
        return
    directory = os.path.realpath(step.directory)
    existing = next(filter(os.path.isdir, layout.upwards(directory)), "/")
    separator = clean.arguments.index("--")
    options, specs = clean.arguments[:separator], clean.arguments[separator + 1 :]
    excluded = [option.removeprefix("--exclude=") for option in options if option.startswith("--exclude=")]
    for name in new_names:
        if any(fnmatchcase(os.path.basename(name), pattern.strip("/")) for pattern in excluded):
            continue
        paths = [joined(directory, spec) for spec in specs or (".",)]
        if any(_match(path, name) for path in paths):
            taken = [name]
        else:
            taken = [path for path in paths if repo_paths.covers(name, path)]
        for path in taken:
            is_ignored = bool(git.output(existing, "check-ignore", "--no-index", "--", path, ok=(0, 1, 128)))
            if "-x" in options or is_ignored == ("-X" in options):
                yield path
