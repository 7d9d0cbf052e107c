"""List, count and describe commits. All functions may raise `CheckoutError`.

``revisions`` are in Git's notation: ``main..topic``, ``^main``, ``--not``, ``--remotes``. `Walk` has all other options.
Commits come newest first, unless those say otherwise.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, NamedTuple, TypedDict, Unpack

from synapse_git.repo import git

FIELDS = ("%H", "%P", "%an", "%ae", "%at", "%ce", "%ct", "%s")
"""The placeholders whose values `Commit.parse` takes. No value has a newline or a NUL."""

PARENTS_FIRST = ("rev-list", "--parents", "--topo-order", "--reverse")
"""For a caller that feeds Git itself: the command that lists each commit with its parents, ancestors first."""


class Commit(NamedTuple):
    """Times are in Unix seconds. ``paths``: the changed files, only if it comes from `commit_logs.with_paths`."""

    id: str
    parents: tuple[str, ...]
    author: str
    author_email: str
    authored_at: int
    committer_email: str
    committed_at: int
    subject: str
    paths: frozenset[str] = frozenset()

    @classmethod
    def parse(cls, values: Sequence[str]) -> Commit:
        commit, parents, author, author_email, authored_at, committer_email, committed_at, subject = values
        return cls(
            id=commit,
            parents=tuple(parents.split()),
            author=author,
            author_email=author_email,
            authored_at=_seconds(authored_at),
            committer_email=committer_email,
            committed_at=_seconds(committed_at),
            subject=subject,
        )

    @property
    def authored(self) -> str:
        """The author's address and date, which a rebase keeps."""
        return f"{self.author_email} {self.authored_at}"

    @property
    def is_merge(self) -> bool:
        return len(self.parents) > 1


class Walk(TypedDict, total=False):
    """Which of the commits that the revisions select are listed, and in what order."""

    # What a revision that Git cannot find means: `git.GitFailed` (the default), leave it out, or an empty answer.
    missing: Literal["raise", "skip", "empty"]
    # The revisions were typed by somebody, so none of them may be taken for an option.
    untrusted: bool
    # False lists only the commits that are named. A range is still walked.
    ancestors: bool
    first_parent: bool
    # Only the descendants of an excluded commit.
    ancestry_path: bool
    merges: Literal["too", "only", "none"]
    # The commit's date, in Unix seconds. Both ends are included.
    since: int
    until: int
    # Only commits that change these. ``full_history`` includes those whose change a merge has discarded.
    pathspecs: Sequence[str]
    full_history: bool
    # By date, unless children must come before their parents, or named commits in the order in which they are given.
    order: Literal["topological", "given"]
    # The limit applies first, so it always keeps the newest.
    limit: int
    oldest_first: bool


def ids(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[str]:
    """List the ids of the commits."""
    return _rows(repository, [], revisions, walk)


def count(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> int:
    """Count the commits."""
    rows = _rows(repository, ["--count"], revisions, walk)
    return int(rows[0]) if rows else 0


def is_empty(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> bool:
    """Do the revisions select no commit? For two commits, ask `ancestry.contains`."""
    return not _rows(repository, [], revisions, {**walk, "limit": 1})


def has_objects(repository: git.Repository, *revisions: str) -> bool:
    """Do the revisions select any object? Unlike `is_empty`, this sees a ref to a tree or a blob."""
    return bool(_rows(repository, ["--objects"], revisions, {"limit": 1}))


def parents(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> dict[str, list[str]]:
    """Map the id of each commit to the ids of its parents."""
    rows = map(str.split, _rows(repository, ["--parents"], revisions, walk))
    return {row[0]: row[1:] for row in rows}


def with_boundary(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> tuple[list[str], list[str]]:
    """List the ids of the commits, and those of the excluded commits on which they build."""
    rows = _rows(repository, ["--boundary"], revisions, walk)
    selected = [row for row in rows if not row.startswith("-")]
    boundary = [row.removeprefix("-") for row in rows if row.startswith("-")]
    return selected, boundary


def describe(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[Commit]:
    """List the commits with their parents, authors, dates and subjects."""
    rows = _rows(repository, _formatted("%x00".join(FIELDS)), revisions, walk)
    return [Commit.parse(row.split("\0")) for row in rows]


def one_liners(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[str]:
    """List the short id and the subject of each commit, for a person to read."""
    return _rows(repository, _formatted("%h %s"), revisions, walk)


def start(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> git.GitProcess:
    """Start to list the ids, as the input of another Git process. The caller checks the exit status."""
    return git.start(repository, "rev-list", *arguments(revisions, walk))


def not_copied(tip: str, other: str) -> tuple[str, ...]:
    """Build the revisions for the commits of ``tip`` that ``other`` has neither as they are nor as an equal patch."""
    return "--cherry-pick", "--left-only", f"{tip}...{other}"


def arguments(revisions: Sequence[str], walk: Walk) -> list[str]:
    """Spell a selection for ``git rev-list`` or ``git log``. It must come last on the command line."""
    options = []
    if "limit" in walk:  # Git forgets --no-walk if a limit follows it
        options.append(f"--max-count={walk['limit']}")
    if "since" in walk:
        options.append(f"--since=@{walk['since']}")
    if "until" in walk:
        options.append(f"--min-age={walk['until']}")
    switches = {
        "--ignore-missing": walk.get("missing") == "skip",
        "--no-walk": not walk.get("ancestors", True),
        "--no-walk=unsorted": walk.get("order") == "given",
        "--topo-order": walk.get("order") == "topological",
        "--reverse": walk.get("oldest_first"),
        "--first-parent": walk.get("first_parent"),
        "--ancestry-path": walk.get("ancestry_path"),
        "--full-history": walk.get("full_history"),
        "--merges": walk.get("merges") == "only",
        "--no-merges": walk.get("merges") == "none",
        "--end-of-options": walk.get("untrusted"),
    }
    options += [option for option, is_on in switches.items() if is_on]
    return [*options, *revisions, "--", *walk.get("pathspecs", ())]


def statuses(walk: Walk) -> tuple[int, ...]:
    """List the exit statuses of Git that are no failure for this selection."""
    return (0, 128) if walk.get("missing") == "empty" else (0,)


def _rows(repository: git.Repository, options: Sequence[str], revisions: Sequence[str], walk: Walk) -> list[str]:
    printed = git.output(repository, "rev-list", *options, *arguments(revisions, walk), ok=statuses(walk))
    return printed.split("\n") if printed else []


def _formatted(form: str) -> list[str]:
    return ["--no-commit-header", git.IN_UTF_8, f"--format={form}"]


def _seconds(date: str) -> int:
    """Git prints nothing for the malformed date that an imported commit may have."""
    return int(date or 0)
