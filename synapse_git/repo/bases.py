"""Find a branch's "base": the long-lived branch, such as main or develop, that it will be merged into.

Git does not record this, so it is taken from the configuration, or inferred from reflogs and history. An inferred base
is not stored, since a rebase may change it. A long-lived branch is also called a "mainline", or "line" for short.

All code that compares, merges or removes a branch asks `Bases.of`. Only `synapse-git land --pr` has further sources:
its option ``--into``, the open pull request, and the lower branch in a stack of branches.
"""

from collections.abc import Collection, Iterable
from enum import StrEnum
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.repo import mainlines
from synapse_git.repo.branch_origins import BranchOrigins
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.mainlines import DEPLOY_NAMES, DEVELOP, MAIN_NAMES, Mainline, Mainlines
lazy from synapse_git.repo import commit_lists, fork_points
lazy from synapse_git.repo.fork_points import ForkPoint

REMEMBERED_KEY = "synapseBase"
"""The key, in a branch's section of Git's configuration, that stores the base which was chosen for the branch."""


class BaseReason(StrEnum):
    """How a base is known. Each value completes "The base is X, because …"."""

    ITSELF = "it is that branch"
    REMEMBERED = "it was chosen for this branch before"
    UPSTREAM = "the branch tracks it"
    CREATED = "the branch was created from it"
    FORKED = "the branch forks from it"
    MAIN = "it is the main branch"


class Base(NamedTuple):
    """A branch's base, and how it was found.

    ``lines`` has several branches if the base could be any of them. The main branch comes first.
    """

    lines: tuple[Mainline, ...]
    why: BaseReason

    @property
    def line(self) -> Mainline:
        """The most likely base. Write or delete nothing on the strength of it, unless `is_clear` is true."""
        return self.lines[0]

    @property
    def is_clear(self) -> bool:
        return len(self.lines) == 1

    @property
    def names(self) -> frozenset[str]:
        return frozenset(line.name for line in self.lines)


class Bases:
    """The bases of a repository's branches at one moment. Methods may raise `CheckoutError`.

    A ``ref`` argument is a full ref name, `reflogs.head_ref` for a detached worktree, or '' for a commit without a ref.
    """

    def __init__(self, lines: Mainlines) -> None:
        self.mainlines = lines
        self.origins = BranchOrigins(lines)
        self._known: dict[tuple[str, str], Base] = {}
        self._fork_points: dict[str, ForkPoint] = {}

    def of(self, ref: str, tip: str) -> Base:
        """Return the base of ``ref``, whose current commit is ``tip``."""
        if (ref, tip) not in self._known:
            self._known[ref, tip] = self._find(ref, tip)
        return self._known[ref, tip]

    def preload(self, branches: Collection[tuple[str, str]]) -> None:
        """Load the data that `of` needs for many (ref, tip) pairs, with at most two Git processes."""
        if len(self.mainlines.by_name) < 2:
            return
        unknown = [pair for pair in branches if pair not in self._known and not self.mainlines.of_ref(pair[0])]
        self.origins.preload([ref for ref, _ in unknown])
        self._load_fork_points(self.origins.below_own_commits(ref, tip) for ref, tip in unknown)

    def _forked_from(self, commit: str) -> list[Mainline]:
        """Return the mainlines that are reached first when following the first parents of ``commit``, main first."""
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
        """Return the base that the branch's configuration names, or None if it has to be inferred."""
        remembered = self.mainlines.setting(self.mainlines.name_of(ref), REMEMBERED_KEY)
        if ref.startswith(LOCAL) and remembered and (line := self.mainlines.of_ref(FETCHED + remembered)):
            return Base((line,), BaseReason.REMEMBERED)
        # Git sets main as the upstream without being asked. So that is weak evidence, which only breaks a tie in
        # `_inferred`.
        upstream = self._upstream(ref)
        if upstream is None or upstream.is_main:
            return None
        # `git push -u origin HEAD:staging` also sets an upstream, although staging is not the base. So trust the
        # upstream only if it has a name such as develop, or if the branch was created from it (`start[0]`).
        start = self.origins.start(ref)
        if upstream.name in MAIN_NAMES or (start and start[0] == upstream):
            return Base((upstream,), BaseReason.UPSTREAM)
        return None

    def _inferred(self, ref: str, tip: str, main: Mainline) -> Base:
        """Infer the base from where the branch was created, and from where its history joins a mainline."""
        below_own_commits = self.origins.below_own_commits(ref, tip)
        forked_from = self._forked_from(below_own_commits)
        # `start` is the mainline and the commit from which the branch was created, or None if the reflog does not show
        # that.
        start = self.origins.start(ref)
        if start and self._still_begins_at(*start, below_own_commits):
            return Base((start[0],), BaseReason.CREATED)
        if not forked_from:
            return Base((main,), BaseReason.MAIN)
        if main not in forked_from:
            return Base(tuple(forked_from), BaseReason.FORKED)
        if start and start[0] in forked_from and start[0].published.commit == main.published.commit:
            # The branch was created from a mainline that is at the same commit as main. So no rebase can have moved the
            # branch from that mainline to main.
            return Base((start[0],), BaseReason.CREATED)
        develop = self.mainlines.by_name.get(DEVELOP)
        # The branch forks at a commit that both main and develop have, so either may be its base.
        if develop and develop in forked_from and _have_other_tips(main, develop) and self._upstream(ref) != main:
            return Base((main, develop), BaseReason.FORKED)
        return Base((main,), BaseReason.FORKED)

    def _still_begins_at(self, line: Mainline, created_at: str, below: str) -> bool:
        """Return true unless the branch has been rebased or reset away from the commit ``created_at``.

        ``below`` is the commit just below the branch's own commits.
        """
        fork = self._fork_points[below].commit
        if created_at == fork or line.name not in DEPLOY_NAMES:
            return created_at == fork
        # `_load_fork_points` ignores deploy branches such as staging, so ``created_at`` may lie above the fork point.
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
            # A deploy branch such as staging is often moved to a feature's commits. That says nothing about the
            # feature's base, so ignore deploy branches.
            if line.is_main or line.name not in DEPLOY_NAMES:
                tips[line.name] = [ref.commit for ref in line.refs]
        self._fork_points |= fork_points.find(self.mainlines.common_dir, unknown, tips)


def read(common_dir: str) -> Bases:
    """Read the repository's long-lived branches, and return a `Bases` for them. Raises: CheckoutError."""
    return Bases(mainlines.read(common_dir))


def _have_other_tips(first: Mainline, second: Mainline) -> bool:
    """Return true if the two mainlines are at different commits, on the remote or in the local branch of ``second``."""
    # `published` is the remote-tracking ref, or the local ref if the branch exists only locally.
    if first.published.commit != second.published.commit:
        return True
    return second.local is not None and second.local.commit not in {ref.commit for ref in first.refs}
