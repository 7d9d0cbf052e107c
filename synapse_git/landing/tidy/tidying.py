"""``tidy``: remove the worktrees whose work is merged, with their branches."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing.model import branches, own_commits
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.tidy import merged, removal
from synapse_git.landing.tidy.removal import Verdict
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout


class Merged(NamedTuple):
    """The worktrees that ``into`` has, such as ``origin/main``.

    ``begun``: the names of those with a commit of their own. ``main``: the local one.
    ``landed``: the worktrees that only the local main has.
    """

    into: str
    branches: list[Branch]
    begun: set[str]
    main: Branch
    landed: list[Branch]


def find(here: Checkout) -> Merged:
    """By the remote's main as last fetched. Without one, by the local main. Raises: CheckoutError."""
    known = branches.read(here)
    main = known[branches.main_name(here, known)]
    into, base = main.name, main.commit
    remote = merged.remote_main(here, known)
    if remote and (fetched := git.commit_id(here.common_dir, remote.ref)):
        into, base = remote.short, fetched
    long_lived = (remote.name if remote else main.name, main.name, *branches.USUAL_MAINS)
    others = [branch for branch in known.values() if branch.root and branch.name not in long_lived]
    found = _merged_into(here, others, base)
    rest = [branch for branch in others if branch not in found]
    landed = _merged_into(here, rest, main.commit) if base != main.commit else []
    return Merged(into, found, own_commits.having_any(here.common_dir, found), main, landed)


def _merged_into(here: Checkout, candidates: Sequence[Branch], base: str) -> list[Branch]:
    graph = merged.Graph(here.common_dir, [branch.commit for branch in candidates], base)
    names = merged.find(here.common_dir, candidates, graph)
    return [branch for branch in candidates if branch.name in names]


def judge(here: Checkout, found: Merged, people_in: Callable[[str], Sequence[str]]) -> Iterator[Verdict]:
    """Lazily, so that each worktree is checked just before it is removed. A nested one comes first."""
    worktrees = [one._replace(root=root) for one in found.branches for root in branches.worktrees_of(here, one)]
    for branch in sorted(worktrees, key=lambda branch: (-branch.root.count("/"), branch.root)):
        if branch.name not in found.begun:
            yield Verdict(branch, "it has had no commit of its own")
            continue
        try:
            verdict = removal.judge(here, branch, found.main.root, people_in(branch.root))
        except (CheckoutError, OSError) as error:
            verdict = Verdict(branch, texts.said(error))
        yield verdict
    for branch in found.landed:
        why = f"it has landed on {found.main.shown}, but {repo_paths.show(found.into)} lacks it"
        command = f"synapse-git land --no-pr --remove {texts.shell_operand(branch.name)}"
        yield Verdict(branch, f"{why}. Push {found.main.shown} first, or remove it now: {command}")


def foreseen(verdicts: Sequence[Verdict]) -> Iterator[Verdict]:
    """``verdicts`` as `removal.carry_out` would return them, one after the other."""
    for index, verdict in enumerate(verdicts):
        standing = [*(earlier for earlier in verdicts[:index] if earlier.kept), *verdicts[index + 1 :]]
        also_in = [other.branch.root for other in standing if other.branch.name == verdict.branch.name]
        yield verdict._replace(also_in=also_in)
