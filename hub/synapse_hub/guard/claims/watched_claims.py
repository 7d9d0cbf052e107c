"""Define what `merge_watch` knows about a claim's "work", which is what is changed under the claim's paths.

A "look" is one examination of that work in Git. A "report" describes its pushed part for the other machines of a team.
"""

import threading
import time
from collections.abc import Collection
from concurrent import futures
from dataclasses import dataclass, field
from functools import cache
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.claimed_work.report import WorkReport
from synapse_git.claimed_work.tracking import Branches, Push, Work
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.claim import Claim, comparable


class BranchFiles(NamedTuple):
    """The files that the branch ``name``, in the clone of ``here``, has yet to merge into the branch ``base``."""

    here: Checkout
    ref: str
    name: str
    tip: str
    base: str
    versions: list[FileVersion]


class BaseTip(NamedTuple):
    """The ``commit`` of the base ``name``, which has the work on ``files``. Those are spelled as in Git in ``here``."""

    here: Checkout
    name: str
    commit: str
    files: set[str]


class Leaving(NamedTuple):
    """The files that leave a claim on lockable files, spelled as the claim lists them."""

    merged: Collection[str] = ()
    given_up: Collection[str] = ()
    bases: Collection[BaseTip] = ()


@dataclass
class Watched:
    """One claim, with its `Work` by the common dir of each repository.

    Attributes:
        noted: what the holder has done since the last look: a git dir, and the ref and id of a commit, if any.
        pushed: the pushes since the last look: a common dir, and the pushes by the name of the remote branch.
        begun: where lockable files were changed since the last look.
        scope: the claim's paths when the clones were last searched for earlier pushes.
        stamp: what the last look depended on, such as the state of the refs. None forces a new look.
        ends_at_merge: the claim has ``--until-merged``, or its repository has ``releaseOn merge``.
        report, is_merged: the results of the last look.
        leaving, on_branches: its further results for a claim on lockable files, which never ends as a whole.
        kept_by: the unmerged branches and a few uncommitted files that the last look has found, for ``status``.
        unfinished: all files in which the last look has found unmerged or uncommitted work.
        proved: another machine's claim, as it was when its report proved the merge.
        delivered: the last report that was sent to the owner, or None if that request failed.
        request: the latest request to the hub that has granted the claim.
    """

    works: dict[str, Work] = field(default_factory=dict)
    lock: threading.Lock = field(default_factory=threading.Lock)
    noted: list[tuple[str, str, str]] = field(default_factory=list)
    pushed: list[tuple[str, dict[str, Push]]] = field(default_factory=list)
    begun: list[Work] = field(default_factory=list)
    scope: object = None
    stamp: object = None
    looked_at: float = 0.0
    ends_at_merge: bool = False
    report: WorkReport | None = None
    kept_by: dict[str, list[str]] | None = None
    unfinished: frozenset[str] = frozenset()
    is_merged: bool = False
    leaving: Leaving = field(default_factory=Leaving)
    on_branches: list[BranchFiles] = field(default_factory=list)
    proved: Claim | None = None
    delivered: WorkReport | None = None
    request: futures.Future[str] | None = None

    def starts_look(self, stamp: object) -> bool:
        """Return true if ``stamp`` calls for a new look, and drop the last proof in that case."""
        if stamp == self.stamp:
            return False
        self.stamp, self.looked_at = stamp, time.time()
        self.is_merged, self.leaving = False, Leaving()
        return True

    def has_news(self, claim: Claim) -> bool:
        """Return true if the owner, which has granted ``claim``, lacks something of the last look's report."""
        if not self.report or claim.report in (None, self.report):
            return False
        # An owner that runs 0.18.0 drops some fields, so its copy never becomes equal.
        return not (self.report == self.delivered and self.report.agrees_with(claim.report))


@dataclass
class Findings:
    """What a look has found in all repositories. Files are spelled as in claims.

    Attributes:
        opened: the checkouts in which the work is done, or else one checkout of each repository.
        branches: the branches with ``unmerged`` files.
        changed: the claimed files that the work has changed, whether merged or not.
        on_branches, bases: for a claim on lockable files, where its unmerged and its merged files are.
    """

    opened: list[Checkout] = field(default_factory=list)
    reports: list[WorkReport] = field(default_factory=list)
    branches: set[str] = field(default_factory=set)
    changed: set[str] = field(default_factory=set)
    unmerged: set[str] = field(default_factory=set)
    uncommitted: set[str] = field(default_factory=set)
    on_branches: list[BranchFiles] = field(default_factory=list)
    bases: list[BaseTip] = field(default_factory=list)


class Round:
    """What one poll has read, so that each repository is read once for all claims."""

    def __init__(self) -> None:
        self.stamp = cache(refs.all_refs_stamp)
        self._branches: dict[str, Branches] = {}

    def branches(self, here: Checkout) -> Branches:
        if here.common_dir not in self._branches:
            self._branches[here.common_dir] = Branches(here)
        return self._branches[here.common_dir]


def covered_files(claim: Claim, here: Checkout, files: Collection[str]) -> set[str]:
    """Return the ``files`` of ``here`` that are under the paths of ``claim``."""
    scope, listed = set(claim.scope()), [*files]
    pairs = zip(listed, comparable(claim.worktree, in_tree(listed, here)), strict=True)
    return {file for file, spelled in pairs if not scope.isdisjoint(repo_paths.upwards(spelled))}
