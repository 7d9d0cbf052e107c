"""Predict the file system that a command will see, without running the command line that it is part of.

In ``mkdir out && cp a.py out``, the directory ``out`` does not exist yet when the line is checked. `Disk` combines the
real file system with what the earlier commands of the line will create.
"""

import glob
import os
import time
from collections import defaultdict
from collections.abc import Iterator
from fnmatch import fnmatchcase

from synapse_git.base import files, repo_paths
from synapse_hub.shell.model.command import joined
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS, Budget, Limit

# The time that one command line may spend on wildcards, directory walks and regular expressions. Any result that is not
# ready by then counts as unknown.
_SEARCH_CPU_S = 1.0
_SEARCH_S = 3.0
_MAX_LINKS = 20


class OutOfTime(Exception):
    """The command line has used up its time for searches."""


class Disk:
    """The real file system, plus the changes that one command line has made so far. Paths are absolute.

    The ``add`` and ``remove`` methods only record a change in memory.

    Attributes:
        uncertain: an earlier command may have created files that are not recorded here.
        made_from: for each file that the line writes, the files that its content is derived from.
        moved: the new paths of the files and directories that the line moves.
        new_checkouts: the top directories of the checkouts that the line creates.
        originals: for each worktree that ``synapse-git new`` creates, the checkout that it is created from.
        starts: for each of those worktrees, the revision that it starts at.
    """

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self.uncertain = False
        self.made_from: dict[str, frozenset[str]] = {}
        # For each path that the line copies or moves something to: where that content is before the line runs.
        self._copies: dict[str, str] = {}
        self.moved = set[str]()
        self._backups: dict[str, str] = {}
        self.new_checkouts: tuple[str, ...] = ()
        self.originals: dict[str, str] = {}
        self.starts: dict[str, str] = {}
        self._directories = set[str]()
        self._new_names_by_directory = defaultdict[str, set[str]](set)
        self._removed = set[str]()
        self._links: dict[str, str] = {}
        self._search_began: tuple[float, float] | None = None
        self._temporaries = 0

    def add(self, path: str, *, directory: bool = False) -> None:
        """Record that the line creates ``path``, and any missing parent directories."""
        if directory:
            self._directories.add(path)
        parent, name = os.path.split(path)
        while name and name not in self._new_names_by_directory[parent]:
            self._new_names_by_directory[parent].add(name)
            if not os.path.isdir(parent):
                self._directories.add(parent)
                parent, name = os.path.split(parent)

    def add_link(self, path: str, target: str) -> None:
        self.add(path)
        self._links[path] = target

    def add_copy(self, path: str, source: str) -> None:
        self._copies[path] = self.before_line(source)

    def add_move(self, path: str, source: str) -> None:
        self.add_copy(path, source)
        self.moved.add(path)

    def is_moved(self, path: str) -> bool:
        """Return true if the line moves something to ``path``, or to a directory above it."""
        return not self.moved.isdisjoint(repo_paths.upwards(path))

    def before_line(self, path: str) -> str:
        """Return where the content of ``path`` is before the line runs.

        After ``mv old new``, that is ``old/a.py`` for ``new/a.py``. A path that already exists, or that the line
        neither moves nor copies anything to, is returned unchanged.
        """
        for copy in repo_paths.upwards(path):
            if copy in self._copies and not os.path.lexists(path):
                return self._copies[copy] + path[len(copy) :]
        return path

    def remove(self, path: str) -> None:
        self._removed.add(path)

    def has_backup(self, path: str) -> bool:
        """Return true if the line has made a copy beside ``path``, such as ``.env.bak``, that still exists."""
        return path in self._backups and self._backups[path] not in self._removed

    def add_backup(self, path: str, copy: str) -> None:
        self._backups[path] = copy
        self._removed.discard(copy)

    def passes(self, test: str, path: str) -> bool | None:
        """Predict the result of ``test -e``, ``test -f`` or ``test -d``.

        Return None for any other test, or if the line may have changed the result.
        """
        probe = {"-e": os.path.exists, "-f": os.path.isfile, "-d": os.path.isdir}.get(test)
        if not probe or not path or self.is_new(path) or not self._removed.isdisjoint(repo_paths.upwards(path)):
            return None
        return probe(path) or (None if self.uncertain else False)

    def add_temporary(self, template: str, *, directory: bool) -> str:
        """Record a file or directory that ``mktemp`` creates, and return an invented path for it."""
        self._temporaries += 1
        path = f"{template}{self._temporaries}"
        self.add(path, directory=directory)
        return path

    def is_new(self, path: str) -> bool:
        """Return true if the line writes ``path``."""
        parent, name = os.path.split(path)
        return name in self._new_names_by_directory.get(parent, ())

    def exists(self, path: str) -> bool:
        return self.is_new(path) or os.path.lexists(path)

    def is_directory(self, path: str) -> bool:
        path = self.followed(path)
        return path in self._directories or os.path.isdir(path)

    def is_link(self, path: str) -> bool:
        return path in self._links or os.path.islink(path)

    def followed(self, path: str) -> str:
        """Resolve those symbolic links in ``path`` that the line creates."""
        for _ in range(_MAX_LINKS):
            link = next((one for one in repo_paths.upwards(path) if one in self._links), None) if self._links else None
            if link is None:
                break
            path = self._links[link] + path[len(link) :]
        return path

    def path(self, directory: str, word: str | None) -> str:
        """Return the absolute path that ``word`` means to a program in ``directory``, or '' if it is unknown.

        With a trailing slash, as in ``link/``, a symbolic link stands for its target.
        """
        # Without arguments, this only checks the line's limit on CPU time.
        self._budget.spend()
        if not word or len(word) > MAX_PATH_CHARACTERS or not (directory or word.startswith("/")):
            return ""
        parts = word.split("/")
        full = joined(directory, word)
        if ".." in parts:
            full = "/" if word.startswith("/") else directory
            # The kernel follows a link before it applies `..`, so `link/..` is the parent of the link's target.
            for part in parts:
                full = joined(os.path.realpath(self.followed(full)) if part == ".." else full, part)
        if self._links:
            full = os.path.join(self.followed(os.path.dirname(full)), os.path.basename(full))
        if word.endswith(("/", "/.")) and self.is_link(full):
            return os.path.realpath(self.followed(full))
        return full

    def check_time(self) -> None:
        """Raise OutOfTime if the line has used up its time for searches. The first call starts the timer."""
        now, cpu = time.monotonic(), time.thread_time()
        self._search_began = began, cpu_began = self._search_began or (now, cpu)
        if now - began > _SEARCH_S or cpu - cpu_began > _SEARCH_CPU_S:
            raise OutOfTime

    def names(self, directory: str) -> list[str]:
        """Return the sorted entries of a directory, including those that the line creates. Raises: OutOfTime."""
        self.check_time()
        directory = self.followed(directory)
        found = set(self._new_names_by_directory.get(directory, ()))
        found.update(files.names_in(directory))
        return sorted(found)

    def matches(self, directory: str, pattern: str, *, hidden: bool) -> list[str]:
        """Expand a wildcard. ``**`` is recursive, as in zsh. If ``hidden`` is true, wildcards match dot files too.

        Raises: OutOfTime, TooComplex.
        """
        Limit.WILDCARD.check(len(pattern))
        first, *rest = pattern.split("/")
        paths = list(self._match_component(directory, "", first, last=not rest, hidden=hidden)) if first else ["/"]
        for index, part in enumerate(rest, 1):
            last = index == len(rest)
            paths = [*self._match_component(directory, start, part, last=last, hidden=hidden) for start in paths]
        return sorted(filter(None, paths))

    def _match_component(self, directory: str, start: str, part: str, *, last: bool, hidden: bool) -> Iterator[str]:
        """Yield the paths below ``start`` that match ``part``, one component of a wildcard.

        Unless the component is the ``last``, only directories match, and their paths end in a slash.
        """
        self.check_time()
        full = joined(directory, start)
        if not part:
            yield start
            return
        if glob.has_magic(part):
            pattern = part.replace("[^", "[!")
            visible = (name for name in self.names(full) if hidden or part[0] == "." or name[0] != ".")
            names = [name for name in visible if fnmatchcase(name, pattern)]
        else:
            names = [part] if self.exists(self.followed(joined(full, part))) else []
        if last:
            yield from (start + name for name in names)
        elif part == "**":
            yield start
            for name in names:
                if self.is_directory(joined(full, name)) and not self.is_link(joined(full, name)):
                    yield from self._match_component(directory, f"{start}{name}/", part, last=False, hidden=hidden)
        else:
            yield from (f"{start}{name}/" for name in names if self.is_directory(joined(full, name)))
