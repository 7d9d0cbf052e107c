"""Read the messages, changed files and patches of commits, with ``git log``.

The arguments ``revisions`` and ``walk`` select the commits, as they do in `commit_lists`. All functions may raise
`CheckoutError`.
"""

import os
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple, Unpack

from synapse_git.repo import git
lazy from synapse_git.repo import commit_lists
lazy from synapse_git.repo.commit_lists import Commit, Walk

RAW_DIFF = ("-r", "-z", "--raw", "--no-abbrev", "--ignore-submodules=none")
"""The diff options that produce the format which `DiffEntry.parse` reads."""

PATCH = ("--patch", "--unified=0", "--no-prefix", "--no-renames", "--full-index", "--no-color")
"""The diff options that `patches` uses. Use them for any other diff that will be compared with those patches."""

_NAMES = ("--name-only", "--no-renames", "-z")


class Message(NamedTuple):
    author: str
    author_email: str
    text: str


class DiffEntry(NamedTuple):
    """One changed file in a diff. The two paths differ if the file was renamed.

    ``letter`` is Git's status letter, such as ``D`` for a deletion.
    """

    old_path: str
    new_path: str
    letter: str

    @classmethod
    def parse(cls, facts: str, fields: Iterator[str]) -> DiffEntry:
        """Parse one entry of Git's raw diff format.

        Args:
            facts: the start of the entry, which has the modes, the blob ids and the status letter.
            fields: the remaining NUL-separated fields of the diff. The entry's one or two paths are consumed from it.
        """
        letter = facts.split()[-1][0]
        old_path = next(fields)
        return cls(old_path, next(fields) if letter == "R" else old_path, letter)


class CommitDiff(NamedTuple):
    """The files that the commit ``id`` changes. ``parent`` is the commit's first parent, or '' if it has none."""

    id: str
    parent: str
    changes: list[DiffEntry]


def messages(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[Message]:
    """Return the author and the whole message of each commit.

    The messages are in the encoding that the user has configured, so that Git can commit them again.
    """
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
    """List the files that the commits change.

    Args:
        only: ``A`` to list only added files, or ``D`` to list only deleted files.
        with_merges: also list the files in which a merge differs from every parent.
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
    """List the commits, with `Commit.paths` filled in. A merge's paths are those that differ from every parent."""
    # No path begins with a slash, so a leading slash can mark the header of a commit.
    form = "/" + "%n".join(commit_lists.FIELDS)
    printed = os.fsdecode(_log(repository, [f"--format={form}", "-c", *_NAMES], revisions, walk))
    commits = []
    for record in f"\0{printed}".split("\0/")[1:]:
        header, *fields = record.split("\0")
        changed = frozenset(field.removeprefix("\n") for field in fields if field)
        commits.append(Commit.parse(header.split("\n"))._replace(paths=changed))
    return commits


def patches(repository: git.Repository, commits: Sequence[str]) -> dict[str, str]:
    """Map each commit id to its patch, without context lines.

    The patch of a merge has only the lines that the merge adds to both sides.
    """
    options = ["--format=%x00%H", "--cc", "--no-textconv", "--no-ext-diff", "--diff-algorithm=myers", *PATCH]
    printed = os.fsdecode(_log(repository, options, commits, {"ancestors": False})).removesuffix("\n")
    patch_by_commit = {}
    for record in f"\n{printed}".split("\n\0")[1:]:
        commit, _, patch = record.partition("\n")
        patch_by_commit[commit] = patch
    return patch_by_commit


def diffs(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> list[CommitDiff]:
    """List the changed files of each commit, without detecting renames.

    A merge is listed once for each parent that the walk follows.
    """
    merges = "first-parent" if walk.get("first_parent") else "separate"
    options = ["--format=%H %P", f"--diff-merges={merges}", "--no-renames", *RAW_DIFF]
    fields = iter(git.fields(_log(repository, options, revisions, walk)))
    commits: list[CommitDiff] = []
    for field in fields:
        if field.lstrip().startswith(":"):
            commits[-1].changes.append(DiffEntry.parse(field, fields))
        else:
            commit, *parents = field.split()
            commits.append(CommitDiff(commit, parents[0] if parents else "", []))
    return commits


def written_blobs(repository: git.Repository, *revisions: str, **walk: Unpack[Walk]) -> set[tuple[str, str]]:
    """Return the path and blob id of each file version that the commits write.

    A merge is compared with each of its parents.
    """
    options = ["--format=", "--diff-merges=separate", "--no-renames", *RAW_DIFF]
    fields = iter(git.fields(_log(repository, options, revisions, walk)))
    versions = set()
    for field in fields:
        if field.lstrip().startswith(":"):
            _old_mode, _mode, _old_blob, blob, _letter = field.split()
            versions.add((next(fields), blob))
    return versions


def _log(repository: git.Repository, options: Sequence[str], revisions: Sequence[str], walk: Walk) -> bytes:
    process = git.start(repository, *git.LOG, *options, *commit_lists.arguments(revisions, walk))
    return process.result(commit_lists.statuses(walk))
