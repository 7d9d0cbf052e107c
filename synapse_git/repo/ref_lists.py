"""List refs. Each function runs one Git process, and may raise `CheckoutError`.

Ref names are full names, such as ``refs/heads/main``, unless a docstring says otherwise. A pattern is a name, a folder
of refs or a glob, as in ``git for-each-ref``.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

from synapse_git.repo import git

SORT_KEYS = ("refname", "version:refname", "v:refname", "authordate", "committerdate", "creatordate")


class LocalBranch(NamedTuple):
    """A local branch. ``worktree`` is the path at which it is checked out, or '' if it is not checked out."""

    ref: str
    commit: str
    worktree: str
    upstream: str


class ShownBranch(NamedTuple):
    """A branch as ``git branch -vv`` shows it, with short names.

    ``track`` compares the branch with its upstream, such as ``gone`` or ``ahead 1``.
    """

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
    """Map each matching ref to the object that it points to, sorted by name.

    Args:
        containing: list only refs that contain at least one of these commits.
        lacking: list only refs that do not contain this commit.
        at: list only refs that point at this commit.
        missing: whether to raise or to return an empty result if Git cannot find one of those commits.
    """
    filters = [f"--contains={commit}" for commit in containing]
    if lacking:
        filters.append(f"--no-contains={lacking}")
    if at:
        filters.append(f"--points-at={at}")
    # Git exits with 129 if it cannot find the commit of a filter.
    ok = (0, 129) if missing == "empty" else (0,)
    rows = _rows(repository, ("refname", "objectname"), filters, patterns, ok=ok)
    return {row[0]: row[1] for row in rows}


def newest_tips(repository: git.Repository, limit: int) -> list[str]:
    """List the tips of the ``limit`` local and remote-tracking branches with the newest commits, newest first."""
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
    """List the local branches that meet ``conditions``.

    Args:
        conditions: maps a filter (``merged``, ``contains`` or a negation such as ``no-merged``) to a commit id.
        tracks: whether to fill in `ShownBranch.track`.
        order: one of `SORT_KEYS`. A leading minus reverses the order.
    """
    fields = ["refname:lstrip=2", "objectname", "worktreepath", "subject", "upstream:short"]
    if tracks:
        fields.append("upstream:track,nobracket")
    filters = [f"--{condition}={commit}" for condition, commit in conditions.items()]
    rows = _rows(repository, fields, [f"--sort={order}", *filters], ("refs/heads",))
    return [ShownBranch(*row) for row in rows]


def full_name(repository: git.Repository, revision: str) -> str:
    """Return the full name of the ref that ``revision`` names, or '' if it names no ref or is ambiguous."""
    arguments = ("rev-parse", "--verify", "--quiet", "--symbolic-full-name", "--end-of-options", revision)
    return git.output(repository, *arguments, ok=(0, 1, 128))


def upstream(repository: git.Repository, branch: str) -> str:
    """Return the ref that ``branch`` (a short name) tracks, or '' if there is none."""
    rows = _rows(repository, ("upstream",), ("--count=1",), (f"refs/heads/{branch}",))
    return rows[0][0] if rows else ""


def push_ref(repository: git.Repository, branch: str) -> str:
    """Return the ref to which a plain ``git push`` sends ``branch`` (a short name), or '' if Git names none."""
    rows = _rows(repository, ("push",), ("--count=1",), (f"refs/heads/{branch}",), ok=(0, 1, 128))
    return rows[0][0] if rows else ""


def _rows(
    repository: git.Repository,
    fields: Sequence[str],
    options: Sequence[str],
    patterns: Sequence[str],
    ok: Sequence[int] = (0,),
) -> list[list[str]]:
    # The path of a worktree may contain a newline, so each row ends with a NUL before Git's newline.
    form = "%00".join(f"%({field})" for field in fields) + "%00"
    listed = git.output(repository, "for-each-ref", f"--format={form}", *options, "--", *patterns, ok=ok)
    return [row.split("\0") for row in f"{listed}\n".split("\0\n")[:-1]]
