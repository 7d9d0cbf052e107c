"""The file system as a command will find it: what is there now, and what earlier commands of the line make."""

from __future__ import annotations

import glob
import os
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from fnmatch import fnmatchcase

from synapse_hub.shell.model.command import joined
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS, Budget, Limit

# The time that one line may spend on wildcards, walks and regular expressions. What is not found by then is unknown.
_SEARCH_CPU_S = 1.0
_SEARCH_S = 3.0
_MAX_LINKS = 20


class OutOfTime(Exception):
    """A search has used up the line's time."""


class Disk:
    """Paths are absolute.

    ``uncertain``: an earlier command may have made files that are not known. ``made_from``: for a file that the line
    writes, the files that its content is derived from. ``new_checkouts``: the tops of checkouts that the line makes.
    ``originals``: for those of ``synapse-git new``, the checkouts that they are made from. ``starts``: the
    revisions at which they begin. ``moved``: the new paths of what the line moves.
    """

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self.uncertain = False
        self.made_from: dict[str, frozenset[str]] = {}
        self._copies: dict[str, str] = {}
        self.moved = set[str]()
        self._backups: dict[str, str] = {}
        self.new_checkouts: tuple[str, ...] = ()
        self.originals: dict[str, str] = {}
        self.starts: dict[str, str] = {}
        self._directories = set[str]()
        self._names = defaultdict[str, set[str]](set)
        self._removed = set[str]()
        self._links: dict[str, str] = {}
        self._search_began: tuple[float, float] | None = None
        self._temporaries = 0

    def add(self, path: str, *, directory: bool = False) -> None:
        if directory:
            self._directories.add(path)
        parent, name = os.path.split(path)
        while name and name not in self._names[parent]:
            self._names[parent].add(name)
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
        """Does the line move something to ``path``, or to a directory above it?"""
        return not self.moved.isdisjoint(_upwards(path))

    def before_line(self, path: str) -> str:
        """Find the present place of what the line moves or copies to the new ``path``. Any other path stays."""
        for copy in _upwards(path):
            if copy in self._copies and not os.path.lexists(path):
                return self._copies[copy] + path[len(copy) :]
        return path

    def remove(self, path: str) -> None:
        self._removed.add(path)

    def has_backup(self, path: str) -> bool:
        """Has the line put a copy beside it, such as ``.env.bak``, that is still there?"""
        return path in self._backups and self._backups[path] not in self._removed

    def add_backup(self, path: str, copy: str) -> None:
        self._backups[path] = copy
        self._removed.discard(copy)

    def passes(self, test: str, path: str) -> bool | None:
        """The result of ``test -e``, ``-f`` or ``-d``; None if it is another test, or the line may have changed it."""
        probe = {"-e": os.path.exists, "-f": os.path.isfile, "-d": os.path.isdir}.get(test)
        if not probe or not path or self.is_new(path) or not self._removed.isdisjoint(_upwards(path)):
            return None
        return probe(path) or (None if self.uncertain else False)

    def add_temporary(self, template: str, *, directory: bool) -> str:
        """A made-up name for what ``mktemp`` makes."""
        self._temporaries += 1
        path = f"{template}{self._temporaries}"
        self.add(path, directory=directory)
        return path

    def is_new(self, path: str) -> bool:
        """Does the line write it?"""
        parent, name = os.path.split(path)
        return name in self._names.get(parent, ())

    def exists(self, path: str) -> bool:
        return self.is_new(path) or os.path.lexists(path)

    def is_directory(self, path: str) -> bool:
        path = self.followed(path)
        return path in self._directories or os.path.isdir(path)

    def is_link(self, path: str) -> bool:
        return path in self._links or os.path.islink(path)

    def followed(self, path: str) -> str:
        """``path`` with the links resolved that the line makes."""
        for _ in range(_MAX_LINKS):
            link = next((one for one in _upwards(path) if one in self._links), None) if self._links else None
            if link is None:
                break
            path = self._links[link] + path[len(link) :]
        return path

    def path(self, directory: str, word: str | None) -> str:
        """What a program in ``directory`` means by ``word``; '' if unknown. ``link/`` is the target of the link."""
        self._budget.spend()
        if not word or len(word) > MAX_PATH_CHARACTERS or not (directory or word.startswith("/")):
            return ""
        parts = word.split("/")
        full = joined(directory, word)
        if ".." in parts:
            full = "/" if word.startswith("/") else directory
            for part in parts:  # the kernel follows links before it goes up
                full = joined(os.path.realpath(self.followed(full)) if part == ".." else full, part)
        if self._links:
            full = os.path.join(self.followed(os.path.dirname(full)), os.path.basename(full))
        if word.endswith(("/", "/.")) and self.is_link(full):
            return os.path.realpath(self.followed(full))
        return full

    def check_time(self) -> None:
        """Raises: OutOfTime."""
        now, cpu = time.monotonic(), time.thread_time()
        self._search_began = began, cpu_began = self._search_began or (now, cpu)
        if now - began > _SEARCH_S or cpu - cpu_began > _SEARCH_CPU_S:
            raise OutOfTime

    def names(self, directory: str) -> list[str]:
        """The sorted entries of a directory. Raises: OutOfTime."""
        self.check_time()
        directory = self.followed(directory)
        found = set(self._names.get(directory, ()))
        with suppress(OSError):
            found.update(os.listdir(directory))
        return sorted(found)

    def matches(self, directory: str, pattern: str, *, hidden: bool) -> list[str]:
        """Expand a wildcard. ``**`` is recursive, as in zsh. ``hidden``: it matches dot files.

        Raises: OutOfTime, TooComplex.
        """
        Limit.WILDCARD.check(len(pattern))
        first, *rest = pattern.split("/")
        found = list(self._step(directory, "", first, last=not rest, hidden=hidden)) if first else ["/"]
        for at, part in enumerate(rest, 1):
            last = at == len(rest)
            found = [path for start in found for path in self._step(directory, start, part, last=last, hidden=hidden)]
        return sorted(filter(None, found))

    def _step(self, directory: str, start: str, part: str, *, last: bool, hidden: bool) -> Iterator[str]:
        """The matches of one component below ``start``. All but the ``last`` are directories, and end in a slash."""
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
                    yield from self._step(directory, f"{start}{name}/", part, last=False, hidden=hidden)
        else:
            yield from (f"{start}{name}/" for name in names if self.is_directory(joined(full, name)))


def _upwards(path: str) -> Iterator[str]:
    while path:
        yield path
        path = path.rpartition("/")[0]
