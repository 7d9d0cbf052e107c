"""Choose the directory in which `synapse-git split` creates a new worktree."""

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
    """The error for a worktree directory that the user has no permission to create."""


def choose(here: Checkout, branch: str, wanted: str) -> str:
    """Return the path for a new worktree. Raises: UsageError, NotWritable, CheckoutError, OSError.

    ``wanted`` is the value of ``--at``, absolute and without symlinks, or '' for the default.

    The default is beside the checkout. In a worktree inside the checkout, tools that search parent directories would
    find the original checkout's files.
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
    """Return a free path next to the checkout at ``root``. Raises: OSError."""
    return _free_path(f"{os.path.realpath(root)}-{_directory_name(branch)}")


def inside(here: Checkout, branch: str) -> str:
    """Return a free path inside the checkout. In a dev container, that is often the only place to outlast a rebuild."""
    return _free_path(f"{os.path.realpath(here.root)}/.worktrees/{_directory_name(branch)}")


def same_directory(here: Checkout, directory: str, root: str) -> str:
    """Return the directory in the worktree ``root`` that corresponds to ``directory`` in the checkout ``here``.

    If the worktree has no such directory, return its nearest existing parent.
    """
    path = os.path.normpath(os.path.join(root, _inner_path(here, os.path.realpath(directory))))
    return next(filter(os.path.isdir, layout.upwards(path)))


def nearest_existing(path: str) -> str:
    return next(above for above in layout.upwards(path) if os.path.lexists(above))


def exclude(here: Checkout, root: str) -> str:
    """If the worktree ``root`` is inside the checkout, make Git ignore it, so that `git add -A` does not stage it.

    Return a note for the user, or '' if there was nothing to do. Raises: CheckoutError.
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
    """Return ``path`` relative to the checkout, or '' if it is outside."""
    prefix = f"{os.path.realpath(here.root)}/"
    return path.removeprefix(prefix) if path.startswith(prefix) else ""


def _directory_name(branch: str) -> str:
    return re.sub(r"[^\w.-]+", "-", branch)


def _free_path(start: str) -> str:
    paths = (start if number == 1 else f"{start}-{number}" for number in count(1))
    return next(filter(_is_free, paths))


def _is_free(path: str) -> bool:
    return not os.path.lexists(path) or (mirror.is_directory(path) and not os.listdir(path))
