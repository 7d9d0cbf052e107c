"""Turn a pattern that is written as a path on this machine into a pattern of ``.gitignore``.

Commands take ``./data``, ``~/shop/data`` and ``/home/ana/shop/data``, so people write those in settings too.
"""

import os
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase

from synapse_git.base import layout

# Matches a path with at least two parts, such as `/home/ana`. It does not match `/tmp` or `/app/*`: in `.gitignore`
# those mean the checkout's own folder of that name, even if the checkout lies in `/tmp` or `/app`.
_ABSOLUTE = re.compile(r"/[^/]+/(?!\*+$).")


def with_anchored(patterns: Iterable[str], root: str) -> list[str]:
    """Return the patterns, and after each one that is a path to the checkout at ``root``, its form for Git.

    A path in the main checkout also applies to its linked worktrees, which get copies of files such as ``.env``.

    >>> with_anchored(["/ana/shop/data/", "!./a"], root="/ana/shop")
    ['/ana/shop/data/', '/data', '!./a', '!/a']
    >>> with_anchored(["/ana/*/*.env", "/ana/shop"], root="/ana/shop")
    ['/ana/*/*.env', '/*.env', '/ana/shop', '/*']
    >>> with_anchored(["/ana/*", "/b/c"], root="/ana/shop")
    ['/ana/*', '/b/c']
    """
    result = []
    for pattern in patterns:
        result.append(pattern)
        anchored = _anchored(pattern, root)
        if anchored != pattern:
            result.append(anchored)
    return result


def _anchored(pattern: str, root: str) -> str:
    """Return ``pattern`` as Git would write it for the checkout at ``root``, or unchanged if it is no path there."""
    if pattern.startswith("!"):
        return "!" + _anchored(pattern[1:], root)
    if pattern.startswith("./"):
        return pattern.removeprefix(".")
    path = os.path.expanduser(pattern)
    if not root or not _ABSOLUTE.match(path):
        return pattern
    main_checkout = layout.common_dir(layout.git_dir_of(root)).removesuffix("/.git")
    return _relative_to(root, path) or _relative_to(main_checkout, path) or pattern


def _relative_to(checkout: str, path: str) -> str | None:
    """Return the absolute pattern ``path`` as a pattern within ``checkout``, or None if it leads elsewhere."""
    folder, name = os.path.split(path.rstrip("/"))
    path_parts = [*os.path.realpath(folder).split("/"), name]
    checkout_parts = os.path.realpath(checkout).split("/")
    # Compare the parts that lead to the checkout, but stop at a `**`. That stands for the remaining folders above the
    # checkout, and also for folders in it.
    depth = len(checkout_parts)
    if "**" in path_parts:
        depth = min(depth, path_parts.index("**"))
    for actual, part in zip(checkout_parts, path_parts[:depth], strict=False):
        if actual != part and not fnmatchcase(actual, part):
            return None
    within_checkout = "/".join(path_parts[depth:])
    # If nothing is left, the path names the checkout or a folder above it.
    return "/" + (within_checkout or "*")
