"""Paths that survive ``brew upgrade``."""

import os


def stable_path(path: str) -> str:
    """Turn ``Cellar/NAME/VERSION/…`` into ``opt/NAME/…``. Return any other path unchanged.

    Homebrew's ``opt/NAME`` is a symbolic link to the current version. Python on macOS resolves the link when it starts,
    and so reports paths in ``Cellar``. Those stop working when an upgrade deletes the old version.
    """
    prefix, cellar, below = path.rpartition("/Cellar/")
    if not cellar or below.count("/") < 2:
        return path
    formula, _version, rest = below.split("/", 2)
    link = f"{prefix}/opt/{formula}"
    return f"{link}/{rest}" if os.path.islink(link) else path
