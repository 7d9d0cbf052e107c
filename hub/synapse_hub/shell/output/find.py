"""Predict which files a ``find`` command selects, without running it.

To check ``find . -name '*.py' -delete``, the guard must know which files would be deleted. `search` parses the command,
`found_by` evaluates its common tests against the disk, and `commands_of` turns its actions into ordinary commands. "The
line" is the shell command line that the ``find`` is part of.
"""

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
_EXEC_ACTIONS = ("-exec", "-execdir", "-ok", "-okdir")
_PATTERN_TESTS = ("-name", "-iname", "-path", "-ipath", "-wholename")
_SECONDS_PER_UNIT = {"-mmin": 60, "-mtime": 86_400}
_VALUED = (*_PATTERN_TESTS, *_SECONDS_PER_UNIT, "-type", "-maxdepth", "-mindepth", "-size", "-newer", "-regex")
_BYTES_PER_UNIT = {"": 512, "c": 1, "k": 1 << 10, "M": 1 << 20, "G": 1 << 30}
_TYPES = {"f": stat.S_IFREG, "d": stat.S_IFDIR, "l": stat.S_IFLNK}
# The basic-syntax spelling of each symbol that ``find -regex`` spells differently.
_BASIC_SPELLING = {"+": r"\+", "?": r"\?", r"\+": "+", r"\?": "?"}
_OR = ("-o", "-or")


class Search(NamedTuple):
    """A ``find`` command, split into its parts.

    Attributes:
        starts: the paths to search.
        query: the expression, with each action replaced by ``-print``. None if it cannot be evaluated.
        actions: the words of each action, such as ``["-exec", "rm", "{}", ";"]``.
    """

    starts: list[str]
    query: list[str] | None
    actions: list[list[Word]]


@dataclass
class _Entry:
    """A file or directory that the search visits.

    Attributes:
        path: the path as ``find`` prints it.
        full: the absolute path at which the file is now.
        kind: the file type, such as `stat.S_IFDIR`.
        is_printed: set when the expression reaches ``-print`` for this entry.
        is_pruned: set when the expression reaches ``-prune`` for this entry.
    """

    path: str
    full: str
    kind: int
    depth: int
    is_printed: bool = False
    is_pruned: bool = False


_Test = Callable[[_Entry], bool]


class _Unsupported(Exception):
    """The result cannot be predicted, for example because the expression is invalid or has an unsupported test."""


def search(words: list[Word]) -> Search:
    """Split the words of a ``find`` command into its starting paths, its expression and its actions."""
    rest = deque(words[2:] if words[1:2] == ["-P"] else words[1:])
    starts: list[Word] = []
    while rest and not (rest[0] or "").startswith(("-", "(", "!")):
        starts.append(rest.popleft())
    query: list[Word] = []
    actions: list[list[Word]] = []
    remaining = iter(rest)
    for word in remaining:
        if word in ("-delete", "-print", "-print0", *_EXEC_ACTIONS):
            action: list[Word] = [word]
            while word in _EXEC_ACTIONS and action[-1] != ";" and action[-2:] != ["{}", "+"]:
                action.append(next(remaining, ";"))
            actions.append(action)
            Limit.FIND_ACTIONS.check(len(actions))
            query += ["-depth", "-print"] if word == "-delete" else ["-print"]
        else:
            query += [word, next(remaining, None)] if word in _VALUED else [word]
    # In `-exec grep -q x {} ; -delete`, only the exit status of `grep` decides whether a file is deleted.
    depends_on_exit_status = any(action[0] in _EXEC_ACTIONS for action in actions[:-1])
    # With `-o`, each action may apply to different files, but the query yields only one list of files.
    has_alternative_actions = len(actions) > 1 and not {*_OR}.isdisjoint(query)
    if None in (*starts, *query) or depends_on_exit_status or has_alternative_actions or len(query) > _MAX_QUERY_WORDS:
        return Search([], None, actions)
    if not actions:
        query = ["(", *query, ")", "-print"] if query else ["-print"]
    return Search([*map(str, starts)] or ["."], [*map(str, query)], actions)


