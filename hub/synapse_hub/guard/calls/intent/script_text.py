"""Guess from the text of a script, in any language, whether it writes files and which ones.

Agents often edit files with short scripts, such as ``python -c "…"``. These heuristics help to attribute a change to
such a script without running it.
"""

import os
import re
from itertools import islice

_QUOTES = re.compile(r"[\"'`\n]")
_PATH = re.compile(r"[^\s()\[\]{}<>=;:,*?|\\]{1,255}")
_EXTENSION = re.compile(r"[^/]\.[A-Za-z]\w{0,7}$")
# Captures the path in calls such as `open("a.py", "w")` and `Path("a.py")`.
_OPENED = re.compile(r"(?:open|Path|FileSync|File\.(?:read|write))\(\s*['\"`]([^'\"`\n{}$]{1,255})['\"`]\s*[,)]")
_WRITING = re.compile(
    r"(?<!stdout\.)(?<!stderr\.)write|dump\(|save|appendFile|put_contents|inplace|to_csv|to_json|file\s?="
    r"|unlink|os\.re(move|place)|rename|shutil|rmSync|copyFile|truncate|touch"
    r"|, ?['\"](?:[wax]b?|r\+|>>?)['\"]"  # the mode of an open file
    r"|\s>>?\s?[\w$/.\"']{1,255}[./]\w|\bsed\b|\btee\b",  # in a shell script
    re.IGNORECASE,
)
# Matches a search for files, or a path that is built from a stem and an extension, as in `f"{name}.py"`.
_SEARCHING = re.compile(
    r"glob(?!al)|\bwalk|iterdir|listdir|scandir|readdir|ls-files|(['\"`}]|%s)\.[A-Za-z]\w{0,7}['\"`]"
)
_STARTING = re.compile(r"subprocess|child_process|\bsystem\b|\bpopen\b|\bspawn|\bexec(File)?(Sync)?\(")
# Every match of `_STARTING` contains one of these words. Searching for them first is many times faster.
_STARTING_WORDS = ("process", "system", "popen", "spawn", "exec")
_STRING = re.compile(r"'[^'\n]{0,500}'|\"[^\"\n]{0,500}\"")
# A string literal, up to the end of its line or of the script if it is not closed.
_LITERAL = re.compile(
    r"""(?P<long>'''|"{3}|`)(?:\\.|(?!(?P=long)).)*+(?P=long)?|(?P<short>['"])(?:\\.|(?!(?P=short))[^\n])*+(?P=short)?""",
    re.DOTALL,
)
# Matches a file that is opened only for reading, as in `open("a.py")` or `Path("a.py").read_text()`.
_ONLY_READ = re.compile(
    r"""(?:open|readFileSync)\(['"][^'"\n]{1,255}['"](?:, ?(?:encoding=)?['"](?:rb?|utf-?8)['"])?\)(?!\.write)"""
    r"""|Path\(['"][^'"\n]{1,255}['"]\)\.read_"""
)
_CALL = re.compile(r"(\w{1,40})\s{0,2}\(")
# Matches a call at the start of a statement, where its result is not used.
_CALL_STATEMENT = re.compile(r"(?:^|[;:{]|=>|\bawait\b)[ \t]{0,80}([\w.]{1,80})\(", re.MULTILINE)
_OUTPUT = re.compile(r"p?print|console\.\w+|(sys|process)\.std(out|err)\.write|assert(\.\w+)?|sys\.path\.\w+|if|for")
_GENERATING = re.compile(r"(?:\b|_)(re)?(build|gen|update|fix|main|run|make|create|sync|migrate|export)\w{0,40}\(")
_SHOWING = re.compile(r"\b(p?print|console\.|stdout\.write|assert)")
_PRINTING = frozenset({"print", "log"})
_CONVERTING = frozenset({"repr", "str", "len", "dir", "type", "list", "sorted", "dumps", "stringify", "loads", "parse"})
_READING = frozenset({"open", "Path", "read", "read_text", "readFileSync", "load", "require", "getsource", "signature"})
_SEARCHING_TEXT = frozenset({"count", "find", "index", "includes", "split", "splitlines", "findall", "search"})
_HARMLESS = _PRINTING | _CONVERTING | _READING | _SEARCHING_TEXT
# The maximum number of a script's paths that are kept, and that are looked up on disk.
_MAX_PATHS = 5000
_MAX_LOOKUPS = 200


def code_of(script: str) -> str:
    """Return the script with its multi-line strings emptied.

    Such a string is text that the script writes to a file, so the paths and calls in it are not the script's own. A
    string is kept if the script splits it into a list. All strings are kept if the script starts other programs.
    """

    def emptied(literal: re.Match[str]) -> str:
        is_list = script.startswith((".split", ".strip().split", ".trim().split"), literal.end())
        return "''" if literal["long"] and "\n" in literal[0] and not is_list else literal[0]

    code = _LITERAL.sub(emptied, script)
    return script if starts_programs(code) else code


def without_reads(script: str) -> str:
    """Return the script without the calls that open a named file only to read it."""
    return _ONLY_READ.sub("", script)


def can_write(script: str) -> bool:
    """Return true if the script's own code seems to write files.

    Otherwise its text does not end up in any file, whatever the modules that it calls may do.
    """
    return bool(_WRITING.search(script))


def only_prints(script: str) -> bool:
    """Return true if the script only reads and prints, like ``import click; print(click.__file__)``."""
    called = set(_CALL.findall(_STRING.sub("", script)))
    return _HARMLESS.issuperset(called) and not _PRINTING.isdisjoint(called) and not can_write(script)


def is_probe(script: str) -> bool:
    """Return true if the script only computes, checks and prints values."""
    code = _LITERAL.sub("''", script)
    # A call whose result is not used may be made for a side effect, such as writing a file.
    for_effect = (name for name in _CALL_STATEMENT.findall(code) if not _OUTPUT.fullmatch(name))
    shows_something = bool(_SHOWING.search(code))
    return shows_something and not (
        any(for_effect) or _GENERATING.search(code) or can_write(script) or starts_programs(script)
    )


def searches(script: str) -> bool:
    """Return true if the script may write files whose full names are not in its text."""
    return bool(_SEARCHING.search(script))


def starts_programs(script: str) -> bool:
    return any(word in script for word in _STARTING_WORDS) and bool(_STARTING.search(script))


def possible_paths(script: str) -> list[str]:
    """List the quoted texts that could be paths, and the words within quoted texts that have a file extension."""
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
    """Return the paths in the script that are existing files, or files that the script may be about to create.

    ``paths`` is the result of `possible_paths`.
    """
    named = {path for path in opened_files(script) if not os.path.isdir(os.path.join(directory, path))}
    likely_first = sorted(paths, key=lambda path: not _is_file_name(path))
    for path in likely_first[:_MAX_LOOKUPS]:
        full = os.path.join(directory, path)
        if os.path.isfile(full) or ("/" in path and _is_file_name(path) and os.path.isdir(os.path.dirname(full))):
            named.add(path)
    return named


def _is_file_name(word: str) -> bool:
    return bool(_PATH.fullmatch(word) and _EXTENSION.search(word))
