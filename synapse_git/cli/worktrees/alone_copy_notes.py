"""Build the notes of `alone` on dependencies, stale build output, and files that the command has written.

`alone` runs a command in a private copy of the checkout. The copy gets its installed packages from the checkout, so
those may not match the copy's lock files, such as ``package-lock.json``.
"""

import os
from collections.abc import Iterable, Iterator, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.isolation.alone.private_copy import PrivateCopy
from synapse_git.isolation.environment import ignored_files, lock_files

_MAX_COPIED = 3


def on_other_dependencies(copy: PrivateCopy, call: CommandLine, directory: str) -> Iterator[str]:
    """Yield notes on the lock files that differ between the copy and the checkout.

    Args:
        call: the caller's `alone` command line. Its ``paths`` are the words of the command to run.
        directory: the directory in the original checkout from which `alone` was run.
    """
    differing = copy.differing_locks()
    present = [lock for lock in differing if os.path.exists(f"{copy.root}/{lock}")]
    if absent := [lock for lock in differing if lock not in present]:
        yield f"the copy's packages come from {output.listed(absent)}, which is uncommitted and not in the copy"
    if locks := _not_installed_by(call, present, directory, copy):
        install = _install_command(copy, locks, directory)
        yield (
            f"{output.listed(locks)} differs from the checkout's, whose packages each run gets anew. "
            f"Install and test in one command: {_preceded_by(install, call)}"
        )


def on_failure(copy: PrivateCopy, call: CommandLine, directory: str) -> Iterator[str]:
    """Yield notes on what a failed command may have lacked: files left out of the copy, or packages not installed."""
    if left_out := copy.left_out():
        yield ignored_files.left_out_note(left_out)
    if locks := _not_installed_by(call, copy.uninstalled_locks(), directory, copy):
        # `is_shared` selects an install command for packages that other agents may be using.
        install = _install_command(copy, locks, os.getcwd(), is_shared=True)
        yield f"{output.listed(locks)} has changed since the last install. Run this in the checkout: {install}"


def on_old_output(paths: Sequence[str], call: CommandLine) -> str:
    """Return a note that the build output ``paths`` is older than its sources."""
    return (
        f"{output.listed(paths)} in the private copy is from an earlier run, and the sources have changed since. "
        f"If the command uses that, build first: {_preceded_by('BUILD', call)}"
    )


def on_written(copy: PrivateCopy, paths: Sequence[str], started_at: float) -> str:
    """Return a note on the files that the command wrote, and how to get them without overwriting anybody's work."""
    note = f"the command changed {output.listed(paths)} in the private copy only, which the next run resets"
    if len(paths) > _MAX_COPIED or not all(copy.can_copy_back(path, started_at) for path in paths):
        place = repo_paths.show(copy.root)
        return f"{note} ({place}). To get these changes, run the command in the checkout, without `alone`"
    commands = []
    for path in paths:
        source, target = f"{copy.root}/{path}", f"{copy.original}/{path}"
        if not os.path.isdir(folder := os.path.dirname(target)):
            commands.append(f"mkdir -p -- {work_access.typed_path(folder)}")
        commands.append(f"cp -- {texts.shell(source)} {work_access.typed_path(target)}")
    return f"{note}. To bring that over: {' && '.join(dict.fromkeys(commands))}"


def _not_installed_by(call: CommandLine, locks: Iterable[str], directory: str, copy: PrivateCopy) -> list[str]:
    """Return the lock files whose install command is not already part of the caller's command."""
    return [lock for lock in locks if _install_command(copy, [lock], directory) not in _shell_line(call.paths)]


def _install_command(copy: PrivateCopy, locks: Sequence[str], directory: str, *, is_shared: bool = False) -> str:
    directory = os.path.realpath(directory)
    relative = [os.path.relpath(f"{copy.original}/{lock}", directory) for lock in locks]
    return " && ".join(lock_files.install_command(directory, lock, is_shared=is_shared) for lock in relative)


def _preceded_by(step: str, call: CommandLine) -> CommandLine:
    """Return the `alone` command line ``call``, changed to run the shell command ``step`` first."""
    line = _shell_line(call.paths) if all(map(str.isprintable, call.paths)) else "COMMAND"
    return call._replace(paths=["sh", "-c", f"{step} && {line}"])


def _shell_line(words: Sequence[str]) -> str:
    match words:
        case ["sh", "-c", line]:
            return line
        case _:
            return " ".join(map(texts.shell, words))
