"""Refuse to rebase or squash a branch whose commits are also part of a tag or another unmerged remote branch."""

from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations.remote_view import RemoteView
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.merging import merged_branches
from synapse_git.repo import ancestry, commit_lists, git, ref_lists, remotes
from synapse_git.repo.checkout import Checkout


def check_tags(here: Checkout, branch: Branch, main: Branch) -> None:
    """Refuse the branch if a tag contains one of its unmerged commits. Raises: NotLanded, CheckoutError."""
    if tags := _refs_sharing_commits(here, branch, main, "refs/tags"):
        tag = repo_paths.show(tags[0].removeprefix("refs/tags/"))
        detail = f"the tag {tag} holds commits of it that {main.shown} lacks, so it may belong to a release"
        raise NotLanded(Reason.REMOTE, detail, _advice(branch, main, "BRANCH"))


def check_remote_branches(here: Checkout, branch: Branch, main: Branch, pushed_as: str, view: RemoteView) -> None:
    """Refuse the branch if it shares unmerged commits with another remote branch, as in a stack of pull requests.

    ``pushed_as`` is the branch's own name on the remote. Raises: NotLanded, CheckoutError.
    """
    for ref in _refs_sharing_commits(here, branch, main, "refs/remotes"):
        other_branch = remotes.parse(here.common_dir, ref)
        if other_branch is None or other_branch.name in (pushed_as, "HEAD"):
            continue
        # If the remote cannot be reached, use the state from the last fetch.
        with suppress(NotLanded):
            view.fetch(other_branch)
        tip = git.commit_id(here.common_dir, ref)
        # Check again, because the fetch may have moved or deleted the ref.
        if not tip or not _refs_sharing_commits(here, branch, main, ref):
            continue
        if not merged_branches.has_changes_of(here.common_dir, main.commit, tip):
            detail = (
                f"putting it on {main.shown} would rewrite commits that {repo_paths.show(other_branch.short)} has too"
            )
            may_be_base = not ancestry.contains(here.common_dir, tip, branch.commit)
            raise NotLanded(Reason.REMOTE, detail, _advice(branch, main, other_branch.short if may_be_base else ""))


def _refs_sharing_commits(here: Checkout, branch: Branch, main: Branch, pattern: str) -> list[str]:
    """Return the refs that match ``pattern`` and contain an unmerged commit of the branch."""
    last = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    # `last` is the branch's last commit whose changes main has, possibly from a squash or a rebase.
    unmerged = commit_lists.parents(here.common_dir, branch.commit, f"^{last}", f"^{main.commit}")
    oldest = [commit for commit, parents in unmerged.items() if unmerged.keys().isdisjoint(parents)]
    if not oldest:
        return []
    return list(ref_lists.tips(here.common_dir, pattern, containing=oldest))


def _advice(branch: Branch, main: Branch, other_base: str) -> str:
    name = texts.shell_operand(branch.name)
    fix = f"To merge {main.shown} into it instead: synapse-git land --pr --merge {name}"
    if other_base:
        fix += f"    For another base: synapse-git land --pr --into {texts.shell(other_base)} {name}"
    return fix
