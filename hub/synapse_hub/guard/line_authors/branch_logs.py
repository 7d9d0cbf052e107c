"""Read the tips of a repository's branches, and their reflogs. All functions may raise `CheckoutError`."""

import os
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base.files import written_at
from synapse_git.repo import git, ref_lists, reflogs, refs
from synapse_git.repo.commit_lists import Commit
from synapse_hub.checkouts.head_moves import ReflogMessage

_MAX_ENTRIES = 200


class BranchLogEntry(NamedTuple):
    """One entry of a branch's reflog: ``action`` moved the branch to ``commit``."""

    commit: Commit
    action: ReflogMessage


def tips(common_dir: str) -> Mapping[str, str]:
    """Return each branch's commit id. This runs Git only if a branch may have changed since the last call."""
    folders = tuple((folder, written_at(folder), *names) for folder, _, names in os.walk(f"{common_dir}/refs/heads"))
    return _cached_tips(common_dir, (refs.branches_stamp(common_dir), folders))


def reflog(root: str, branch: str) -> list[BranchLogEntry]:
    """Return the branch's latest reflog entries, newest first. A deleted branch, or one without a reflog, has none."""
    entries = reflogs.described(root, f"refs/heads/{branch}", limit=_MAX_ENTRIES)
    return [BranchLogEntry(commit, ReflogMessage.parse(message)) for commit, message in entries]


def committed_since(root: str, branch: str, at: float) -> list[str]:
    """Return the commits made on ``branch`` since the Unix time ``at``, newest first.

    This includes commits that the branch has since dropped.
    """
    made = (commit for commit, action in reflog(root, branch) if action.verb == "commit")
    return [commit.id for commit in made if commit.committed_at >= int(at)]


def originals(log: list[BranchLogEntry], commit: Commit) -> list[str]:
    """Trace ``commit`` back through rebases and amends, and return the commits from which it was made.

    Whoever made those commits owns the content, and somebody who only rebased them does not. If ``log`` does not show
    the origin, return the id of ``commit`` itself.
    """
    ids = [entry.commit.id for entry in log]
    start = ids.index(commit.id) if commit.id in ids else 0
    original_ids = []
    for index, (earlier, action) in enumerate(log[start:], start):
        # A rebase keeps the author, the date and the subject, so these identify the original commit.
        if action.verb == "commit" and (earlier.authored, earlier.subject) == (commit.authored, commit.subject):
            original_ids.append(earlier.id)
            if action.step != "amend" or index + 1 == len(log):
                return original_ids
            # Continue with the commit that was amended, which is the next older entry.
            commit = log[index + 1].commit
    return [*original_ids, commit.id]


@lru_cache(maxsize=32)
def _cached_tips(common_dir: str, _stamp: object) -> Mapping[str, str]:
    """List the branch tips. ``_stamp`` is only part of the cache key, and changes when a branch may have changed."""
    repository = git.Access(git.scrubbed(os.environ), ("--git-dir", common_dir))
    return {ref.removeprefix("refs/heads/"): tip for ref, tip in ref_lists.tips(repository, "refs/heads").items()}
