"""Refuse to rewrite commits that a tag or another unmerged remote branch holds."""

from __future__ import annotations

from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations.remote_view import RemoteView
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.merging import merged_branches
from synapse_git.repo import ancestry, commit_lists, git, ref_lists, remotes
from synapse_git.repo.checkout import Checkout


def check_tags(here: Checkout, branch: Branch, main: Branch) -> None:
    """Refuse a branch with tagged commits. Raises: NotLanded, CheckoutError."""
    if tags := _holders(here, branch, main, "refs/tags"):
        tag = repo_paths.show(tags[0].removeprefix("refs/tags/"))
        detail = f"the tag {tag} holds commits of it that {main.shown} lacks, so it may belong to a release"
        raise NotLanded(Reason.REMOTE, detail, _fix(branch, main, "BRANCH"))


def check_remote_branches(here: Checkout, branch: Branch, main: Branch, pushed_as: str, view: RemoteView) -> None:
    """Refuse a branch in a stack. ``pushed_as``: the name of its own copy. Raises: NotLanded, CheckoutError."""
    for ref in _holders(here, branch, main, "refs/remotes"):
        holder = remotes.parse(here.common_dir, ref)
        if holder is None or holder.name in (pushed_as, "HEAD"):
            continue
        with suppress(NotLanded):  # if its remote is out of reach, the last fetch counts
            view.fetch(holder)
        tip = git.commit_id(here.common_dir, ref)
        if not tip or not _holders(here, branch, main, ref):
            continue
        if not merged_branches.has_changes_of(here.common_dir, main.commit, tip):
            detail = f"putting it on {main.shown} would rewrite commits that {repo_paths.show(holder.short)} has too"
            may_be_base = not ancestry.contains(here.common_dir, tip, branch.commit)
            raise NotLanded(Reason.REMOTE, detail, _fix(branch, main, holder.short if may_be_base else ""))


def _holders(here: Checkout, branch: Branch, main: Branch, pattern: str) -> list[str]:
    """The refs that contain an unmerged commit of the branch."""
    last = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    unmerged = commit_lists.parents(here.common_dir, branch.commit, f"^{last}", f"^{main.commit}")
    oldest = [commit for commit, parents in unmerged.items() if unmerged.keys().isdisjoint(parents)]
    if not oldest:
        return []
    return list(ref_lists.tips(here.common_dir, pattern, containing=oldest))


def _fix(branch: Branch, main: Branch, other_base: str) -> str:
    name = texts.shell_operand(branch.name)
    fix = f"To merge {main.shown} into it instead: synapse-git land --pr --merge {name}"
    if other_base:
        fix += f"    For another base: synapse-git land --pr --into {texts.shell(other_base)} {name}"
    return fix
