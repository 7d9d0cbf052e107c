"""Detect a removal of something valuable outside the guarded checkouts.

The edit history has no copy of such files. This module looks for the home directory, for Git repositories that the
agent did not create, and for the user's own folders.
"""

import glob
import os
import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.base import deadlines, layout, repo_paths
from synapse_git.history.storage import selection
from synapse_hub.guard.rules.files import git_dir_lookups, outside_folders
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import RemovedFolders, RemovedRepositories
from synapse_hub.shell.model.effects import Removes, Writes

# Limits on the search. It goes breadth first, since repositories mostly lie near the top.
_MAX_DIRECTORIES = 5000
_MAX_SEARCH_S = 0.5
_MAX_FOUND = 20
# Git writes these when it makes a repository, and seldom afterwards.
_WRITTEN_ONCE = ("description", "hooks", "info", "config")


def removed(ctx: CheckContext, effect: Removes) -> Iterator[RemovedRepositories | RemovedFolders]:
    """Yield a fact if the removal includes the home directory, a repository or a folder of the user.

    Paths in a guarded checkout are skipped. Its edit history knows whose they are, and they are checked separately.
    """
    if effect.moved_to:
        return
    paths = git_dir_lookups.unlinked(_with_moved_there(ctx, effect.paths))
    folders = [path for path in paths if os.path.isdir(path) and not os.path.islink(path)]
    home = os.path.realpath(os.path.expanduser("~"))
    is_emptied = not effect.by_name and _are_all_in(home, paths)
    if is_emptied or any(repo_paths.covers(folder.rstrip("/"), home) for folder in folders):
        yield RemovedRepositories((), home)
        return
    # `rm -r repo.git/*` and `find -delete` name the contents of a Git directory, and not the directory itself.
    emptied = [os.path.dirname(path) for path in paths if os.path.basename(path) in ("HEAD", "objects")]
    starts = [*filter(_is_git_dir, dict.fromkeys(emptied)), *folders]
    git_dirs = _git_dirs([path for path in starts if not selection.is_dependency(path)])
    memory = ctx.sessions.memory
    # A repository counts as the agent's own if it was created while the agent's session was running a command.
    foreign = (git_dir for git_dir in git_dirs if not memory.ran_command_at(ctx.agent, _made_at(git_dir)))
    if roots := tuple(dict.fromkeys(git_dir.removesuffix("/.git") for git_dir in foreign)):
        yield RemovedRepositories(roots)
        return
    if not effect.by_name:
        folders = _with_emptied(folders, paths, home)
    if older := outside_folders.with_older_files(ctx, folders, home):
        yield RemovedFolders(tuple(older))


def _with_moved_there(ctx: CheckContext, paths: Sequence[str]) -> list[str]:
    """Return ``paths``, plus the present paths of whatever earlier commands of the command line move there."""
    all_paths = list(paths)
    for step in reversed(ctx.earlier):
        moved = {*effect.paths for effect in step.effects if isinstance(effect, Removes) and effect.moved_to}
        targets = set(all_paths)
        for effect in step.effects:
            if not isinstance(effect, Writes) or effect.source not in moved:
                continue
            if not targets.isdisjoint(layout.upwards(effect.path)):
                all_paths.append(effect.source)
    return all_paths


def _with_emptied(folders: Sequence[str], paths: Sequence[str], home: str) -> list[str]:
    """Return ``folders``, plus those below ``home`` that lose all their entries, as by ``rm folder/*``.

    Of nested folders, only the outermost is returned.
    """
    all_folders, removed_paths = set(folders), set(paths)
    for parent in set(map(os.path.dirname, paths)):
        if parent.startswith(f"{home}/") and not layout.is_below_guard(parent):
            entries = glob.glob(f"{glob.escape(parent)}/*")
            if entries and removed_paths.issuperset(entries):
                all_folders.add(parent)
    return sorted(folder for folder in all_folders if all_folders.isdisjoint(layout.upwards(os.path.dirname(folder))))


def _are_all_in(folder: str, paths: Sequence[str]) -> bool:
    """Return true if ``paths`` include everything that ``folder/*`` expands to, and that is more than one entry."""
    if not any(os.path.dirname(path) == folder for path in paths):
        return False
    everything = glob.glob(f"{glob.escape(folder)}/*")
    return len(everything) > 1 and set(paths).issuperset(everything)


def _git_dirs(folders: Sequence[str]) -> list[str]:
    """Search ``folders`` for Git directories, until one of the limits is reached.

    Any of ``folders`` that lies in a guarded checkout is skipped, and the search does not descend into dependency
    folders.
    """
    deadline = time.monotonic() + _MAX_SEARCH_S * deadlines.FACTOR
    waiting = deque(folder for folder in folders[:_MAX_DIRECTORIES] if not layout.is_below_guard(folder))
    git_dirs: list[str] = []
    for _ in range(_MAX_DIRECTORIES):
        if not waiting or len(git_dirs) >= _MAX_FOUND or time.monotonic() > deadline:
            break
        folder = waiting.popleft()
        if git_dir := next(filter(_is_git_dir, (folder, f"{folder}/.git")), ""):
            git_dirs.append(git_dir)
            continue
        with suppress(OSError), os.scandir(folder) as entries:
            inner = (entry for entry in entries if entry.is_dir(follow_symlinks=False))
            waiting.extend(entry.path for entry in inner if not selection.is_dependency(entry.name))
    return git_dirs


def _is_git_dir(path: str) -> bool:
    return os.path.isfile(f"{path}/HEAD") and os.path.isdir(f"{path}/objects") and not os.path.islink(path)


def _made_at(git_dir: str) -> float:
    """Estimate when a repository was created, in Unix seconds.

    Python cannot read a file's birth time on Linux. So this uses the ctime of entries that Git seldom rewrites. Moving
    the repository does not change those times.
    """
    paths = (f"{git_dir}/{name}" for name in _WRITTEN_ONCE)
    return min((os.lstat(path).st_ctime for path in paths if os.path.lexists(path)), default=0.0)
