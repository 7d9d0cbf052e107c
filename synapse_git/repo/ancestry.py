"""Ask Git how commits are related. All functions may raise `CheckoutError`.

With ``missing="empty"``, a function returns '' instead of raising if Git cannot find a revision.
"""

from collections.abc import Iterable
from typing import Literal

from synapse_git.repo import git

_NO_ANSWER = 1
_BAD_REVISION = (128, 129)


def contains(repository: git.Repository, tip: str, commit: str, *, if_missing: bool | None = None) -> bool:
    """Return true if ``commit`` is ``tip`` or an ancestor of ``tip``.

    If Git cannot find or read a commit, return ``if_missing``, or raise `git.GitFailed` if that is None.
    """
    status, _, errors = git.start(repository, "merge-base", "--is-ancestor", commit, tip).finish()
    if status in (0, _NO_ANSWER):
        return status == 0
    if if_missing is None:
        raise git.GitFailed(f"git merge-base failed: {errors.removeprefix('fatal: ') or f'exit status {status}'}")
    return if_missing


def merge_base(
    repository: git.Repository, commit: str, *others: str, missing: Literal["raise", "empty"] = "raise"
) -> str:
    """Return the best common ancestor of ``commit`` and a merge of ``others``, or '' if they are unrelated."""
    return _find(repository, [commit, *others], missing)


def common_to_all(repository: git.Repository, commits: Iterable[str]) -> str:
    """Return a commit that all ``commits`` contain, and that is as new as possible, or '' if there is none."""
    return _find(repository, ["--octopus", *commits], "raise")


def fork_point(
    repository: git.Repository, upstream: str, commit: str, *, missing: Literal["raise", "empty"] = "raise"
) -> str:
    """Return the newest ancestor of ``commit`` that was ever on the ref ``upstream``, by its reflog, or ''."""
    return _find(repository, ["--fork-point", upstream, commit], missing)


def independent(repository: git.Repository, commits: Iterable[str]) -> list[str]:
    """Return the ``commits`` that are not ancestors of any of the other ``commits``."""
    return git.output(repository, "merge-base", "--independent", *commits).split()


def _find(repository: git.Repository, arguments: list[str], missing: str) -> str:
    tolerated = _BAD_REVISION if missing == "empty" else ()
    return git.output(repository, "merge-base", *arguments, ok=(0, _NO_ANSWER, *tolerated))
