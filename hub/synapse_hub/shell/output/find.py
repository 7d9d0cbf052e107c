"""Which files a ``find`` command reaches. The program is not run: its common tests are evaluated here."""

from __future__ import annotations

import math
import operator
import os
import re
import stat
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_hub.shell.launchers.wrappers import for_each
from synapse_hub.shell.model import regex
from synapse_hub.shell.model.command import Word, joined
from synapse_hub.shell.model.disk import Disk, OutOfTime
from synapse_hub.shell.model.limits import Limit

_MAX_FOUND = 2000
_MAX_QUERY_WORDS = 200
_EXECUTING = ("-exec", "-execdir", "-ok", "-okdir")
_BY_PATTERN = ("-name", "-iname", "-path", "-ipath", "-wholename")
_SECONDS = {"-mmin": 60, "-mtime": 86_400}
_VALUED = (*_BY_PATTERN, *_SECONDS, "-type", "-maxdepth", "-mindepth", "-size", "-newer", "-regex")
_BYTES = {"": 512, "c": 1, "k": 1 << 10, "M": 1 << 20, "G": 1 << 30}
_TYPES = {"f": stat.S_IFREG, "d": stat.S_IFDIR, "l": stat.S_IFLNK}
_BASIC_SPELLING = {"+": r"\+", "?": r"\?", r"\+": "+", r"\?": "?"}
_OR = ("-o", "-or")


class Search(NamedTuple):
    """``starts``: the paths to search. ``query``: the expression, with ``-print`` for each action; None if unknown.

    ``actions``: each with its own words.
    """

    starts: list[str]
    query: list[str] | None
    actions: list[list[Word]]


@dataclass
class _Entry:
    """``path``: as ``find`` prints it. ``kind``: the file type of `stat`. The actions set the last two."""

    path: str
    full: str
    kind: int
    depth: int
    is_printed: bool = False
    is_pruned: bool = False


_Test = Callable[[_Entry], bool]


class _Unsupported(Exception):
    """The expression has another test, or an error."""


def search(words: list[Word]) -> Search:
    rest = deque(words[2:] if words[1:2] == ["-P"] else words[1:])
    starts: list[Word] = []
    while rest and not (rest[0] or "").startswith(("-", "(", "!")):
        starts.append(rest.popleft())
    query: list[Word] = []
    actions: list[list[Word]] = []
    remaining = iter(rest)
    for word in remaining:
        if word in ("-delete", "-print", "-print0", *_EXECUTING):
            action: list[Word] = [word]
            while word in _EXECUTING and action[-1] != ";" and action[-2:] != ["{}", "+"]:
                action.append(next(remaining, ";"))
            actions.append(action)
            Limit.FIND_ACTIONS.check(len(actions))
            query += ["-depth", "-print"] if word == "-delete" else ["-print"]
        else:
            query += [word, next(remaining, None)] if word in _VALUED else [word]
    # Whether a later action is reached depends on the status of a command before it.
    conditional = any(action[0] in _EXECUTING for action in actions[:-1])
    branching = len(actions) > 1 and not {*_OR}.isdisjoint(query)
    if None in (*starts, *query) or conditional or branching or len(query) > _MAX_QUERY_WORDS:
        return Search([], None, actions)
    if not actions:
        query = ["(", *query, ")", "-print"] if query else ["-print"]
    return Search([*map(str, starts)] or ["."], [*map(str, query)], actions)


def found_by(asked: Search, directory: str, disk: Disk) -> list[Word]:
    """The paths as ``find`` prints them. A None among them stands for those that are not known. Raises: TooComplex."""
    if asked.query is None or not os.path.isdir(disk.before_line(directory)):
        return [None]
    paths: list[Word] = []
    try:
        for path in _Query(asked.query, directory, disk).walk(asked.starts):
            if len(paths) == _MAX_FOUND:
                return [*paths, None]
            paths.append(path)
    except (_Unsupported, regex.Unsupported, OutOfTime):
        return [*paths, None]
    return [*paths, None] if disk.uncertain else paths


def commands_of(action: list[Word], paths: list[Word]) -> list[list[Word]]:
    """What ``-delete`` or ``-exec`` amounts to for these paths."""
    if action[0] == "-delete":
        return [["rm", "--", *paths]] if paths else []
    if action[0] not in _EXECUTING:
        return []
    if action[-1] == "+":
        return [[*action[1:-2], *paths]] if paths else []
    return for_each(action[1:-1], "{}", paths)


