"""A branch's base: the long-lived branch that it leads to, and how that is known.

All that compares, lands or removes a branch asks here. Only `land --pr` knows more: ``--into``, the open pull request,
and the lower branch of a stack.

An inferred base is not stored, since a rebase may change it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from enum import StrEnum
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.repo import commit_lists, fork_points, mainlines
from synapse_git.repo.branch_origins import BranchOrigins
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.fork_points import ForkPoint
from synapse_git.repo.mainlines import DEPLOY_NAMES, DEVELOP, MAIN_NAMES, Mainline, Mainlines

REMEMBERED_KEY = "synapseBase"
"""In the branch's section of the configuration."""


class BaseReason(StrEnum):
    """How a base is known. Each value completes "The base is X, because …"."""

    ITSELF = "it is that branch"
    REMEMBERED = "it was chosen for this branch before"
    UPSTREAM = "the branch tracks it"
    CREATED = "the branch was created from it"
    FORKED = "the branch forks from it"
    MAIN = "it is the main branch"


class Base(NamedTuple):
    """``lines``: one, or several if the branch may lead to any of them. Main comes first."""

    lines: tuple[Mainline, ...]
    why: BaseReason

    @property
    def line(self) -> Mainline:
        """The likeliest one. Nothing may be written or deleted by it unless the base `is_clear`."""
        return self.lines[0]

    @property
    def is_clear(self) -> bool:
        return len(self.lines) == 1

    @property
    def names(self) -> frozenset[str]:
        return frozenset(line.name for line in self.lines)


class Bases:
    """The bases of a repository's branches at one time. Methods may raise `CheckoutError`.

    A ``ref`` is a full name, `reflogs.head_ref` for a detached worktree, or '' for a commit alone.
    """

    def __init__(self, lines: Mainlines) -> None:
        self.mainlines = lines
        self.origins = BranchOrigins(lines)
        self._known: dict[tuple[str, str], Base] = {}
        self._fork_points: dict[str, ForkPoint] = {}

    def of(self, ref: str, tip: str) -> Base:
        if (ref, tip) not in self._known:
            self._known[ref, tip] = self._find(ref, tip)
        return self._known[ref, tip]

    def preload(self, branches: Collection[tuple[str, str]]) -> None:
        """Prepare `of` for many pairs of a ref and its tip, with two processes at most."""
        if len(self.mainlines.by_name) < 2:
            return
        unknown = [pair for pair in branches if pair not in self._known and not self.mainlines.of_ref(pair[0])]
        self.origins.preload([ref for ref, _ in unknown])
        self._load_fork_points(self.origins.below_own_commits(ref, tip) for ref, tip in unknown)

    def _forked_from(self, commit: str) -> list[Mainline]:
        """The long-lived branches that the first parents of ``commit`` meet first. Main comes first."""
        self._load_fork_points([commit])
        names = self._fork_points[commit].branches
        return [line for line in self.mainlines.by_name.values() if line.name in names]

    def _find(self, ref: str, tip: str) -> Base:
        main = self.mainlines.main
        if main is None:
            raise CheckoutError("there is no main branch to compare with. Make a first commit, or fetch the remote")
        if itself := self.mainlines.of_ref(ref):
            return Base((itself,), BaseReason.ITSELF)
        if len(self.mainlines.by_name) == 1 or not tip:
            return Base((main,), BaseReason.MAIN)
        return self._stated(ref) or self._inferred(ref, tip, main)

    def _stated(self, ref: str) -> Base | None:
        remembered = self.mainlines.setting(self.mainlines.name_of(ref), REMEMBERED_KEY)
        if ref.startswith(LOCAL) and remembered and (line := self.mainlines.of_ref(FETCHED + remembered)):
            return Base((line,), BaseReason.REMEMBERED)
        # Git sets main as the upstream unasked, so that only settles a tie.
        upstream = self._upstream(ref)
        if upstream is None or upstream.is_main:
            return None
        # `git push -u origin HEAD:staging` sets an upstream too.
        start = self.origins.start(ref)
        if upstream.name in MAIN_NAMES or (start and start[0] == upstream):
            return Base((upstream,), BaseReason.UPSTREAM)
        return None

    def _inferred(self, ref: str, tip: str, main: Mainline) -> Base:
        below = self.origins.below_own_commits(ref, tip)
        met = self._forked_from(below)
        start = self.origins.start(ref)
        if start and self._still_begins_at(*start, below):
            return Base((start[0],), BaseReason.CREATED)
        if not met:
            return Base((main,), BaseReason.MAIN)
        if main not in met:
            return Base(tuple(met), BaseReason.FORKED)
        if start and start[0] in met and start[0].published.commit == main.published.commit:
            return Base((start[0],), BaseReason.CREATED)  # no rebase can have moved it from one to the other
        develop = self.mainlines.by_name.get(DEVELOP)
        if develop and develop in met and _have_other_tips(main, develop) and self._upstream(ref) != main:
            return Base((main, develop), BaseReason.FORKED)
        return Base((main,), BaseReason.FORKED)

    def _still_begins_at(self, line: Mainline, created_at: str, below: str) -> bool:
        """False once the branch has been rebased or reset to somewhere else."""
        fork = self._fork_points[below].commit
        if created_at == fork or line.name not in DEPLOY_NAMES:
            return created_at == fork
        walk = [below, f"^{fork}"] if fork else [below]
        return created_at in commit_lists.ids(self.mainlines.common_dir, *walk, first_parent=True)

    def _upstream(self, ref: str) -> Mainline | None:
        known = self.mainlines.refs.get(ref)
        return self.mainlines.of_ref(known.upstream) if known and known.upstream else None

    def _load_fork_points(self, commits: Iterable[str]) -> None:
        unknown = {commit for commit in commits if commit and commit not in self._fork_points}
        if not unknown:
            return
        tips = {}
        for line in self.mainlines.by_name.values():
            # A deploy branch is often moved to a feature's commits, which says nothing of where those lead.
            if line.is_main or line.name not in DEPLOY_NAMES:
                tips[line.name] = [ref.commit for ref in line.refs]
        self._fork_points |= fork_points.find(self.mainlines.common_dir, unknown, tips)


def read(common_dir: str) -> Bases:
    """Raises: CheckoutError."""
    return Bases(mainlines.read(common_dir))


def _have_other_tips(first: Mainline, second: Mainline) -> bool:
    """Is either ahead of the other, on the remote or here?"""
    if first.published.commit != second.published.commit:
        return True
    return second.local is not None and second.local.commit not in {ref.commit for ref in first.refs}
