"""Check whether a branch was started in this clone, or is a copy of a remote branch or pull request.

A copy may be a colleague's branch that was checked out for review. ``land --pr --all`` skips such a branch rather than
push it.
"""

import re
from collections.abc import Mapping, Sequence

from synapse_git.base import repo_paths
from synapse_git.landing.destinations import pushed_commits
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.model import own_commits
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import ancestry, git, reflogs, remotes
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.reflogs import RefMove

# Matches reflog messages that mention a fetch, `FETCH_HEAD`, or a pull request's ref such as `pull/12`.
_FETCHED = re.compile(r"fetch\b|.*\bFETCH_HEAD\b|.*\b(pull|pr|mr|merge-requests)/\d+\b")


def why_not_own(here: Checkout, branch: Branch, main: Branch, target: Target, env: Mapping[str, str]) -> str:
    """Return why the branch may be a copy, or '' if it was started here. Raises: CheckoutError.

    ``env`` is the user's environment.
    """
    if branch.is_detached:
        return ""
    log = reflogs.of(here.common_dir, branch.ref)
    starting_moves = own_commits.before_first_commit(log)
    if reflogs.created_from(log) == "HEAD":
        # The branch's own reflog does not say where HEAD was, so add the entry of HEAD's reflog at which the work
        # began.
        starting_moves += own_commits.start_of_head(here.common_dir, branch)
    for remote in remotes.names(here.common_dir):
        namesake = remotes.RemoteBranch(remote, branch.name)
        if _was_taken_from(here.common_dir, starting_moves, namesake):
            return f"it began as a copy of {repo_paths.show(namesake.short)}"
    tracked = remotes.setting(here.common_dir, f"branch.{branch.name}.merge")
    if tracked.startswith(("refs/pull/", "refs/merge-requests/")):
        return "it began as a copy of a pull request"
    for move in starting_moves:
        unmerged = f"{main.commit}..{move.commit}"
        is_fetched = bool(_FETCHED.match(move.message)) and not _is_on_main(here, main, move.commit)
        # Ignore a colleague's commits that are on a remote branch. They only mean that this branch is stacked on that
        # one.
        if is_fetched or pushed_commits.by_others(here, env, unmerged, "--not", "--remotes"):
            return "it began as a copy of a fetched branch or pull request"
    # The remote branch to push to already exists, and the reflog does not show how the local branch was created.
    if target.tip and not reflogs.created_from(log):
        return f"it may be a copy of {repo_paths.show(target.short)}, since its reflog does not show that it began here"
    return ""


def _was_taken_from(common_dir: str, starting_moves: Sequence[RefMove], source: remotes.RemoteBranch) -> bool:
    """Return true if one of the reflog entries names ``source``, or is at a commit that was fetched from it."""
    if any(move.message.endswith((f" {source.short}", f" {source.ref}")) for move in starting_moves):
        return True
    log = reflogs.of(common_dir, source.ref)
    fetched = {move.commit for move in log if move.message != "update by push"}
    # `git clone` writes no reflog entry for the refs that it fetches. So also look up the value that the ref had before
    # its oldest entry.
    oldest = f"{source.ref}@{{{len(log)}}}" if log else source.ref
    fetched.update(git.output(common_dir, "rev-parse", "--quiet", "--verify", oldest, ok=(0, 1, 128)).split())
    return any(move.commit in fetched for move in starting_moves)


def _is_on_main(here: Checkout, main: Branch, commit: str) -> bool:
    return ancestry.contains(here.common_dir, main.commit, commit)
