"""List refs, each time with one Git process. All functions may raise `CheckoutError`.

Names are full ones. A pattern is a name, a folder of refs or a glob, as for ``git for-each-ref``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

from synapse_git.repo import git

SORT_KEYS = ("refname", "version:refname", "v:refname", "authordate", "committerdate", "creatordate")


class LocalBranch(NamedTuple):
    """``worktree``: where it is checked out, or ''."""

    ref: str
    commit: str
    worktree: str
    upstream: str


class ShownBranch(NamedTuple):
    """A branch as ``git branch -vv`` shows it, with short names. ``track``: such as ``gone`` or ``ahead 1``."""

    name: str
    commit: str
    worktree: str
    subject: str
    upstream: str
    track: str = ""


def tips(
    repository: git.Repository,
    *patterns: str,
    containing: Iterable[str] = (),
    lacking: str = "",
    at: str = "",
    missing: Literal["raise", "empty"] = "raise",
) -> dict[str, str]:
    """Map each ref to its object, sorted by name.

    Only refs count that have any commit of ``containing``, do not have the commit ``lacking``, and point ``at`` one.
    ``missing``: what it means if Git cannot find one of these commits.
    """
    filters = [f"--contains={commit}" for commit in containing]
    if lacking:
        filters.append(f"--no-contains={lacking}")
    if at:
        filters.append(f"--points-at={at}")
    ok = (0, 129) if missing == "empty" else (0,)
    rows = _rows(repository, ("refname", "objectname"), filters, patterns, ok=ok)
    return {row[0]: row[1] for row in rows}


def newest_tips(repository: git.Repository, limit: int) -> list[str]:
    """List the commits of the local and fetched branches that were last committed to, newest first."""
    options = (f"--count={limit}", "--sort=-committerdate")
    return [commit for (commit,) in _rows(repository, ("objectname",), options, ("refs/heads", "refs/remotes"))]


def tags(repository: git.Repository) -> dict[str, str]:
    """Map the short name of each tag to the object that it marks."""
    rows = _rows(repository, ("refname:lstrip=2", "objectname", "*objectname"), (), ("refs/tags",))
    return {name: peeled or direct for name, direct, peeled in rows}


def local_branches(repository: git.Repository) -> list[LocalBranch]:
    """List all local branches, without opening their commits."""
    rows = _rows(repository, ("refname", "objectname", "worktreepath", "upstream"), (), ("refs/heads/",))
    return [LocalBranch(*row) for row in rows]


def shown_branches(
    repository: git.Repository, conditions: Mapping[str, str], *, tracks: bool, order: str
) -> list[ShownBranch]:
    """List the local branches in ``order``, which is one of `SORT_KEYS`, perhaps after a minus.

    ``conditions``: commit ids by ``merged``, ``contains`` and their negations. ``tracks``: with `ShownBranch.track`.
    """
    fields = ["refname:lstrip=2", "objectname", "worktreepath", "subject", "upstream:short"]
    if tracks:
        fields.append("upstream:track,nobracket")
    filters = [f"--{condition}={commit}" for condition, commit in conditions.items()]
    rows = _rows(repository, fields, [f"--sort={order}", *filters], ("refs/heads",))
    return [ShownBranch(*row) for row in rows]


def full_name(repository: git.Repository, revision: str) -> str:
    """Find the ref that a typed revision names. '' if it names none, or several."""
    asked = ("rev-parse", "--verify", "--quiet", "--symbolic-full-name", "--end-of-options", revision)
    return git.output(repository, *asked, ok=(0, 1, 128))


def upstream(repository: git.Repository, branch: str) -> str:
    """Find the ref that the branch with this short name tracks. '' for none."""
    rows = _rows(repository, ("upstream",), ("--count=1",), (f"refs/heads/{branch}",))
    return rows[0][0] if rows else ""


def push_ref(repository: git.Repository, branch: str) -> str:
    """Find the ref to which a bare ``git push`` sends the branch with this short name. '' if Git cannot name one."""
    rows = _rows(repository, ("push",), ("--count=1",), (f"refs/heads/{branch}",), ok=(0, 1, 128))
    return rows[0][0] if rows else ""


def _rows(
    repository: git.Repository,
    fields: Sequence[str],
    options: Sequence[str],
    patterns: Sequence[str],
    ok: Sequence[int] = (0,),
) -> list[list[str]]:
    # The path of a worktree may have a newline, so a row ends with a NUL too.
    form = "%00".join(f"%({field})" for field in fields) + "%00"
    listed = git.output(repository, "for-each-ref", f"--format={form}", *options, "--", *patterns, ok=ok)
    return [row.split("\0") for row in f"{listed}\n".split("\0\n")[:-1]]
