"""Split a lock file, such as package-lock.json, into the entries of its packages.

Package managers write these files in a fixed layout. So a regular expression can find the entries, many times faster
than a parser would. This module does no I/O.
"""

import posixpath
import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import NamedTuple

# The key in `Entries` for all that belongs to no dependency: the project's own entries, and the text between entries.
PROJECT = ""

Entries = Mapping[str, list[str]]
"""The lines of each package's entries, for all its versions. Indentation and trailing commas are removed."""


class _Layout(NamedTuple):
    """The regular expressions for one kind of lock file.

    Attributes:
        entry: matches a whole entry, with the package in the group ``name``.
        own: matches somewhere inside an entry if that entry describes the project itself.
    """

    entry: str
    own: str = ""


# The rest of an entry's first line, and all following lines that are indented further.
_DEEPER_LINES = r".*\n(?:(?P=indent)[ \t].*\n)*"
_TOML_PACKAGE = r'^\[\[package\]\]\nname = "(?P<name>[^"]+)"\n(?:(?!\[(?!\[?package\.)).*\n)*'
_NPM = _Layout(r'^(?P<indent>[ \t]+)"[^"\n]*node_modules/(?P<name>[^"]+)": \{' + _DEEPER_LINES)
# Other lock files are left out on purpose, because we cannot tell whether two of their entries are independent. Those
# of Poetry, PDM, Pipenv and Composer have a hash of the whole manifest. Others, such as go.sum, do not say what each
# package needs.
_LAYOUTS = {
    "package-lock.json": _NPM,
    "npm-shrinkwrap.json": _NPM,
    "pnpm-lock.yaml": _Layout(r"^(?P<indent>  )'?/?(?P<name>@?[^\s@]+)@" + _DEEPER_LINES),
    "yarn.lock": _Layout(r'^(?P<indent>)"?(?P<name>@?[^\s@"]+)@' + _DEEPER_LINES, own=r"\A.*@workspace:"),
    "bun.lock": _Layout(r'^    "[^"]+": \["(?P<name>@?[^@"]+)@.*\n'),
    "deno.lock": _Layout(r'^(?P<indent>    )"(?P<name>@?[^@":]+)@[^"]+": \{' + _DEEPER_LINES),
    "uv.lock": _Layout(_TOML_PACKAGE, own=r"^source = \{ (editable|virtual) "),
    "Cargo.lock": _Layout(_TOML_PACKAGE, own=r"^version = .*\n(?!source )"),
    "Gemfile.lock": _Layout(r"^(?P<indent>    )(?P<name>[\w.-]+) \(" + _DEEPER_LINES),
    "mix.lock": _Layout(r'^  "(?P<name>\w+)": \{.*\n'),
    "packages.lock.json": _Layout(r'^(?P<indent>      )"(?P<name>[^"]+)": \{' + _DEEPER_LINES),
}
_NAME = re.compile(r"@?\w[\w./-]*")


@lru_cache(4)  # planning commits for several groups of authors reads the same versions repeatedly
def read(path: str, content: bytes) -> Entries | None:
    """Return the entries by package, or None if this kind of lock file does not show how they depend on each other."""
    layout = _LAYOUTS.get(posixpath.basename(path))
    if layout is None:
        return None
    text = content.decode(errors="replace").replace("\r\n", "\n") + "\n"
    entries: dict[str, list[str]] = {PROJECT: []}
    consumed_up_to = 0
    for entry in re.finditer(layout.entry, text, re.MULTILINE):
        # A member of the workspace counts in two ways. Other packages may need it, so its name gets a key. But any
        # install may add to its list of dependencies, so its lines go under `PROJECT`.
        is_own = layout.own and re.search(layout.own, entry[0], re.MULTILINE)
        lines = entries.setdefault(entry["name"], [])
        if not is_own:
            entries[PROJECT] += _lines(text[consumed_up_to : entry.start()])
            lines += _lines(entry[0])
            consumed_up_to = entry.end()
    entries[PROJECT] += _lines(text[consumed_up_to:])
    return entries


def names_in(lines: Iterable[str]) -> set[str]:
    """Find all words that may name a package."""
    return set(_NAME.findall(" ".join(lines)))


def _lines(text: str) -> list[str]:
    return [line.strip().removesuffix(",") for line in text.splitlines() if line.strip()]
