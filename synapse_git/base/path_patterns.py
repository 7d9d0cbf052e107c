"""Turn a pattern that is written as a path on this machine into a pattern of ``.gitignore``.

Commands take ``./data``, ``~/shop/data`` and ``/home/ana/shop/data``, so people write those in settings too.
"""

import os
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase

from synapse_git.base import layout

# `/tmp` and `/app/*` mean the checkout's own folder of that name, even if the checkout lies in `/tmp` or `/app`.
_ABSOLUTE = re.compile(r"/[^/]+/(?!\*+$).")


def with_anchored(patterns: Iterable[str], root: str) -> list[str]:
    """Return the patterns, and after each one that is a path to the checkout at ``root``, its form for Git.

    A path in the main checkout also applies to its linked worktrees, which get copies of files such as ``.env``.

    >>> with_anchored(["/ana/shop/data/", "!./a", "/ana/*/*.env", "/ana/shop", "/ana/*", "/b/c"], "/ana/shop")
    ['/ana/shop/data/', '/data', '!./a', '!/a', '/ana/*/*.env', '/*.env', '/ana/shop', '/*', '/ana/*', '/b/c']
    """
    return [*dict.fromkeys([pattern, _anchored(pattern, root)]) for pattern in patterns]


def _anchored(pattern: str, root: str) -> str:
    if pattern.startswith("!"):
        return "!" + _anchored(pattern[1:], root)
    path = os.path.expanduser(pattern)
    if root and _ABSOLUTE.match(path):
        folder, name = os.path.split(path.rstrip("/"))
        parts = [*os.path.realpath(folder).split("/"), name]
        for top in (root, layout.common_dir(layout.git_dir_of(root)).removesuffix("/.git")):
            top_parts = os.path.realpath(top).split("/")
            # `**` stands for the remaining folders above the checkout, and also for folders in it.
            depth = min(len(top_parts), [*parts, "**"].index("**"))
            pairs = zip(top_parts, parts[:depth], strict=False)
            if all(actual == part or fnmatchcase(actual, part) for actual, part in pairs):
                # If nothing is left, the path names the checkout or a folder above it.
                return "/" + ("/".join(parts[depth:]) or "*")
    return pattern.removeprefix(".") if pattern.startswith("./") else pattern
