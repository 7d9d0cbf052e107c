"""Detect shallow and partial clones, and list the objects that they lack. Functions may raise `CheckoutError`."""

import os
from collections.abc import Collection
from contextlib import suppress
from typing import Any

from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git, git_config, settings, uncommitted


def is_shallow(common_dir: str) -> bool:
    return os.path.lexists(f"{common_dir}/shallow")


def is_partial(common_dir: str) -> bool:
    """Return true if the repository was cloned with ``--filter``."""
    for entry in git_config.cached(common_dir).entries:
        is_promisor = entry.key.startswith("remote.") and entry.key.endswith(".promisor")
        if entry.key == "extensions.partialclone" or (is_promisor and settings.boolean(entry.value)):
            return True
    return False


def skipping_missing_objects(common_dir: str) -> suppress:
    """Return a context that ends quietly if Git fails in a partial clone, as it does for an object that is missing.

    Git's exit status does not tell the cause, so any other failure is hidden too. A timeout is raised, and so is any
    error in a full clone.
    """
    errors = [CheckoutError] if is_partial(common_dir) else []
    return _SuppressUnlessTimeout(*errors)


class _SuppressUnlessTimeout(suppress):
    def __exit__(self, kind: Any, error: BaseException | None, traceback: Any) -> bool:
        return not isinstance(error, git.GitTimeout) and super().__exit__(kind, error, traceback)


def missing_trees(common_dir: str, commits: Collection[str]) -> list[str]:
    return _missing(git.offline(common_dir), commits, "--filter=blob:none")


def missing_files(common_dir: str, commits: Collection[str], paths: Collection[str]) -> list[str]:
    """Return the ids of the blobs that ``commits`` have at ``paths``, and that this clone lacks."""
    return _missing(git.offline(common_dir), commits, "--sparse", "--", *uncommitted.specs(paths)) if paths else []


def missing_below(repository: git.Access, tree: str) -> list[str]:
    """Return the ids of the objects in ``tree`` that this clone lacks."""
    return _missing(repository, [tree])


def _missing(repository: git.Access, commits: Collection[str], *arguments: str) -> list[str]:
    listing = ("rev-list", "--objects", "--missing=print", "--quiet", "--no-walk", "--stdin")
    stdin = "".join(f"{commit}\n" for commit in commits).encode()
    printed = git.run_with_input([*repository.options, *listing, *arguments], repository.env, stdin)
    return [line[1:].split()[0].decode("ascii") for line in printed.splitlines() if line.startswith(b"?")]
