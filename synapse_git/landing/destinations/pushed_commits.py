"""What a branch has on the remote already, and whether a push may replace that."""

from __future__ import annotations

from collections.abc import Mapping

from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.stages import combine
from synapse_git.merging import merged_branches
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout

_MAX_REFLOG_ENTRIES = 1000


def check_replaceable(here: Checkout, branch: Branch, main: Branch, target: Target, env: Mapping[str, str]) -> None:
    """Raises NotLanded unless ``branch`` has all of ``target``, or had it and has rewritten only the user's commits."""
    tip = target.tip
    if not tip or not branches.count(here, f"{branch.commit}..{tip}"):
        return
    dropped = ("--cherry-pick", "--right-only", f"{branch.commit}...{tip}", f"^{main.commit}")
    if _was_in(here, branch, tip) and not by_others(here, env, *dropped):
        return
    shown = repo_paths.show(target.short)
    if merged_branches.has_changes_of(here.common_dir, main.commit, tip):
        detail = f"{shown} is an earlier branch of that name, which is merged"
        fix = f"Rename yours, then land again: git branch -m {texts.shell(branch.name)} NEW_NAME"
        raise NotLanded(Reason.REMOTE, detail, fix)
    revision = texts.shell_operand(target.short) if target.is_tracked else tip
    command = combine.in_its_worktree(here, branch, f"git merge {revision}")
    detail = f"{shown} has commits that it lacks, and a push would overwrite them"
    raise NotLanded(Reason.REMOTE, detail, f"Bring them in, then land again: {command}")


def by_others(here: Checkout, env: Mapping[str, str], *revisions: str) -> bool:
    """Has anybody but the user committed one of these, merges apart? ``env``: the user's. Raises: CheckoutError."""
    listed = git.output(here.common_dir, "rev-list", "--no-merges", "--no-commit-header", "--format=%ce", *revisions)
    if not listed:
        return False
    identity = git.run(["-C", here.root, "var", "GIT_COMMITTER_IDENT"], env, ok=(0, 128))
    own = repo_paths.from_bytes(identity).partition("<")[2].partition(">")[0]
    return any(email.lower() != own.lower() for email in listed.split("\n"))


def _was_in(here: Checkout, branch: Branch, commit: str) -> bool:
    """By the branch's reflog, as for ``git push --force-if-includes``."""
    options = ("--walk-reflogs", f"--max-count={_MAX_REFLOG_ENTRIES}")
    earlier = git.output(here.common_dir, "rev-list", *options, branch.ref, "--").split()
    return not branches.count(here, commit, "--not", *earlier)
