"""Name several paths in a message."""

from collections.abc import Iterable

from synapse_git.base import repo_paths, texts


def few(paths: Iterable[str], most: int = 3) -> str:
    """Join the first ``most`` paths in a form that is safe to print, and count the rest.

    >>> few(["a.py", "b.py", "c.py"], 2)
    'a.py, b.py and 1 more'
    """
    return texts.few([*map(repo_paths.show, paths)], most)
