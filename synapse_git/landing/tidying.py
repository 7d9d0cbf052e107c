"""``tidy``: remove the worktrees whose work is merged, with their branches."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing import branches, merged, own_commits, removal
from synapse_git.landing.branches import Branch
from synapse_git.landing.steps import Steps
from synapse_git.repo import git, remotes
from synapse_git.repo.checkout import Checkout


class Merged(NamedTuple):
    """The worktrees that ``into`` has, such as ``origin/main``.

    ``begun``: the names of those with a commit of their own. ``main_root``: the checkout of the local main, or ''.
    """

    into: str
    branches: list[Branch]
    begun: set[str]
    main_root: str


class Verdict(NamedTuple):
    """``kept``: why it stays, '' if it goes."""

    branch: Branch
    kept: str


def find(here: Checkout) -> Merged:
    """By the remote's main as last fetched. Without one, by the local main. Raises: CheckoutError."""
    known = branches.read(here)
    main = known[branches.main_name(here, known)]
    into, base = main.name, main.commit
    remote = remotes.counterpart(here.common_dir, main.name)
    if remote and (fetched := git.commit_id(here.common_dir, remote.ref)):
        into, base = remote.short, fetched
    long_lived = (main.name, *branches.USUAL_MAINS)
    others = [branch for branch in known.values() if branch.root and branch.name not in long_lived]
    graph = merged.Graph(here.common_dir, [branch.commit for branch in others], base)
    names = merged.find(here.common_dir, others, graph)
    found = [branch for branch in others if branch.name in names]
    return Merged(into, found, own_commits.having_any(here.common_dir, found), main.root)


def judge(here: Checkout, found: Merged, people_in: Callable[[str], Sequence[str]]) -> Iterator[Verdict]:
    """Lazily, so that each worktree is checked just before it is removed. A nested one comes first."""
    for branch in sorted(found.branches, key=lambda branch: (-branch.root.count("/"), branch.root)):
        if branch.name not in found.begun:
            yield Verdict(branch, "it has had no commit of its own")
            continue
        try:
            kept = removal.obstacle(here, branch, found.main_root, people_in(branch.root))
        except (CheckoutError, OSError) as error:
            kept = texts.said(error)
        yield Verdict(branch, kept)


def carry_out(here: Checkout, steps: Steps, verdict: Verdict) -> Verdict:
    """What became of it. Git may still refuse."""
    return verdict if verdict.kept else verdict._replace(kept=removal.remove(here, steps, verdict.branch))
