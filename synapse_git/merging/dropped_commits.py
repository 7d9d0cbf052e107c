"""Which commits has a branch given up together with their content?

The answer decides about a question or a report, and never about a deletion. All functions may raise `CheckoutError`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple, TypeAlias

from synapse_git.merging import merged_branches
from synapse_git.repo import ancestry, commit_lists, commit_logs, git, ref_lists, uncommitted
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.commit_logs import PATCH

# A stash entry holds its parent too, but only until it is popped.
ALL_REFS = ("--exclude=refs/stash", "--all")

_MAX_COMMITS = 1000

# The lines that a patch adds and removes, each with its sign, by the file's path as Git quotes it.
_Changes: TypeAlias = dict[str, set[str]]


class Remains(NamedTuple):
    """Where the content may have gone after the branch was moved.

    ``tips``: the commits that branches have moved to. ``stashes``: new stash entries. ``in_files``: look at the
    checkout too. ``by_rebase``: a rebase has moved the branch.
    ``abandoned``: commits that are the tips of branches now, but will not be by then.
    """

    tips: Sequence[str] = ()
    stashes: Sequence[str] = ()
    in_files: bool = False
    by_rebase: bool = False
    abandoned: Collection[str] = ()


def listed(root: str, *revisions: str, ancestors: bool = True) -> list[Commit]:
    """List the selected commits, newest first. A revision that is missing is left out."""
    return commit_lists.describe(
        root, *revisions, ancestors=ancestors, order="topological", limit=_MAX_COMMITS, missing="skip"
    )


def unpushed(root: str, branch: str, tip: str, holders: Sequence[str] = ALL_REFS) -> list[Commit]:
    """The commits of ``tip`` that none of ``holders``, which are arguments of ``git rev-list``, has. Newest first.

    What the upstream of ``branch`` had before it was rewritten counts as pushed.
    """
    commits = listed(root, tip, "--not", *holders)
    if not commits:
        return []
    upstream = ref_lists.upstream(root, branch)
    if not upstream.startswith("refs/remotes/"):
        return commits
    fork_point = ancestry.fork_point(root, upstream, tip, missing="empty")
    return listed(root, tip, "--not", fork_point, *holders) if fork_point else commits


def with_lost_content(root: str, commits: Sequence[Commit], target: str, remains: Remains) -> list[Commit]:
    """Those of ``commits``, as `unpushed` lists them, whose changes to some file are found nowhere any more.

    ``target``: the commit that the branch was moved to; '' if it was deleted, or if that is not known.
    """
    if not commits:
        return []
    tip = commits[0].id
    rebased = _rebased(root, commits, target) if remains.by_rebase else []
    picked = {(commit.authored, commit.subject) for commit in rebased}
    suspects = [commit for commit in commits if (commit.authored, commit.subject) not in picked]
    if not suspects:
        return []
    search = _Search(root, tip, _paths(root, suspects), target, remains)
    changes = _changes_by_commit(root, commits)
    resolved = _files_with_new_lines(_changes_by_commit(root, rebased).values(), changes.values())
    lost = []
    for commit in suspects:
        files = changes[commit.id]
        if resolved.isdisjoint(files) and any(search.is_lost(path, lines) for path, lines in files.items()):
            lost.append(commit)
    if not lost:
        return []
    likely = {git.commit_id(root, "HEAD"), *merged_branches.likely_targets(root, tip)}.difference(remains.abandoned)
    merge_targets = {target, *remains.tips, *likely} - {"", tip}
    return [] if merged_branches.is_merged(root, tip, merge_targets) else lost


def carried_by(root: str, commits: Sequence[Commit], copy: str) -> list[str]:
    """Those of ``commits`` of whose changes the commit ``copy`` makes at least half."""
    if not commits:
        return []
    changes = _changes_by_commit(root, commits, copy)
    carried = []
    for commit in commits:
        total = shared = 0
        for path, lines in changes[commit.id].items():
            telling = _additions(lines) or lines
            total += len(telling)
            shared += len(telling & changes[copy][path])
        if shared and 2 * shared >= total:
            carried.append(commit.id)
    return carried


class _Search:
    """Compares the old tip with each place where its content may be, in the files of ``pathspecs``."""

    def __init__(self, root: str, tip: str, pathspecs: Sequence[str], target: str, remains: Remains) -> None:
        def missing_in(commit: str) -> _Changes:
            return _parsed(git.output(root, "diff-tree", "-r", *PATCH, commit, tip, "--", *pathspecs))

        self._taken = missing_in(target) if target else None
        self._missing = [missing_in(commit) for commit in {*remains.tips, *remains.stashes} - {target}]
        self._untracked: set[str] = set()
        if remains.in_files:
            self._missing.append(_parsed(git.output(root, "diff-index", "-R", *PATCH, tip, "--", *pathspecs)))
            self._untracked.update(git.output(root, "ls-files", "--others", "--", *pathspecs).split("\n"))
        for stash in remains.stashes:
            if untracked := git.commit_id(root, f"{stash}^3"):
                self._untracked.update(git.output(root, "ls-tree", "-r", "--name-only", untracked).split("\n"))

    def is_lost(self, path: str, lines: set[str]) -> bool:
        """Has the move taken some of these changes of a file, of which none has come back anywhere?"""
        # A replaced line is also gone where somebody else has replaced it, so additions tell more.
        telling = _additions(lines) or lines
        if self._taken is not None:
            telling = telling & self._taken[path]
        if not telling or path in self._untracked:
            return False
        return all(telling <= missing[path] for missing in self._missing)


def _rebased(root: str, commits: Sequence[Commit], target: str) -> list[Commit]:
    """The commits of ``target`` that a rebase has made from ``commits``."""
    authored = {commit.authored for commit in commits}
    return [commit for commit in listed(root, target, f"^{commits[0].id}") if commit.authored in authored]


def _files_with_new_lines(rebased: Iterable[_Changes], originals: Iterable[_Changes]) -> set[str]:
    """The files in which a conflict was resolved. A commit that was squashed there cannot be recognised."""
    added: _Changes = defaultdict(set)
    for changes in rebased:
        for path, lines in changes.items():
            added[path] |= _additions(lines)
    for changes in originals:
        for path, lines in changes.items():
            added[path] -= lines
    return {path for path, lines in added.items() if lines}


def _additions(lines: set[str]) -> set[str]:
    return {line for line in lines if line.startswith("+")}


def _paths(root: str, commits: Sequence[Commit]) -> list[str]:
    """The pathspecs of the files that ``commits`` change."""
    names = commit_logs.paths(root, *(commit.id for commit in commits), with_merges=True, ancestors=False)
    return uncommitted.specs(set(names))


def _changes_by_commit(root: str, commits: Sequence[Commit], *more_ids: str) -> dict[str, _Changes]:
    """A merge has only the lines that it adds to both sides."""
    if not commits:
        return {}
    patches = commit_logs.patches(root, [*(commit.id for commit in commits), *more_ids])
    return {commit: _parsed(patch) for commit, patch in patches.items()}


def _parsed(patch: str) -> _Changes:
    """The id of its new content stands for the lines of a binary or empty file, and a new mode for its change."""
    changes: _Changes = defaultdict(set)
    for section in f"\n{patch}".split("\ndiff --")[1:]:
        header, _, hunks = section.partition("\n@@")
        title, *details = header.split("\n")
        kind, _, names = title.partition(" ")
        if kind == "git":
            path, signs = names[: len(names) // 2], ("+", "-")  # it is named twice
        else:
            path, signs = names, ("++", "--")
        for line in hunks.split("\n")[1:]:
            if line.startswith(signs):
                changes[path].add(line[0] + line[len(signs[0]) :])
        if not hunks:
            for line in details:
                if line.startswith(("index ", "new mode ")):
                    changes[path].add(line.rpartition("..")[2].removeprefix("new mode ").split()[0])
    return changes