class _Query:
    """A parsed expression. Raises: _Unsupported, regex.Unsupported, TooComplex."""

    def __init__(self, words: list[str], directory: str, disk: Disk) -> None:
        self._words = deque(words)
        self._directory = directory
        self._disk = disk
        self._depths = {"-mindepth": 0, "-maxdepth": 10_000}
        self._prunes = True
        self._test = self._alternatives()
        if self._words:
            raise _Unsupported

    def walk(self, starts: list[str]) -> Iterator[str]:
        """Shallow files come first, since time may run out in a directory of dependencies. Raises: OutOfTime."""
        waiting = deque[_Entry]()
        is_complete = True
        for start in filter(None, starts):
            full = os.path.join(self._directory, start)
            if not os.path.lexists(full):
                new = os.path.normpath(full)
                full = self._disk.before_line(new)
                if full != new or self._disk.is_new(new):
                    is_complete = False  # the line may put more there
            with suppress(OSError, ValueError):
                waiting.append(_Entry(start, full, stat.S_IFMT(os.lstat(full).st_mode), 0))
            waiting += self._moved_below(start)
        while waiting:
            self._disk.check_time()
            entry = waiting.popleft()
            with suppress(OSError):
                if entry.depth >= self._depths["-mindepth"]:
                    self._test(entry)
                if entry.is_printed:
                    yield entry.path
                descends = entry.depth < self._depths["-maxdepth"] and not (entry.is_pruned and self._prunes)
                if entry.kind == stat.S_IFDIR and descends:
                    waiting += _children(entry)
        if not is_complete:
            raise _Unsupported

    def _moved_below(self, start: str) -> Iterator[_Entry]:
        """Find what the line moves into ``start`` from elsewhere. Raises: OutOfTime."""
        top = joined(self._directory, start)
        for new in sorted(self._disk.moved):
            self._disk.check_time()
            if not new.startswith(f"{top}/"):
                continue
            present = self._disk.before_line(new)
            inner = new.removeprefix(f"{top}/")
            depth = inner.count("/") + 1
            if depth <= self._depths["-maxdepth"] and not repo_paths.covers(top, present):
                with suppress(OSError, ValueError):
                    yield _Entry(os.path.join(start, inner), present, stat.S_IFMT(os.lstat(present).st_mode), depth)

    def _alternatives(self) -> _Test:
        branches: list[list[_Test]] = [[]]
        while self._words and self._words[0] != ")":
            if self._words[0] in _OR:
                self._words.popleft()
                branches.append([])
            else:
                branches[-1].append(self._term())
        if not all(branches):
            raise _Unsupported
        return lambda entry: any(all(test(entry) for test in branch) for branch in branches)

    def _term(self) -> _Test:
        word = self._words.popleft() if self._words else ""
        match word:
            case "-a" | "-and":
                return self._term()
            case "!" | "-not":
                negated = self._term()
                return lambda entry: not negated(entry)
            case "(":
                group = self._alternatives()
                if not self._words:
                    raise _Unsupported
                self._words.popleft()
                return group
            case "-depth":
                self._prunes = False
                return lambda _: True
            case "-maxdepth" | "-mindepth" if re.fullmatch(r"\d{1,4}", self._words[0]):
                self._depths[word] = int(self._words.popleft())
                return lambda _: True
            case "-newer":
                return _newer_than(os.path.join(self._directory, self._words.popleft()))
            case "-regex":
                return _matching(self._words.popleft(), self._disk)
            case _ if word in _VALUED:
                return _comparison(word, self._words.popleft())
            case _ if word in _PLAIN:
                return _PLAIN[word]
        raise _Unsupported


def _comparison(test: str, value: str) -> _Test:
    if test in _BY_PATTERN and not re.search(r"\\|\[:", value):
        Limit.WILDCARD.check(len(value))
        fold = str.lower if test.startswith("-i") else str
        pattern = fold(value).replace("[^", "[!")
        if test.endswith("path") or test == "-wholename":
            return lambda entry: fnmatchcase(fold(entry.path), pattern)
        return lambda entry: fnmatchcase(fold(entry.path.rstrip("/").rpartition("/")[2]), pattern)
    if test == "-type" and value in _TYPES:
        return lambda entry: entry.kind == _TYPES[value]
    if test in _SECONDS and re.fullmatch(r"[-+]\d{1,6}", value):
        # -mtime drops the fraction of a day, so +1 means two days or more.
        units = int(value[1:]) + (test == "-mtime" and value[0] == "+")
        limit = time.time() - units * _SECONDS[test]
        return lambda entry: (os.lstat(entry.full).st_mtime < limit) == (value[0] == "+")
    if test == "-size" and (size := re.fullmatch(r"([-+]?)(\d{1,12})([ckMG]?)", value)):
        compare = {"-": operator.lt, "+": operator.gt, "": operator.eq}[size[1]]
        return lambda entry: compare(math.ceil(os.lstat(entry.full).st_size / _BYTES[size[3]]), int(size[2]))
    raise _Unsupported


def _newer_than(reference: str) -> _Test:
    try:
        limit = os.lstat(reference).st_mtime_ns
    except (OSError, ValueError):
        raise _Unsupported from None
    return lambda entry: os.lstat(entry.full).st_mtime_ns > limit


def _matching(pattern: str, disk: Disk) -> _Test:
    """GNU's default syntax is the basic one, but for ``+`` and ``?``, which are operators without a backslash."""
    Limit.WILDCARD.check(len(pattern))
    basic = re.sub(r"\[[^]]*\]|\\.|[+?]", lambda symbol: _BASIC_SPELLING.get(symbol[0], symbol[0]), pattern)
    whole = regex.Regex(rf"^\({basic}\)$", disk.check_time, extended=False)
    return lambda entry: whole.occurs_in(entry.path)


def _children(parent: _Entry) -> Iterator[_Entry]:
    prefix = parent.path if parent.path.endswith("/") else f"{parent.path}/"
    with os.scandir(parent.full) as listing:
        for child in listing:
            if child.is_symlink():
                kind = stat.S_IFLNK
            else:
                kind = stat.S_IFDIR if child.is_dir() else stat.S_IFREG if child.is_file() else 0
            yield _Entry(prefix + child.name, child.path, kind, parent.depth + 1)


def _is_empty(entry: _Entry) -> bool:
    if entry.kind == stat.S_IFDIR:
        return not os.listdir(entry.full)
    return entry.kind == stat.S_IFREG and not os.lstat(entry.full).st_size


def _print(entry: _Entry) -> bool:
    entry.is_printed = True
    return True


def _prune(entry: _Entry) -> bool:
    entry.is_pruned = True
    return True


_PLAIN: dict[str, _Test] = {"-empty": _is_empty, "-print": _print, "-prune": _prune}
