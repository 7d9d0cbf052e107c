"""Where `split` puts the new worktree."""

from __future__ import annotations

import os
import re
from itertools import count

from synapse_git.base import files, layout, repo_paths
from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.history.storage import selection
from synapse_git.isolation.files import mirror
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout


class NotWritable(CheckoutError):
    """The user may not create the worktree's directory."""


def choose(here: Checkout, branch: str, wanted: str) -> str:
    """The path for a new worktree. ``wanted``: from ``--at``, absolute and without links, or ''.

    The default is beside the checkout. In it, tools would find the original's files above their own.

    Raises: UsageError, NotWritable, CheckoutError, OSError.
    """
    if wanted:
        _check_wanted(here, wanted)
    path = wanted or beside(here.root, branch)
    existing = nearest_existing(path)
    if not os.path.isdir(existing):
        raise UsageError(f"{repo_paths.show(existing)} is not a directory. Choose another place with --at")
    if not os.access(existing, os.W_OK | os.X_OK):
        raise NotWritable(f"the worktree cannot be made, because you may not write to {repo_paths.show(existing)}")
    return path


def beside(root: str, branch: str) -> str:
    """A free path next to the checkout at ``root``. Raises: OSError."""
    return _free_path(f"{os.path.realpath(root)}-{_directory_name(branch)}")


def inside(here: Checkout, branch: str) -> str:
    """A free path in the checkout, which in a dev container is often the only place that outlasts a rebuild."""
    return _free_path(f"{os.path.realpath(here.root)}/.worktrees/{_directory_name(branch)}")


def same_directory(here: Checkout, directory: str, root: str) -> str:
    """Where the worktree at ``root`` has ``directory`` of ``here``, or else its nearest parent."""
    path = os.path.normpath(os.path.join(root, _inner_path(here, os.path.realpath(directory))))
    return next(filter(os.path.isdir, layout.upwards(path)))


def nearest_existing(path: str) -> str:
    return next(above for above in layout.upwards(path) if os.path.lexists(above))


def exclude(here: Checkout, root: str) -> str:
    """Have Git ignore a worktree inside the checkout, which `git add -A` would otherwise stage.

    Returns a note for the user, '' if there was nothing to do. Raises: CheckoutError.
    """
    inner = _inner_path(here, root)
    if not inner or git.output(here.root, "check-ignore", "--", f"./{inner}", ok=(0, 1, 128)):
        return ""
    pattern = re.sub(r"[\\*?\[]", r"\\\g<0>", inner).replace("\n", "?")
    path = f"{here.common_dir}/info/exclude"
    try:
        files.make_folder(os.path.dirname(path))
        with open(path, "ab") as file:
            file.write(os.fsencode(f"\n/{pattern}/\n"))
    except OSError as error:
        return f"do not commit {repo_paths.show(inner)} here. Git does not ignore it: {error}"
    return f"{repo_paths.show(inner)} is inside this checkout, so it was added to {repo_paths.show(path)}"


def _check_wanted(here: Checkout, path: str) -> None:
    inner = _inner_path(here, path)
    if not _is_free(path):
        why = "already exists, and is not an empty directory"
    elif repo_paths.covers(os.path.realpath(here.common_dir), path):
        why = "is inside Git's own directory"
    elif selection.is_dependency(os.path.dirname(inner)):
        why = "is among the dependencies that are copied to the worktree"
    elif inner and git.output(here.root, "ls-files", "--with-tree=HEAD", "--", f":(literal){inner}"):
        why = "is a path that Git tracks"
    else:
        return
    raise UsageError(f"{repo_paths.show(path)} {why}. Choose another place with --at")


def _inner_path(here: Checkout, path: str) -> str:
    """``path`` relative to the checkout, '' if it is outside."""
    prefix = f"{os.path.realpath(here.root)}/"
    return path.removeprefix(prefix) if path.startswith(prefix) else ""


def _directory_name(branch: str) -> str:
    return re.sub(r"[^\w.-]+", "-", branch)


def _free_path(start: str) -> str:
    paths = (start if number == 1 else f"{start}-{number}" for number in count(1))
    return next(filter(_is_free, paths))


def _is_free(path: str) -> bool:
    return not os.path.lexists(path) or (mirror.is_directory(path) and not os.listdir(path))
