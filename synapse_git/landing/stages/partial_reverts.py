"""Stop at a merged branch of which main has taken some changes back. Only the user knows if they should return."""

from __future__ import annotations

from synapse_git.base import repo_paths, texts
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.stages import combine
from synapse_git.merging import merged_branches
from synapse_git.merging.merged_cache import MergedPart
from synapse_git.repo.checkout import Checkout


def check(here: Checkout, branch: Branch, main: Branch) -> None:
    """Refuse to land later commits, which would drop those changes from the branch. Raises: NotLanded."""
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    if not part.taken_back:
        return
    # Git's merge base is older than the squash, so a merge sees the reverted hunks as the branch's own.
    merge = combine.on_branch(here, branch, f"git merge --no-edit {texts.shell_operand(main.name)}")
    rebase = combine.on_branch(here, branch, f"git rebase --onto {texts.shell(main.name)} {part.last[:10]}")
    warning = combine.merge_warning(here, branch, main, part.last)
    fix = f"Choose, then land again. To bring those changes back: {merge}    To leave them out{warning}: {rebase}"
    raise NotLanded(Reason.CONFLICT, describe(part, main.name), fix, paths=[*dict(part.taken_back)])


def notes(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """What to say of a branch that has landed already. Raises: CheckoutError."""
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    return [describe(part, main.name)] if part.taken_back else []


def why_kept(here: Checkout, branch: Branch, part: MergedPart, main: str) -> str:
    """Say why the branch is not removed, and how to let it go. ``main``: the name of its base."""
    if branch.root:
        rebase = combine.on_branch(here, branch, f"git rebase --onto {texts.shell(main)} {branch.commit[:10]}")
        return f"{describe(part, main)}. To give those changes up, so that it can be removed: {rebase}"
    return f"{describe(part, main)}. To delete it anyway: git branch -D -- {texts.shell(branch.name)}"


def describe(part: MergedPart, main: str) -> str:
    """Name the commits of ``main`` that took changes back, and the files."""
    commits = texts.few([*dict.fromkeys(commit[:10] for _, commit in part.taken_back)])
    paths = texts.few([repo_paths.show(path) for path, _ in part.taken_back])
    return f"it is merged, partly taken back: {commits} of {repo_paths.show(main)} undid changes in {paths}"