def found_by(asked: Search, directory: str, disk: Disk) -> list[Word]:
    """Return the selected paths as ``find`` prints them. A None in the list stands for further, unknown paths.

    Raises: TooComplex.
    """
    # `before_line` says where a path's content is now, before the line moves or copies it.
    if asked.query is None or not os.path.isdir(disk.before_line(directory)):
        return [None]
    paths: list[Word] = []
    try:
        for path in _Query(asked.query, directory, disk).walk(asked.starts):
            if len(paths) == _MAX_FOUND:
                return [*paths, None]
            paths.append(path)
    except _Unsupported, regex.Unsupported, OutOfTime:
        return [*paths, None]
    # `uncertain` means that an earlier command of the line may have created files that `disk` does not know.
    return [*paths, None] if disk.uncertain else paths


def commands_of(action: list[Word], paths: list[Word]) -> list[list[Word]]:
    """Return the commands that are equivalent to applying ``-delete`` or ``-exec`` to ``paths``."""
    if action[0] == "-delete":
        return [["rm", "--", *paths]] if paths else []
    if action[0] not in _EXEC_ACTIONS:
        return []
    if action[-1] == "+":
        return [[*action[1:-2], *paths]] if paths else []
    return for_each(action[1:-1], "{}", paths)


class _Query:
    """A parsed ``find`` expression. The constructor raises _Unsupported, regex.Unsupported or TooComplex."""

    def __init__(self, words: list[str], directory: str, disk: Disk) -> None:
        self._words = deque(words)
        self._directory = directory
        self._disk = disk
        self._depths = {"-mindepth": 0, "-maxdepth": 10_000}
        self._prunes = True
        self._test = self._parse_alternatives()
        if self._words:
            raise _Unsupported

    def walk(self, starts: list[str]) -> Iterator[str]:
        """Yield the paths that the expression selects at or below ``starts``.

        The walk is breadth-first, since time may run out in a large directory of dependencies.

        Raises:
            OutOfTime: if the line's time for searches is used up.
            _Unsupported: after the last path, if there may be further, unknown paths.
        """
        pending = deque[_Entry]()
        is_complete = True
        for start in filter(None, starts):
            full = os.path.join(self._directory, start)
            if not os.path.lexists(full):
                missing_path = os.path.normpath(full)
                full = self._disk.before_line(missing_path)
                if full != missing_path or self._disk.is_new(missing_path):
                    # The line creates this starting path, and may put more files there than can be seen now.
                    is_complete = False
            with suppress(OSError, ValueError):
                pending.append(_Entry(start, full, _kind_of(full), 0))
            pending += self._moved_below(start)
        while pending:
            self._disk.check_time()
            entry = pending.popleft()
            with suppress(OSError):
                if entry.depth >= self._depths["-mindepth"]:
                    self._test(entry)
                if entry.is_printed:
                    yield entry.path
                descends = entry.depth < self._depths["-maxdepth"] and not (entry.is_pruned and self._prunes)
                if entry.kind == stat.S_IFDIR and descends:
                    pending += _children(entry)
        if not is_complete:
            raise _Unsupported

    def _moved_below(self, start: str) -> Iterator[_Entry]:
        """Yield the entries that the line moves into ``start`` from elsewhere. Raises: OutOfTime."""
        top = joined(self._directory, start)
        for new_path in sorted(self._disk.moved):
            self._disk.check_time()
            if not new_path.startswith(f"{top}/"):
                continue
            current_path = self._disk.before_line(new_path)
            relative_path = new_path.removeprefix(f"{top}/")
            depth = relative_path.count("/") + 1
            if depth <= self._depths["-maxdepth"] and not repo_paths.covers(top, current_path):
                with suppress(OSError, ValueError):
                    yield _Entry(os.path.join(start, relative_path), current_path, _kind_of(current_path), depth)

    def _parse_alternatives(self) -> _Test:
        branches: list[list[_Test]] = [[]]
        while self._words and self._words[0] != ")":
            if self._words[0] in _OR:
                self._words.popleft()
                branches.append([])
            else:
                branches[-1].append(self._parse_term())
        if not all(branches):
            raise _Unsupported
        return lambda entry: any(all(test(entry) for test in branch) for branch in branches)

    def _parse_term(self) -> _Test:
        word = self._words.popleft() if self._words else ""
        match word:
            case "-a" | "-and":
                return self._parse_term()
            case "!" | "-not":
                negated = self._parse_term()
                return lambda entry: not negated(entry)
            case "(":
                group = self._parse_alternatives()
                if not self._words:
                    raise _Unsupported
                self._words.popleft()
                return group
            case "-depth":
                # With -depth, -prune has no effect.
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
            case _ if word in _TESTS_WITHOUT_VALUE:
                return _TESTS_WITHOUT_VALUE[word]
        raise _Unsupported


