"""What can be told from the text of a script, in any language, without running it."""

from __future__ import annotations

import os
import re
from itertools import islice

_QUOTES = re.compile(r"[\"'`\n]")
_PATH = re.compile(r"[^\s()\[\]{}<>=;:,*?|\\]{1,255}")
_EXTENSION = re.compile(r"[^/]\.[A-Za-z]\w{0,7}$")
_OPENED = re.compile(r"(?:open|Path|FileSync|File\.(?:read|write))\(\s*['\"`]([^'\"`\n{}$]{1,255})['\"`]\s*[,)]")
_WRITING = re.compile(
    r"(?<!stdout\.)(?<!stderr\.)write|dump\(|save|appendFile|put_contents|inplace|to_csv|to_json|file\s?="
    r"|unlink|os\.re(move|place)|rename|shutil|rmSync|copyFile|truncate|touch"
    r"|, ?['\"](?:[wax]b?|r\+|>>?)['\"]"  # the mode of an open file
    r"|\s>>?\s?[\w$/.\"']{1,255}[./]\w|\bsed\b|\btee\b",  # in a shell script
    re.IGNORECASE,
)
# A search for files, or a path that is put together from a stem and an extension.
_SEARCHING = re.compile(
    r"glob(?!al)|\bwalk|iterdir|listdir|scandir|readdir|ls-files|(['\"`}]|%s)\.[A-Za-z]\w{0,7}['\"`]"
)
_STARTING = re.compile(r"subprocess|child_process|\bsystem\b|\bpopen\b|\bspawn|\bexec(File)?(Sync)?\(")
# Each match has one of these. A plain search for them is many times faster.
_STARTING_WORDS = ("process", "system", "popen", "spawn", "exec")
_STRING = re.compile(r"'[^'\n]{0,500}'|\"[^\"\n]{0,500}\"")
# A string literal, up to the end of its line or of the script if it is not closed.
_LITERAL = re.compile(
    r"""(?P<long>'''|"{3}|`)(?:\\.|(?!(?P=long)).)*+(?P=long)?|(?P<short>['"])(?:\\.|(?!(?P=short))[^\n])*+(?P=short)?""",
    re.DOTALL,
)
_ONLY_READ = re.compile(
    r"""(?:open|readFileSync)\(['"][^'"\n]{1,255}['"](?:, ?(?:encoding=)?['"](?:rb?|utf-?8)['"])?\)(?!\.write)"""
    r"""|Path\(['"][^'"\n]{1,255}['"]\)\.read_"""
)
_CALL = re.compile(r"(\w{1,40})\s{0,2}\(")
_CALL_STATEMENT = re.compile(r"(?:^|[;:{]|=>|\bawait\b)[ \t]{0,80}([\w.]{1,80})\(", re.MULTILINE)
_OUTPUT = re.compile(r"p?print|console\.\w+|(sys|process)\.std(out|err)\.write|assert(\.\w+)?|sys\.path\.\w+|if|for")
_GENERATING = re.compile(r"(?:\b|_)(re)?(build|gen|update|fix|main|run|make|create|sync|migrate|export)\w{0,40}\(")
_SHOWING = re.compile(r"\b(p?print|console\.|stdout\.write|assert)")
_PRINTING = frozenset({"print", "log"})
_CONVERTING = frozenset({"repr", "str", "len", "dir", "type", "list", "sorted", "dumps", "stringify", "loads", "parse"})
_READING = frozenset({"open", "Path", "read", "read_text", "readFileSync", "load", "require", "getsource", "signature"})
_SEARCHING_TEXT = frozenset({"count", "find", "index", "includes", "split", "splitlines", "findall", "search"})
_HARMLESS = _PRINTING | _CONVERTING | _READING | _SEARCHING_TEXT
# Limits on the paths that are kept of one script, and on those that are looked up on the disk.
_MAX_PATHS = 5000
_MAX_LOOKUPS = 200


def code_of(script: str) -> str:
    """Without the strings of several lines, which are what it writes: their paths and calls are not its own."""

    def emptied(literal: re.Match[str]) -> str:
        is_list = script.startswith((".split", ".strip().split", ".trim().split"), literal.end())
        return "''" if literal["long"] and "\n" in literal[0] and not is_list else literal[0]

    code = _LITERAL.sub(emptied, script)
    return script if starts_programs(code) else code


def without_reads(script: str) -> str:
    """Without the places where it opens a file by name only to read it."""
    return _ONLY_READ.sub("", script)


def can_write(script: str) -> bool:
    """Does it write files by itself? If not, its text is in no file, whatever the modules do that it calls."""
    return bool(_WRITING.search(script))


def only_prints(script: str) -> bool:
    """Such as ``import click; print(click.__file__)``."""
    called = set(_CALL.findall(_STRING.sub("", script)))
    return _HARMLESS.issuperset(called) and not _PRINTING.isdisjoint(called) and not can_write(script)


def is_probe(script: str) -> bool:
    """Does it only compute, check and print values? A call whose result it does not use may be made for its effect."""
    code = _LITERAL.sub("''", script)
    for_effect = (name for name in _CALL_STATEMENT.findall(code) if not _OUTPUT.fullmatch(name))
    shows_something = bool(_SHOWING.search(code))
    return shows_something and not (
        any(for_effect) or _GENERATING.search(code) or can_write(script) or starts_programs(script)
    )


def searches(script: str) -> bool:
    """May it write files whose names it does not have?"""
    return bool(_SEARCHING.search(script))


def starts_programs(script: str) -> bool:
    return any(word in script for word in _STARTING_WORDS) and bool(_STARTING.search(script))


def possible_paths(script: str) -> list[str]:
    """Each text between quotes that can be a path, and each word in one that has an extension."""
    paths: dict[str, None] = {}
    for quoted in dict.fromkeys(part.strip("\\ ") for part in _QUOTES.split(script) if len(part) < 2000):
        if _PATH.fullmatch(quoted.replace(" ", "_")):
            paths[quoted] = None
        if " " in quoted:
            paths.update(dict.fromkeys(word for word in quoted.split() if _is_file_name(word)))
    return [*islice(paths, _MAX_PATHS)]


def opened_files(script: str) -> set[str]:
    return set(_OPENED.findall(script))


def named_files(script: str, paths: list[str], directory: str) -> set[str]:
    """Those of its `possible_paths` that are files, or that it is about to make."""
    named = {path for path in opened_files(script) if not os.path.isdir(os.path.join(directory, path))}
    likely_first = sorted(paths, key=lambda path: not _is_file_name(path))
    for path in likely_first[:_MAX_LOOKUPS]:
        full = os.path.join(directory, path)
        if os.path.isfile(full) or ("/" in path and _is_file_name(path) and os.path.isdir(os.path.dirname(full))):
            named.add(path)
    return named


def _is_file_name(word: str) -> bool:
    return bool(_PATH.fullmatch(word) and _EXTENSION.search(word))
