"""Find the commits whose work is dropped when a branch moves to another tip. Importing this loads pygit2."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from synapse_git.landing.model import branches
from synapse_git.merging import merged_branches, net_change
from synapse_git.merging.net_change import Fate, MissingChange
from synapse_git.repo import git, reflogs

_REPLAY = re.compile(r"(rebase|pull)[^:]*(\((pick|reword|edit|squash|fixup|continue)\):|: fast-forward)")
_START = re.compile(r"(rebase|pull)[^:]*\(start\):")
_FINISH = re.compile(r"(rebase|pull)[^:]*\(finish\):")


class BranchCommit(NamedTuple):
    """``authored``: the author's address and date. ``paths``: of a merge, those that differ from every parent."""

    id: str
    is_merge: bool
    author: str
    authored: str
    subject: str
    paths: frozenset[str]


def is_rebase(reflog_message: str) -> bool:
    return bool(_FINISH.match(reflog_message))


def listed(common_dir: str, *revisions: str) -> list[BranchCommit]:
    """The commits that these arguments of ``git log`` select, oldest first. Raises: CheckoutError."""
    # No path begins with a slash, so that marks the header of a commit.
    form = "--format=/%H %P%n%an%n%ae %at%n%s"
    options = ("--reverse", "--topo-order", "--no-show-signature", "--root", "-c", "--name-only", "--no-renames", "-z")
    commits = []
    for record in f"\0{git.output(common_dir, 'log', form, *options, *revisions, '--')}".split("\0/")[1:]:
        header, *fields = record.split("\0")
        ids, author, authored, subject = header.split("\n", 3)
        commit, *parents = ids.split()
        paths = frozenset(field.removeprefix("\n") for field in fields if field)
        commits.append(BranchCommit(commit, len(parents) > 1, author, authored, subject, paths))
    return commits


class Rewrites:
    """Compares tips of one branch. Methods may raise `CheckoutError`.

    ``main``: the commit of its base. ``others``: arguments of ``git rev-list`` for commits that are not its own.
    """

    def __init__(self, common_dir: str, main: str, others: Sequence[str]) -> None:
        self._common_dir = common_dir
        self._main = main
        self._others = others

    def dropped(self, old: str, new: str, *, by_copying: bool) -> list[BranchCommit]:
        """The unmerged commits of ``old`` whose work ``new`` lacks, oldest first.

        ``by_copying``: a rebase or a cherry-pick made ``new``. Then a commit is kept if it has a copy, whose content
        differs where a conflict was resolved. Otherwise only the content counts.
        """
        merged = merged_branches.merged_part(self._common_dir, old, self._main).last or self._main
        span = (old, "--not", new, self._main, merged, *self._others)
        commits = listed(self._common_dir, *span)
        suspects = self._without_copy(commits, old, new) if by_copying else commits
        if not suspects:
            return []
        starts = self._starts(span)
        if not starts:
            return suspects
        missing = min((net_change.missing(self._common_dir, start, old, new) for start in starts), key=len)
        copied = [commit for commit in commits if commit not in suspects]
        were_squashed = by_copying and self._replayed_all(old, new, merged)
        dropped = set[BranchCommit]()
        for change in missing:
            dropped.update(_blamed(change, suspects, copied, were_squashed=were_squashed))
        return [commit for commit in suspects if commit in dropped]

    def _without_copy(self, commits: Sequence[BranchCommit], old: str, new: str) -> list[BranchCommit]:
        """A merge has no copy: ``--rebase-merges`` merges anew, and loses what was written in it."""
        made = listed(self._common_dir, "--no-merges", new, "--not", old, self._main)
        copies = Counter((commit.authored, commit.subject) for commit in made)
        left = []
        for commit in commits:
            if not commit.is_merge and copies[commit.authored, commit.subject]:
                copies[commit.authored, commit.subject] -= 1
            else:
                left.append(commit)
        return left

    def _starts(self, span: Sequence[str]) -> list[str]:
        """The newest commits on which those of ``span`` build. There are several if main was merged in."""
        rows = git.output(self._common_dir, "rev-list", "--boundary", *span, "--").split()
        boundary = [row[1:] for row in rows if row.startswith("-")]
        if len(boundary) < 2:
            return boundary
        return git.output(self._common_dir, "merge-base", "--independent", *boundary).split()

    def _replayed_all(self, old: str, new: str, merged: str) -> bool:
        """Does a worktree's reflog show that the rebase to ``new`` applied as many commits as ``old`` had?

        Nothing else tells a commit that was squashed and had a conflict from one that was skipped.
        """
        heads = branches.head_refs(self._common_dir).values()
        for log in reflogs.read(self._common_dir, [*heads]).values():
            if steps := _rebase_to(log, new):
                applied = sum(
                    bool(_REPLAY.match(one.message)) and one.tree != last.tree for last, one in pairwise(steps)
                )
                span = (old, "--not", steps[0].commit, self._main, merged, "--")
                return applied >= int(git.output(self._common_dir, "rev-list", "--count", "--no-merges", *span))
        return False


def _rebase_to(log: Sequence[reflogs.RefMove], new: str) -> list[reflogs.RefMove]:
    """The entries of HEAD's ``log`` from the start to the end of the rebase that made ``new``, oldest first."""
    steps: list[reflogs.RefMove] = []
    for move in log:
        if steps or (move.commit == new and is_rebase(move.message)):
            steps.append(move)
            if _START.match(move.message):
                return steps[::-1]
    return []


def _blamed(
    change: MissingChange, suspects: Sequence[BranchCommit], copied: Sequence[BranchCommit], *, were_squashed: bool
) -> Sequence[BranchCommit]:
    """Those of ``suspects`` to which a missing change may belong. None if a resolved conflict explains it."""
    writers = [commit for commit in suspects if commit.paths & change.names]
    if not writers:
        # A merge that takes one parent's version of a file does not list that file.
        return [] if any(commit.paths & change.names for commit in copied) else suspects
    if were_squashed and change.fate is Fate.REWORKED:
        return [commit for commit in writers if commit.is_merge]
    return writers
