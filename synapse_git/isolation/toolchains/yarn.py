"""Yarn's Plug'n'Play finds its global cache by paths relative to the project, which lead nowhere from a copy."""

from __future__ import annotations

import os
import re

from synapse_git.base import repo_paths

MAPS = (".pnp.cjs", ".pnp.js", ".pnp.data.json")

_LOCATION = re.compile(r'(?<="packageLocation": ")[^"\n]*')
# BASE/__virtual__/ID/N/REST stands for REST in the directory N levels above BASE.
_VIRTUAL = re.compile(r"(?P<base>.*)/(?P<package>(?:__virtual__|\$\$virtual)/[^/]+)/(?P<depth>\d+)/(?P<rest>.*)")


def relocated_map(content: bytes, path: str, original: str, root: str) -> bytes:
    """The map at the relative ``path`` of the checkout ``original``, as the checkout ``root`` needs it."""
    project = os.path.dirname(path)

    def moved(location: str, base: str) -> str:
        """From a place relative to the directory ``base`` of the one checkout to that for the other."""
        full = os.path.normpath(os.path.join(original, project, base, location))
        if repo_paths.covers(original, full):
            return location
        return os.path.relpath(full, os.path.join(root, project, base)) + "/"

    def rewrite(match: re.Match[str]) -> str:
        location = _unescaped(match[0], path)
        if virtual := _VIRTUAL.fullmatch(location):
            target = moved("../" * int(virtual["depth"]) + virtual["rest"], virtual["base"])
            rest = re.sub(r"^(\.\./)*", "", target)
            depth = (len(target) - len(rest)) // len("../")
            return _escaped(f"{virtual['base']}/{virtual['package']}/{depth}/{rest}", path)
        return _escaped(moved(location, ""), path)

    return os.fsencode(_LOCATION.sub(rewrite, os.fsdecode(content)))


def _unescaped(text: str, path: str) -> str:
    """In a script, the JSON stands in single quotes."""
    return text if path.endswith(".json") else text.replace("\\'", "'")


def _escaped(location: str, path: str) -> str:
    return location if path.endswith(".json") else location.replace("'", "\\'")
