"""List, count and describe commits. All functions may raise `CheckoutError`.

``revisions`` are in Git's notation, such as ``main..topic``, ``^main``, ``--not`` or ``--remotes``. `Walk` describes
all other options. Commits come newest first, unless an option changes the order.
"""

from collections.abc import Sequence
from typing import Literal, NamedTuple, TypedDict, Unpack

from synapse_git.repo import git

FIELDS = ("%H", "%P", "%an", "%ae", "%at", "%ce", "%ct", "%s")
"""The placeholders whose values `Commit.parse` takes. No value has a newline or a NUL."""

PARENTS_FIRST = ("rev-list", "--parents", "--topo-order", "--reverse")
"""The Git command that lists each commit with its parents, ancestors first, for callers that run Git themselves."""


class Commit(NamedTuple):
    """One commit. Times are in Unix seconds. Only `commit_logs.with_paths` fills ``paths``, the changed files."""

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
    """Options that filter and order the commits which the revisions select."""

    # What to do if Git cannot find a revision: raise `git.GitFailed` (the default), skip it, or return an empty result.
    missing: Literal["raise", "skip", "empty"]
    # The revisions are user input, so Git must not interpret any of them as an option.
    untrusted: bool
    # If false, list only the named commits, without their ancestors. A range is still walked.
    ancestors: bool
    first_parent: bool
    # Only the descendants of an excluded commit.
    ancestry_path: bool
    merges: Literal["too", "only", "none"]
    # Limits for the commit's date, in Unix seconds. Both ends are included.
    since: int
    until: int
    # Only commits that change these paths. ``full_history`` includes commits whose change a merge has discarded.
    pathspecs: Sequence[str]
    full_history: bool
    # The default order is by date. "topological" puts children before their parents. "given" keeps the named commits in
    # the order in which they are given.
    order: Literal["topological", "given"]
    # The limit applies before ``oldest_first`` reverses the list, so it always keeps the newest commits.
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
    """Return true if the revisions select no commit. To compare two commits, use `ancestry.contains`."""
    return not _rows(repository, [], revisions, {**walk, "limit": 1})


def has_objects(repository: git.Repository, *revisions: str) -> bool:
    """Return true if the revisions select any object. Unlike `is_empty`, this sees a ref to a tree or a blob."""
    return bool(_rows(repository, ["--objects"], revisions, {"limit": 1}))


def parents(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> dict[str, list[str]]:
    """Map the id of each commit to the ids of its parents."""
    rows = map(str.split, _rows(repository, ["--parents"], revisions, walk))
    return {row[0]: row[1:] for row in rows}


def with_boundary(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> tuple[list[str], list[str]]:
    """Return the ids of the selected commits, and the ids of their parents that are not selected."""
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
    """Start a Git process that lists the ids, to be piped into another. The caller must check its exit status."""
    return git.start(repository, "rev-list", *arguments(revisions, walk))


def not_copied(tip: str, other: str) -> tuple[str, ...]:
    """Return revisions that select the commits of ``tip`` which ``other`` lacks, even as an equivalent patch."""
    return "--cherry-pick", "--left-only", f"{tip}...{other}"


def arguments(revisions: Sequence[str], walk: Walk) -> list[str]:
    """Return the arguments for ``git rev-list`` or ``git log``. They must come last on the command line."""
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
    """Return the exit statuses of Git that count as success with these options."""
    return (0, 128) if walk.get("missing") == "empty" else (0,)


def _rows(repository: git.Repository, options: Sequence[str], revisions: Sequence[str], walk: Walk) -> list[str]:
    printed = git.output(repository, "rev-list", *options, *arguments(revisions, walk), ok=statuses(walk))
    return printed.split("\n") if printed else []


def _formatted(form: str) -> list[str]:
    return ["--no-commit-header", git.IN_UTF_8, f"--format={form}"]


def _seconds(date: str) -> int:
    """Parse a Unix time. Return 0 for '', which Git prints for the malformed date of some imported commits."""
    return int(date or 0)
