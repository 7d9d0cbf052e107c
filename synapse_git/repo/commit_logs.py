"""Read what commits say and change. They are selected as in `commit_lists`. All functions may raise `CheckoutError`."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple, Unpack

from synapse_git.base import repo_paths
from synapse_git.repo import commit_lists, git
from synapse_git.repo.commit_lists import Commit, Walk

RAW_DIFF = ("-r", "-z", "--raw", "--no-abbrev", "--ignore-submodules=none")
"""The options of a diff whose entries `DiffEntry.parse` takes."""

PATCH = ("--patch", "--unified=0", "--no-prefix", "--no-renames", "--full-index", "--no-color")
"""The options of `patches`, for a diff that is compared with those."""

_NAMES = ("--name-only", "--no-renames", "-z")


class Message(NamedTuple):
    author: str
    author_email: str
    text: str


class DiffEntry(NamedTuple):
    """One file of a diff. The paths differ for a rename. ``letter``: Git's, such as ``D`` for a deletion."""

    old_path: str
    new_path: str
    letter: str

    @classmethod
    def parse(cls, facts: str, fields: Iterator[str]) -> DiffEntry:
        """Parse one entry of Git's raw diff format. Its paths are the next ``fields``."""
        letter = facts.split()[-1][0]
        old_path = next(fields)
        return cls(old_path, next(fields) if letter == "R" else old_path, letter)


class CommitDiff(NamedTuple):
    """The files that the commit ``id`` changes. ``parent``: its first one, or ''."""

    id: str
    parent: str
    changes: list[DiffEntry]


def messages(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[Message]:
    """Read whole messages. They are in the encoding that the user has configured, so that Git can commit them again."""
    command = [word for word in git.LOG if word != git.IN_UTF_8]
    printed = git.output(repository, *command, "-z", "--format=%an%n%ae%n%B", *commit_lists.arguments(revisions, walk))
    return [Message(*record.split("\n", 2)) for record in printed.split("\0")[:-1]]


def paths(
    repository: git.Repository,
    *revisions: str,
    only: Literal["A", "D"] | None = None,
    with_merges: bool = False,
    submodules: bool = True,
    **walk: Unpack[Walk],
) -> list[str]:
    """List the files that the commits change, or ``only`` those that they add or delete.

    ``with_merges``: also the files in which a merge differs from every parent.
    """
    options = ["--format=", "--no-relative", *_NAMES]
    if only:
        options.append(f"--diff-filter={only}")
    if with_merges:
        options.append("--cc")
    if not submodules:
        options.append("--ignore-submodules")
    printed = os.fsdecode(_log(repository, options, revisions, walk))
    return [path for path in printed.split("\0") if path]


def with_paths(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[Commit]:
    """Describe the commits with their `Commit.paths`. A merge has the files that differ from every parent."""
    # No path begins with a slash, so that marks the header of a commit.
    form = "/" + "%n".join(commit_lists.FIELDS)
    printed = os.fsdecode(_log(repository, [f"--format={form}", "-c", *_NAMES], revisions, walk))
    commits = []
    for record in f"\0{printed}".split("\0/")[1:]:
        header, *fields = record.split("\0")
        changed = frozenset(field.removeprefix("\n") for field in fields if field)
        commits.append(Commit.parse(header.split("\n"))._replace(paths=changed))
    return commits


def patches(repository: git.Repository, commits: Sequence[str]) -> dict[str, str]:
    """Map each of these ids to its patch, without context. A merge has only the lines that it adds to both sides."""
    options = ["--format=%x00%H", "--cc", "--no-textconv", "--no-ext-diff", "--diff-algorithm=myers", *PATCH]
    printed = os.fsdecode(_log(repository, options, commits, {"ancestors": False})).removesuffix("\n")
    found = {}
    for record in f"\n{printed}".split("\n\0")[1:]:
        commit, _, patch = record.partition("\n")
        found[commit] = patch
    return found


def diffs(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[CommitDiff]:
    """List the changes of each commit, without renames. A merge is listed for each parent that the walk follows."""
    merges = "first-parent" if walk.get("first_parent") else "separate"
    options = ["--format=%H %P", f"--diff-merges={merges}", "--no-renames", *RAW_DIFF]
    fields = _fields(_log(repository, options, revisions, walk))
    commits: list[CommitDiff] = []
    for field in fields:
        if field.lstrip().startswith(":"):
            commits[-1].changes.append(DiffEntry.parse(field, fields))
        else:
            commit, *parents = field.split()
            commits.append(CommitDiff(commit, parents[0] if parents else "", []))
    return commits


def written_blobs(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> set[tuple[str, str]]:
    """Collect the path and the blob of each version that the commits write. A merge is compared with each parent."""
    options = ["--format=", "--diff-merges=separate", "--no-renames", *RAW_DIFF]
    fields = _fields(_log(repository, options, revisions, walk))
    found = set()
    for field in fields:
        if field.lstrip().startswith(":"):
            _old_mode, _mode, _old_blob, blob, _letter = field.split()
            found.add((next(fields), blob))
    return found


def _log(repository: git.Repository, options: Sequence[str], revisions: Sequence[str], walk: Walk) -> bytes:
    question = git.start(repository, *git.LOG, *options, *commit_lists.arguments(revisions, walk))
    return question.result(commit_lists.statuses(walk))


def _fields(printed: bytes) -> Iterator[str]:
    return map(repo_paths.from_bytes, printed.split(b"\0")[:-1])
