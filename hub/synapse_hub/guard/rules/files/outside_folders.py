"""Find the user's own folders among those that a command removes.

Such a folder is below the home directory and outside every guarded checkout, and contains a file that is older than the
agent's session. Temporary folders, caches and build output do not count.
"""

import os
import time
from collections import deque
from collections.abc import Sequence

from synapse_git.agents.agent_names import session_of
from synapse_git.base import deadlines, file_system, layout, repo_paths
from synapse_git.history.storage import selection
from synapse_git.history.storage.selection import RecordingRules
from synapse_git.repo import config_places, git_config, settings, setup_scope
from synapse_hub.guard.rules.model.check_context import CheckContext

_MAX_SEARCH_S = 0.5
# Folders that may be removed freely, in addition to the dependency and build directories that `selection` knows.
_DISPOSABLE = (
    *("[Tt]mp", "[Tt]emp", ".tmp", "[Cc]ache", ".*cache"),
    *("/.npm", "/.m2/repository", "/go/pkg", "/.nuget/packages", "**/pnpm/store"),
)
_DISPOSABLE_VARIABLES = ("TMPDIR", "XDG_CACHE_HOME")


def with_older_files(ctx: CheckContext, folders: Sequence[str], home: str) -> list[str]:
    """Return the ``folders`` that contain a file from before the agent's session.

    All paths must have their symlinks resolved. Raises: CheckoutError.
    """
    outside = [path for path in folders if repo_paths.covers(home, path) and not layout.is_below_guard(path)]
    if not outside:
        return []
    env = {**os.environ, **ctx.sessions.env}
    project = ctx.home.root if ctx.home else home
    config = git_config.read(project, config_places.users_env(env, project))
    if not settings.OUTSIDE.is_on(config.settings):
        return []
    search = _FileSearch(ctx, home, RecordingRules.of(config))
    older_folders = []
    for folder in outside:
        if any(setup_scope.is_opted_out(root, env, config) for root in layout.projects_around(folder)):
            continue
        if search.may_hold_older_file(folder):
            older_folders.append(folder)
    return older_folders


class _FileSearch:
    """A search for files that are older than the agent's session. One time limit covers all folders of a removal."""

    def __init__(self, ctx: CheckContext, home: str, selected: RecordingRules) -> None:
        session = ctx.sessions.get(session_of(ctx.agent))
        self._began = session.began if session and session.began else time.time()
        self._ctx = ctx
        self._home = home
        self._recording_rules = selected
        self._disposable_patterns = selection.Patterns.of(_DISPOSABLE)
        self._disposable_paths = {
            os.path.realpath(os.environ[name]) for name in _DISPOSABLE_VARIABLES if os.environ.get(name)
        }
        self._deadline = time.monotonic() + _MAX_SEARCH_S * deadlines.FACTOR

    def may_hold_older_file(self, folder: str) -> bool:
        """Return true if ``folder`` contains a file from before the session, or if the search runs out of time."""
        if any(map(self._is_disposable, layout.upwards(folder))):
            return False
        waiting = deque([folder])
        while waiting:
            for entry in _entries(waiting.popleft()):
                if time.monotonic() > self._deadline or self._is_older_file(entry):
                    return True
                if entry.is_dir(follow_symlinks=False) and not self._is_disposable(entry.path):
                    waiting.append(entry.path)
        return False

    def _is_disposable(self, directory: str) -> bool:
        if not directory.startswith(f"{self._home}/"):  # the home itself may lie in a temporary directory
            return False
        relative = directory.removeprefix(f"{self._home}/")
        if (
            directory in self._disposable_paths
            or self._disposable_patterns.match(relative)
            or selection.is_dependency(relative)
        ):
            return True
        return self._recording_rules.looks_rebuildable(self._home, relative)

    def _is_older_file(self, entry: os.DirEntry[str]) -> bool:
        if not entry.is_file(follow_symlinks=False) or selection.is_compiled(entry.name):
            return False
        try:
            status = entry.stat(follow_symlinks=False)
            # A move, a chmod or an edit updates the ctime, but not the birth time, so check the birth time first. Skip
            # hard links, such as those of a local clone. They have an old birth time too, but their content survives
            # under the other name.
            if status.st_nlink == 1 and 0 < file_system.created_at(entry.path) < self._began:
                return True
        except OSError:
            return False
        if status.st_ctime < self._began:
            return True
        # A file that the session has unpacked or copied may have an old mtime too.
        is_by_session = self._ctx.sessions.memory.ran_command_at(self._ctx.agent, status.st_ctime)
        return status.st_mtime < self._began and not is_by_session


def _entries(directory: str) -> list[os.DirEntry[str]]:
    """Return the entries of ``directory``.

    Return none for a guarded checkout, which is checked separately, or for a directory that `rm` could not read either.
    """
    if os.path.lexists(f"{directory}/.git") and layout.is_below_guard(directory):
        return []
    try:
        return list(os.scandir(directory))
    except OSError:
        return []
