"""Follow moved files through the rest of a command line, to find those that it then deletes.

In ``mv a.py old.py && rm old.py``, the move looks harmless. The check of ``rm`` finds nothing either, since old.py does
not exist yet. Start at `deleted_later`. A "step" is one command of the command line.
"""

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
_CopiesByFile = dict[str, set[str]]


def deleted_later(ctx: CheckContext, move: Removes, files: Iterable[str]) -> set[str]:
    """Return the absolute ``files`` of which no copy is left when the command line ends. Raises: CheckoutError."""
    later = ctx.later_steps()
    if not move.moved_to or not later:
        return set()
    copies_by_file = {file: {file} for file in files}
    _follow(copies_by_file, ctx.current, move)
    is_staged = ctx.current.name == "git mv"
    for step in later:
        for effect in step.effects:
            is_staged |= isinstance(effect, Stages) and _may_stage(step, effect, unlinked(move.new_names))
            if isinstance(effect, Cleans) and not is_staged:
                _delete(copies_by_file, [*_cleaned(step, effect, unlinked(move.new_names))])
            _follow(copies_by_file, step, effect)
    return {file for file, copies in copies_by_file.items() if not copies}


def _may_stage(step: Step, stages: Stages, new_names: Sequence[str]) -> bool:
    """Return true if the step may stage one of the untracked ``new_names``. ``git clean`` spares a staged file."""
    # Without pathspecs, the command does not show what it stages.
    if not stages.pathspecs:
        return True
    for spec in stages.pathspecs if stages.new_files else ():
        if spec.startswith(":") or glob.has_magic(spec):
            return True
        path = os.path.realpath(joined(step.directory, spec))
        if any(repo_paths.overlap(path, name) for name in new_names):
            return True
    return False


def _follow(copies_by_file: _CopiesByFile, step: Step, effect: Effect) -> None:
    """Update ``copies_by_file`` for one effect that moves, copies, overwrites or deletes files."""
    match effect:
        case Removes(paths, moved_to=""):
            _delete(copies_by_file, paths)
        case Removes(paths):
            for old, new in zip(paths, _new_names(step, effect), strict=False):
                _copy(copies_by_file, old, new)
                _delete(copies_by_file, [old])
        case Discards(specs, revision="") if step.directory:  # git rm
            _delete(copies_by_file, [joined(step.directory, spec) for spec in specs if spec])
        case Writes(path, in_place, source):
            (target,) = unlinked([path])
            if not in_place:
                for copies in copies_by_file.values():
                    copies.discard(target)
            elif copies_by_file.get(target):  # the file is restored from its copy, as by `sed … a.bak >a`
                copies_by_file[target].add(target)
            if source:
                _copy(copies_by_file, source, path)
        case _:
            pass


def _new_names(step: Step, move: Removes) -> Sequence[str]:
    if step.name == "git worktree move" and (target := step.words[-1]):
        return [joined(step.directory, target)]
    return move.new_names


def _copy(copies_by_file: _CopiesByFile, source: str, target: str) -> None:
    source, target = unlinked([source, target])
    for copies in copies_by_file.values():
        for copy_path in [*copies]:
            if matched := _match(source, copy_path):
                keeps_name = matched != source  # a wildcard's matches are copied into a directory
                new = joined(os.path.dirname(target), os.path.basename(matched)) if keeps_name else target
                copies.add(new + copy_path.removeprefix(matched))


def _delete(copies_by_file: _CopiesByFile, paths: Sequence[str]) -> None:
    for path in unlinked(paths):
        for copies in copies_by_file.values():
            copies -= {copy_path for copy_path in copies if _match(path, copy_path)}


def _match(operand: str, path: str) -> str:
    """Return the path that ``operand`` matches, if that is ``path`` or a directory above it. Otherwise return ''.

    ``operand`` may contain a wildcard. One below a new name is still unexpanded, since nothing matches it yet.

    >>> _match("/repo/old/*", "/repo/old/src/a.py")
    '/repo/old/src'
    """
    if repo_paths.covers(operand, path):
        return operand
    if not glob.has_magic(operand):
        return ""
    above = "/".join(path.split("/")[: operand.count("/") + 1])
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
