"""Handle a branch that was merged into main, after which main reverted some of its changes.

Only the user knows whether the reverted changes should come back. So a landing of later commits on that branch stops
and offers both choices, and the branch is not removed.
"""

from synapse_git.base import repo_paths, texts
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.stages import combine
from synapse_git.merging import merged_branches
from synapse_git.merging.merged_cache import MergedPart
from synapse_git.repo.checkout import Checkout


def check(here: Checkout, branch: Branch, main: Branch) -> None:
    """Raise NotLanded if main has reverted part of the branch's merged changes.

    Landing the branch's later commits would drop the reverted changes from the branch too.
    """
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    # `taken_back` pairs each file in which main has undone merged changes with the commit that undid them. `last` is
    # the branch's last merged commit.
    if not part.taken_back:
        return
    # The branch was squashed into main, and Git's merge base is older than that squash. A plain merge therefore treats
    # the reverted hunks as new changes of the branch, and brings them back.
    merge = combine.on_branch(here, branch, f"git merge --no-edit {texts.shell_operand(main.name)}")
    rebase = combine.on_branch(here, branch, f"git rebase --onto {texts.shell(main.name)} {part.last[:10]}")
    warning = combine.merge_warning(here, branch, main, part.last)
    fix = f"Choose, then land again. To bring those changes back: {merge}    To leave them out{warning}: {rebase}"
    raise NotLanded(Reason.CONFLICT, describe(part, main.name), fix, paths=[*dict(part.taken_back)])


def notes(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """Return a note if main has partly reverted a branch that has already landed. Raises: CheckoutError."""
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    return [describe(part, main.name)] if part.taken_back else []


def why_kept(here: Checkout, branch: Branch, part: MergedPart, main: str) -> str:
    """Return why the branch is not removed, and how to remove it anyway. ``main`` is the name of its base branch."""
    if branch.root:
        rebase = combine.on_branch(here, branch, f"git rebase --onto {texts.shell(main)} {branch.commit[:10]}")
        return f"{describe(part, main)}. To give those changes up, so that it can be removed: {rebase}"
    return f"{describe(part, main)}. To delete it anyway: git branch -D -- {texts.shell(branch.name)}"


def describe(part: MergedPart, main: str) -> str:
    """Return a sentence that names the reverting commits on ``main``, and the affected files."""
    commits = texts.few([*dict.fromkeys(commit[:10] for _, commit in part.taken_back)])
    paths = texts.few([repo_paths.show(path) for path, _ in part.taken_back])
    return f"it is merged, partly taken back: {commits} of {repo_paths.show(main)} undid changes in {paths}"
