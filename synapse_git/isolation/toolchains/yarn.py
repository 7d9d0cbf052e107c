"""Adjust Yarn's Plug'n'Play map for a copy of a checkout.

The map locates packages in Yarn's global cache by paths relative to the project. From a copy in another directory,
those paths would lead nowhere.
"""

import os
import re

from synapse_git.base import repo_paths

MAPS = (".pnp.cjs", ".pnp.js", ".pnp.data.json")

_LOCATION = re.compile(r'(?<="packageLocation": ")[^"\n]*')
# BASE/__virtual__/ID/N/REST stands for REST in the directory N levels above BASE.
_VIRTUAL = re.compile(r"(?P<base>.*)/(?P<package>(?:__virtual__|\$\$virtual)/[^/]+)/(?P<depth>\d+)/(?P<rest>.*)")


def relocated_map(content: bytes, path: str, original: str, root: str) -> bytes:
    """Return the ``content`` of a map in the checkout ``original``, rewritten for the checkout ``root``.

    ``path`` is the map's path relative to the checkout.
    """
    project = os.path.dirname(path)

    def moved(location: str, base: str) -> str:
        """Convert a location relative to ``base`` in the original to the equivalent location in the copy."""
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
    """Unescape a location. In a ``.js`` or ``.cjs`` map, the JSON is inside a single-quoted string."""
    return text if path.endswith(".json") else text.replace("\\'", "'")


def _escaped(location: str, path: str) -> str:
    return location if path.endswith(".json") else location.replace("'", "\\'")
