"""Which of some files Git's pathspecs cover. Plain paths are compared here; Git is asked about wildcards and magic."""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence

from synapse_git.base import repo_paths
from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.shell.model.command import joined
from synapse_hub.shell.model.effects import UNKNOWN_PATHSPEC

_LITERAL = ":(literal)"


def matching(here: Checkout, directory: str, pathspecs: Sequence[str], paths: Collection[str]) -> list[str]:
    """Those of ``paths`` that ``pathspecs`` cover, which were typed in ``directory``. Raises: CheckoutError."""
    if UNKNOWN_PATHSPEC in pathspecs:  # exclusions alone would cover everything else
        pathspecs = [one for one in pathspecs if one and not one.startswith((":!", ":^", ":(exclude"))]
    if not paths or not pathspecs:
        return []
    plain = _plain(here, directory, pathspecs)
    if plain is not None:
        return [path for path in paths if not plain.isdisjoint(repo_paths.upwards(here.fold(path)))]
    if not os.path.isdir(directory):
        return []
    head = ["--with-tree=HEAD"] if refs.head(here.git_dir) else []
    asked = ["ls-files", "-z", "--full-name", "--cached", "--others", "--exclude-standard", *head, "--", *pathspecs]
    # Git dies of a wrong pathspec, and so will the command.
    listed = set(git.output(directory, *asked, ok=(0, 128)).split("\0"))
    return [path for path in paths if path in listed]


def name_files(directory: str, pathspecs: Sequence[str]) -> bool:
    """Does each of them name one file?"""
    known = (one for one in pathspecs if one != UNKNOWN_PATHSPEC)
    return all(_is_plain(one) and not os.path.isdir(joined(directory, one.removeprefix(_LITERAL))) for one in known)


def _plain(here: Checkout, directory: str, pathspecs: Sequence[str]) -> set[str] | None:
    if ":/" in pathspecs and all(one == ":/" or _is_plain(one) for one in pathspecs):
        return {repo_paths.ROOT}
    if not all(map(_is_plain, pathspecs)):
        return None
    root, start = os.path.realpath(here.root), os.path.realpath(directory)
    inner = [os.path.relpath(_within(root, joined(start, one.removeprefix(_LITERAL))), root) for one in pathspecs]
    return {repo_paths.ROOT if path == "." else here.fold(path) for path in inner}


def _within(root: str, path: str) -> str:
    """An absolute path may reach the checkout through a link."""
    return path if repo_paths.covers(root, path) else os.path.realpath(path)


def _is_plain(pathspec: str) -> bool:
    return pathspec.startswith(_LITERAL) or not (pathspec.startswith(":") or set(pathspec) & set("*?[\\"))


def unquoted(path: str) -> str:
    """Git prints a name with a quote, a backslash or a control character as a string of C."""
    if not path.startswith('"'):
        return path
    return os.fsdecode(os.fsencode(path[1:-1]).decode("unicode_escape").encode("latin-1"))
