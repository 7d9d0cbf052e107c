"""Ask Git how commits are related. All functions may raise `CheckoutError`."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from synapse_git.repo import git

_NO_ANSWER = 1
_BAD_REVISION = (128, 129)


def contains(repository: git.Repository, tip: str, commit: str, *, if_missing: bool | None = None) -> bool:
    """Is ``commit`` an ancestor of ``tip``, or ``tip`` itself?

    ``if_missing``: the answer if Git cannot find or read a commit. Without it, that raises `git.GitFailed`.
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
    """Find the best common ancestor of ``commit`` and a merge of ``others``. '' if their histories are unrelated."""
    return _find(repository, [commit, *others], missing)


def fork_point(
    repository: git.Repository, upstream: str, commit: str, *, missing: Literal["raise", "empty"] = "raise"
) -> str:
    """Find the newest ancestor of ``commit`` that the ref ``upstream`` has ever had, by its reflog. '' for none."""
    return _find(repository, ["--fork-point", upstream, commit], missing)


def independent(repository: git.Repository, commits: Iterable[str]) -> list[str]:
    """Select those of ``commits`` that none of the others contains."""
    return git.output(repository, "merge-base", "--independent", *commits).split()


def _find(repository: git.Repository, arguments: list[str], missing: str) -> str:
    tolerated = _BAD_REVISION if missing == "empty" else ()
    return git.output(repository, "merge-base", *arguments, ok=(0, _NO_ANSWER, *tolerated))
