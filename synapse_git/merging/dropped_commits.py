"""Find the commits whose content is lost when a branch is moved or deleted.

After ``git reset --hard HEAD~1``, a commit's changes are gone. After a rebase, an amend or a soft reset, the commit is
gone too, but its changes survive elsewhere. `unpushed` lists the candidates, and `with_lost_content` tells the two
cases apart.

The result only decides whether to ask or warn the user, never whether to delete something. All functions may raise
`CheckoutError`.

A match by patch id or by similar lines is good enough here, because the reflog still has the commits. We keep no ref on
dropped commits, since that could preserve a secret.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from synapse_git.merging import merged_branches
from synapse_git.repo import ancestry, commit_lists, commit_logs, git, ref_lists, uncommitted
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.commit_logs import PATCH

# The stash is excluded: an entry keeps its parent commit reachable, but only until it is popped. A prefetched
# commit may be gone from the remote by now.
ALL_REFS = ("--exclude=refs/stash", "--exclude=refs/prefetch/*", "--all")

_MAX_COMMITS = 1000

# For each path, as Git quotes it: the lines that a patch adds and removes, each with its leading + or -.
type _Changes = dict[str, set[str]]


class Remains(NamedTuple):
    """Where the commits' content may have survived after the branch was moved.

    Attributes:
        tips: the commits that branches have moved to.
        stashes: the new stash entries.
        in_files: true to search the checkout's files too.
        by_rebase: true if a rebase has moved the branch.
        abandoned: commits that are branch tips now, but will no longer be after the move.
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
    """Return the commits of ``tip`` that no other ref has, newest first.

    ``holders`` are the arguments of ``git rev-list`` that select those other refs. If the upstream of ``branch`` was
    rewritten, the commits that it had before still count as pushed.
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
    """Return the ``commits`` whose changes to at least one file no longer exist anywhere.

    Args:
        commits: the result of `unpushed`.
        target: the commit that the branch was moved to. It is '' if the branch was deleted, or if that is not known.
    """
    if not commits:
        return []
    tip = commits[0].id
    rebased = _rebased(root, commits, target) if remains.by_rebase else []
    # A rebase keeps a commit's author, author date and subject. A commit with such a copy has survived.
    picked = {(commit.authored, commit.subject) for commit in rebased}
    suspects = [commit for commit in commits if (commit.authored, commit.subject) not in picked]
    if not suspects:
        return []
    search = _Search(root, tip, _paths(root, suspects), target, remains)
    changes = _changes_by_commit(root, commits)
    resolved_by_hand = _files_with_new_lines(_changes_by_commit(root, rebased).values(), changes.values())
    lost = []
    for commit in suspects:
        files = changes[commit.id]
        if resolved_by_hand.isdisjoint(files) and any(search.is_lost(path, lines) for path, lines in files.items()):
            lost.append(commit)
    if not lost:
        return []
    # Nothing is lost if the branch was merged somewhere, even by a squash.
    likely = {git.commit_id(root, "HEAD"), *merged_branches.likely_targets(root, tip)}.difference(remains.abandoned)
    merge_targets = {target, *remains.tips, *likely} - {"", tip}
    return [] if merged_branches.is_merged(root, tip, merge_targets) else lost


def carried_by(root: str, commits: Sequence[Commit], copy: str) -> list[str]:
    """Return the ids of the ``commits`` for which the commit ``copy`` makes at least half of the same line changes."""
    if not commits:
        return []
    changes = _changes_by_commit(root, commits, copy)
    carried = []
    for commit in commits:
        total = shared = 0
        for path, lines in changes[commit.id].items():
            significant = _additions(lines) or lines
            total += len(significant)
            shared += len(significant & changes[copy][path])
        if shared and 2 * shared >= total:
            carried.append(commit.id)
    return carried


class _Search:
    """A comparison of the branch's old tip with each location where its content may have survived.

    Only the files in ``pathspecs`` are compared.
    """

    def __init__(self, root: str, tip: str, pathspecs: Sequence[str], target: str, remains: Remains) -> None:
        def missing_in(commit: str) -> _Changes:
            return _parse_patch(git.output(root, "diff-tree", "-r", *PATCH, commit, tip, "--", *pathspecs))

        self._removed_by_move = missing_in(target) if target else None
        self._missing = [missing_in(commit) for commit in {*remains.tips, *remains.stashes} - {target}]
        self._untracked: set[str] = set()
        if remains.in_files:
            self._missing.append(_parse_patch(git.output(root, "diff-index", "-R", *PATCH, tip, "--", *pathspecs)))
            self._untracked.update(git.output(root, "ls-files", "--others", "--", *pathspecs).split("\n"))
        for stash in remains.stashes:
            # The third parent of a stash entry has its untracked files.
            if untracked := git.commit_id(root, f"{stash}^3"):
                self._untracked.update(git.output(root, "ls-tree", "-r", "--name-only", untracked).split("\n"))

    def is_lost(self, path: str, lines: set[str]) -> bool:
        """Return true if the move has removed some of a file's changed ``lines``, and none of them has survived."""
        # Prefer the added lines as evidence. A removed line is also absent where somebody else has replaced it.
        significant = _additions(lines) or lines
        if self._removed_by_move is not None:
            significant = significant & self._removed_by_move[path]
        if not significant or path in self._untracked:
            return False
        return all(significant <= missing[path] for missing in self._missing)


def _rebased(root: str, commits: Sequence[Commit], target: str) -> list[Commit]:
    """Return the commits of ``target`` that a rebase has made from ``commits``."""
    authored = {commit.authored for commit in commits}
    return [commit for commit in listed(root, target, f"^{commits[0].id}") if commit.authored in authored]


def _files_with_new_lines(rebased: Iterable[_Changes], originals: Iterable[_Changes]) -> set[str]:
    """Return the files in which the rebased commits add lines that no original commit added.

    Somebody has resolved a conflict in these files, so a commit that was squashed there cannot be recognised.
    """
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
    """Return pathspecs for the files that ``commits`` change."""
    names = commit_logs.paths(root, *(commit.id for commit in commits), with_merges=True, ancestors=False)
    return uncommitted.specs(set(names))


def _changes_by_commit(root: str, commits: Sequence[Commit], *more_ids: str) -> dict[str, _Changes]:
    """Return each commit's changed lines, by id. For a merge, only lines that differ from both parents count."""
    if not commits:
        return {}
    patches = commit_logs.patches(root, [*(commit.id for commit in commits), *more_ids])
    return {commit: _parse_patch(patch) for commit, patch in patches.items()}


def _parse_patch(patch: str) -> _Changes:
    """Return the changed lines in a patch, by path.

    A binary or empty file has no lines, so the id of its new content stands in for them. Likewise, the new mode stands
    in for a change of mode.
    """
    changes: _Changes = defaultdict(set)
    for section in f"\n{patch}".split("\ndiff --")[1:]:
        header, _, hunks = section.partition("\n@@")
        title, *details = header.split("\n")
        kind, _, names = title.partition(" ")
        if kind == "git":
            path, signs = names[: len(names) // 2], ("+", "-")  # the header names the path twice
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
