"""Read the part of Git's configuration that concerns us, and cache it until one of its files changes."""

from __future__ import annotations

import os
import re
import threading

from synapse_git.base import files
from synapse_git.base.bounded import trim
from synapse_git.base.libgit2 import pygit2
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout

# Git itself has opened the repository a moment ago, and checked its owner.
pygit2.option(pygit2.enums.Option.SET_OWNER_VALIDATION, 0)

_WANTED_KEYS = re.compile(f"{git.KEYS}|include")
_SHARED_FILES = {
    pygit2.enums.ConfigLevel.SYSTEM: "gitconfig",
    pygit2.enums.ConfigLevel.XDG: "config",
    pygit2.enums.ConfigLevel.GLOBAL: ".gitconfig",
}
_MAX_CACHED = 1000


class GitSettings:
    """Safe for several threads."""

    def __init__(self) -> None:
        self._shared_files = [
            f"{directory}/{name}"
            for level, name in _SHARED_FILES.items()
            for directory in pygit2.settings.search_path[level].split(os.pathsep)
        ]
        self._lock = threading.Lock()
        self._cached: dict[str, tuple[list[files.Stamp], dict[str, str]]] = {}

    def of(self, here: Checkout) -> dict[str, str]:
        """The last value of each key, with keys in lower case. Raises: CheckoutError."""
        own_files = f"{here.common_dir}/config", f"{here.git_dir}/config.worktree"
        stamps = [*map(files.stamp, (*own_files, *self._shared_files))]
        cached_stamps, settings = self._cached.get(here.git_dir, ([], {}))
        if stamps == cached_stamps:
            return dict(settings)
        try:
            config = pygit2.Repository(here.git_dir).config
            values = {entry.name: entry.value for entry in config if _WANTED_KEYS.match(entry.name)}
        except (pygit2.GitError, ValueError):  # a format that libgit2 does not know
            env = git.scrubbed(os.environ) | {"GIT_DIR": here.git_dir}
            return git.parsed(git.question(env).result(ok=(0, 1)))
        settings = {name: "true" if value is None else value for name, value in values.items()}
        includes = [settings.pop(name) for name in values if name.startswith("include")]
        # An included file can lie anywhere, and can depend on the branch.
        if not includes:
            with self._lock:
                self._cached[here.git_dir] = stamps, settings
                trim(self._cached, _MAX_CACHED)
        return dict(settings)
