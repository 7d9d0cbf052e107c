"""Work out which files a Git command's pathspecs match.

Plain paths are compared here. Git is only run for pathspecs with wildcards or magic, such as ``*.py`` or ``:!docs``.
"""

import os
from collections.abc import Collection, Sequence

from synapse_git.base import repo_paths
from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.shell.model.command import joined
from synapse_hub.shell.model.effects import UNKNOWN_PATHSPEC

_LITERAL = ":(literal)"


def matching(here: Checkout, directory: str, pathspecs: Sequence[str], paths: Collection[str]) -> list[str]:
    """Return the ``paths`` that match ``pathspecs``, for a command that runs in ``directory``.

    Raises: CheckoutError.
    """
    # Drop pathspecs whose value is unknown. Drop the exclusions too, since on their own they would match all other
    # files.
    if UNKNOWN_PATHSPEC in pathspecs:
        pathspecs = [spec for spec in pathspecs if spec and not spec.startswith((":!", ":^", ":(exclude"))]
    if not paths or not pathspecs:
        return []
    plain_paths = _as_plain_paths(here, directory, pathspecs)
    if plain_paths is not None:
        # `fold` normalises case and accents, as far as Git is configured to ignore them.
        return [path for path in paths if not plain_paths.isdisjoint(repo_paths.upwards(here.fold(path)))]
    if not os.path.isdir(directory):
        return []
    head = ["--with-tree=HEAD"] if refs.head(here.git_dir) else []
    arguments = ["ls-files", "-z", "--full-name", "--cached", "--others", "--exclude-standard", *head, "--", *pathspecs]
    # Git exits with status 128 on an invalid pathspec. The agent's command will fail in the same way, so nothing
    # matches.
    listed = set(git.output(directory, *arguments, ok=(0, 128)).split("\0"))
    return [path for path in paths if path in listed]


def name_files(directory: str, pathspecs: Sequence[str]) -> bool:
    """Return true if each known pathspec names a single file, rather than a directory or a pattern."""
    known = (spec for spec in pathspecs if spec != UNKNOWN_PATHSPEC)
    return all(_is_plain(spec) and not os.path.isdir(joined(directory, spec.removeprefix(_LITERAL))) for spec in known)


def _as_plain_paths(here: Checkout, directory: str, pathspecs: Sequence[str]) -> set[str] | None:
    """Convert the pathspecs to paths relative to the checkout's root. Return None if Git is needed to match them."""
    if ":/" in pathspecs and all(spec == ":/" or _is_plain(spec) for spec in pathspecs):
        return {repo_paths.ROOT}
    if not all(map(_is_plain, pathspecs)):
        return None
    root, start = os.path.realpath(here.root), os.path.realpath(directory)
    relative_paths = [
        os.path.relpath(_resolve_if_outside(root, joined(start, spec.removeprefix(_LITERAL))), root)
        for spec in pathspecs
    ]
    return {repo_paths.ROOT if path == "." else here.fold(path) for path in relative_paths}


def _resolve_if_outside(root: str, path: str) -> str:
    """Resolve symbolic links in ``path`` if it seems to be outside ``root``. A link may lead into the checkout."""
    return path if repo_paths.covers(root, path) else os.path.realpath(path)


def _is_plain(pathspec: str) -> bool:
    return pathspec.startswith(_LITERAL) or not (pathspec.startswith(":") or set(pathspec) & set("*?[\\"))
