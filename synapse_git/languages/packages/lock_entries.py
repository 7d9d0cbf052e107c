"""Split a lock file into the entries of its packages. Pure.

Tools write these files in a fixed layout, so a pattern finds the entries, many times faster than a parser would.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import NamedTuple

# In place of a package's name: the project's own entries, and the text around all entries.
PROJECT = ""

Entries = Mapping[str, list[str]]
"""The lines for each package, of all its versions. They have no indentation and no final comma."""


class _Layout(NamedTuple):
    """``entry``: matches a whole entry, with the group ``name``. ``own``: is found in the project's own entries."""

    entry: str
    own: str = ""


_DEEPER_LINES = r".*\n(?:(?P=indent)[ \t].*\n)*"
_TOML_PACKAGE = r'^\[\[package\]\]\nname = "(?P<name>[^"]+)"\n(?:(?!\[(?!\[?package\.)).*\n)*'
_NPM = _Layout(r'^(?P<indent>[ \t]+)"[^"\n]*node_modules/(?P<name>[^"]+)": \{' + _DEEPER_LINES)
# Other lock files have a hash of the whole manifest, as those of Poetry, PDM, Pipenv and Composer do. Or they do not
# say what each package needs, as go.sum. So no two of their entries are known to be unrelated.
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


@lru_cache(4)  # the plans for several groups of writers read the same versions
def read(path: str, content: bytes) -> Entries | None:
    """Read the entries. None if this kind of file does not show how they depend on each other."""
    layout = _LAYOUTS.get(posixpath.basename(path))
    if layout is None:
        return None
    text = content.decode(errors="replace").replace("\r\n", "\n") + "\n"
    entries: dict[str, list[str]] = {PROJECT: []}
    done = 0
    for entry in re.finditer(layout.entry, text, re.MULTILINE):
        # A new workspace member is both: others need it, and any install may add to its list.
        is_own = layout.own and re.search(layout.own, entry[0], re.MULTILINE)
        lines = entries.setdefault(entry["name"], [])
        if not is_own:
            entries[PROJECT] += _lines(text[done : entry.start()])
            lines += _lines(entry[0])
            done = entry.end()
    entries[PROJECT] += _lines(text[done:])
    return entries


def names_in(lines: Iterable[str]) -> set[str]:
    """Find all words that may name a package."""
    return set(_NAME.findall(" ".join(lines)))


def _lines(text: str) -> list[str]:
    return [line.strip().removesuffix(",") for line in text.splitlines() if line.strip()]