def _comparison(test: str, value: str) -> _Test:
    """Compile a test that takes a value, such as ``-name '*.py'`` or ``-size +1M``. Raises: _Unsupported."""
    if test in _PATTERN_TESTS and not re.search(r"\\|\[:", value):
        Limit.WILDCARD.check(len(value))
        fold_case = str.lower if test.startswith("-i") else str
        pattern = fold_case(value).replace("[^", "[!")
        if test.endswith("path") or test == "-wholename":
            return lambda entry: fnmatchcase(fold_case(entry.path), pattern)
        return lambda entry: fnmatchcase(fold_case(entry.path.rstrip("/").rpartition("/")[2]), pattern)
    if test == "-type" and value in _TYPES:
        return lambda entry: entry.kind == _TYPES[value]
    if test in _SECONDS_PER_UNIT and re.fullmatch(r"[-+]\d{1,6}", value):
        # -mtime drops the fraction of a day, so +1 means two days or more.
        extra_day = 1 if test == "-mtime" and value[0] == "+" else 0
        units = int(value[1:]) + extra_day
        limit = time.time() - units * _SECONDS_PER_UNIT[test]
        return lambda entry: (os.lstat(entry.full).st_mtime < limit) == (value[0] == "+")
    if test == "-size" and (size := re.fullmatch(r"([-+]?)(\d{1,12})([ckMG]?)", value)):
        compare = {"-": operator.lt, "+": operator.gt, "": operator.eq}[size[1]]
        return lambda entry: compare(math.ceil(os.lstat(entry.full).st_size / _BYTES_PER_UNIT[size[3]]), int(size[2]))
    raise _Unsupported


def _newer_than(reference: str) -> _Test:
    try:
        limit = os.lstat(reference).st_mtime_ns
    except OSError, ValueError:
        raise _Unsupported from None
    return lambda entry: os.lstat(entry.full).st_mtime_ns > limit


def _matching(pattern: str, disk: Disk) -> _Test:
    """Compile a ``-regex`` test, which must match the whole path.

    GNU find uses basic regular expressions by default, except that ``+`` and ``?`` are operators without a backslash.
    """
    Limit.WILDCARD.check(len(pattern))
    basic = re.sub(r"\[[^]]*\]|\\.|[+?]", lambda symbol: _BASIC_SPELLING.get(symbol[0], symbol[0]), pattern)
    whole = regex.Regex(rf"^\({basic}\)$", disk.check_time, extended=False)
    return lambda entry: whole.occurs_in(entry.path)


def _kind_of(path: str) -> int:
    """Return the file's type, such as `stat.S_IFDIR`, without following a link. Raises: OSError, ValueError."""
    return stat.S_IFMT(os.lstat(path).st_mode)


def _children(parent: _Entry) -> Iterator[_Entry]:
    prefix = parent.path if parent.path.endswith("/") else f"{parent.path}/"
    with os.scandir(parent.full) as listing:
        for child in listing:
            if child.is_symlink():
                kind = stat.S_IFLNK
            elif child.is_dir():
                kind = stat.S_IFDIR
            else:
                kind = stat.S_IFREG if child.is_file() else 0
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


_TESTS_WITHOUT_VALUE: dict[str, _Test] = {"-empty": _is_empty, "-print": _print, "-prune": _prune}
