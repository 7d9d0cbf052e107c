"""Choose the parser for a file. Start at `source`.

Each parser is imported when it is first used.
"""

import json
import posixpath
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cached_property, lru_cache
lazy import tomllib

from synapse_git.languages import file_kinds
from synapse_git.languages.plain_text import PlainText
from synapse_git.languages.source import Mention, Source
lazy from synapse_git.languages import python_source
lazy from synapse_git.languages.python_source import PythonSource
lazy from synapse_git.languages.tree_source import TreeSource

MAX_PARSED_BYTES = 1_000_000
_MAX_CACHED = 32
_cached_parse = ContextVar[Callable[[str, bytes], Source]]("cached_parse")

_LANGUAGES = {
    **dict.fromkeys((".py", ".pyi", ".pyw"), "Python"),
    **dict.fromkeys((".js", ".jsx", ".mjs", ".cjs"), "JavaScript"),
    **dict.fromkeys((".ts", ".mts", ".cts"), "TypeScript"),
    ".tsx": "TSX",
    ".go": "Go",
    ".rs": "Rust",
    ".java": "Java",
    **dict.fromkeys((".json", ".ipynb"), "JSON"),
    ".toml": "TOML",
}
# A family is a group of languages whose files can use each other's names. A language that is not listed here is a
# family by itself.
_FAMILIES = {"TypeScript": "JavaScript", "TSX": "JavaScript", "JSON": "", "TOML": ""}
# JavaScript can import these files too, so they belong to its family.
_ASSETS = (".css", ".scss", ".sass", ".less", ".svg", ".vue", ".svelte")
# A file with one of these names is imported by the name of its directory.
_PACKAGE_FILES = ("__init__", "index", "mod")


def language(path: str) -> str:
    """Return the file's language, judged by its extension, or '' if we have no parser for it."""
    return _LANGUAGES.get(posixpath.splitext(path)[1].lower(), "")


def lacks_parser(path: str, content: bytes) -> bool:
    """Return true if the file is code that we do not parse.

    That includes very large files, and notebooks, of which we parse only the JSON around the code.
    """
    if language(path):
        return len(content) > MAX_PARSED_BYTES or path.lower().endswith(".ipynb")
    return file_kinds.is_code(path, content)


@lru_cache(4096)
def family(path: str) -> str:
    """Return the file's language family, such as "JavaScript" for a .ts file.

    Return '' if we read no names from the file, as for JSON or plain text.
    """
    if path.lower().endswith(_ASSETS):
        return "JavaScript"
    return _FAMILIES.get(language(path), language(path))


def extensions(of_family: str) -> list[str]:
    return [extension for extension in (*_LANGUAGES, *_ASSETS) if family(f"file{extension}") == of_family]


def module_name(path: str) -> str:
    """Return the last part of the name by which other files import this file.

    >>> module_name("shop/cart.py"), module_name("shop/__init__.py"), module_name("shop/cart.go")
    ('cart', 'shop', 'shop')
    """
    directory, name = posixpath.split(path)
    stem = posixpath.splitext(name)[0] if language(name) else name
    is_named_by_directory = stem in _PACKAGE_FILES or (name.endswith(".go") and directory)
    return posixpath.basename(directory) if is_named_by_directory else stem


@contextmanager
def cached() -> Iterator[None]:
    """Cache the results of `source` during the ``with`` block.

    Syntax trees are large, so the cache is dropped when the block ends.
    """
    parse: Callable[[str, bytes], Source] = lru_cache(_MAX_CACHED)(_parse)
    with _cached_parse.set(parse):
        yield


def source(path: str, content: bytes) -> Source:
    """Parse ``content`` with the parser for ``path``, or as plain text if there is none or the file is too large."""
    return _cached_parse.get(_parse)(path, content)


def _parse(path: str, content: bytes) -> Source:
    name = language(path) if len(content) <= MAX_PARSED_BYTES else ""
    content = content.removeprefix(b"\xef\xbb\xbf")
    match name:
        case "":
            return PlainText(path, content)
        case "JSON":
            return _Data(path, content, json.loads)
        case "TOML":
            return _Data(path, content, tomllib.loads)
        case "Python":
            return PythonSource(path, content)
        case _:
            return TreeSource(name, family(path), content, module_name)


def mentions(path: str, content: bytes, names: Collection[str]) -> Iterable[Mention]:
    """Return the occurrences of ``names`` in a file.

    Use this to look up a few names if you need nothing else from the file. For Python it is much faster than `source`.
    """
    if language(path) != "Python" or len(content) > MAX_PARSED_BYTES:
        return source(path, content).mentions(names)
    return python_source.excerpt(path, content.removeprefix(b"\xef\xbb\xbf"), names).mentions(names)


class _Data(PlainText):
    """A JSON or TOML file. It is treated as plain text, except that `is_valid` checks its syntax."""

    def __init__(self, path: str, content: bytes, load: Callable[[str], object]) -> None:
        super().__init__(path, content)
        self._load = load

    @cached_property
    def is_valid(self) -> bool:
        try:
            self._load(self.content.decode())
        except ValueError, RecursionError:
            return False
        return True
