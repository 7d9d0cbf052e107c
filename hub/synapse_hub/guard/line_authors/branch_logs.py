"""The tips of a repository's branches, and how they got there. All functions may raise `CheckoutError`."""

from __future__ import annotations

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
    """``action`` has moved a branch to ``commit``."""

    commit: Commit
    action: ReflogMessage


def tips(common_dir: str) -> Mapping[str, str]:
    """The commit of each branch. Starts Git only if a branch may have changed since the last time."""
    folders = tuple((folder, written_at(folder), *names) for folder, _, names in os.walk(f"{common_dir}/refs/heads"))
    return _listed(common_dir, (refs.branches_stamp(common_dir), folders))


def reflog(root: str, branch: str) -> list[BranchLogEntry]:
    """The latest entries, newest first. Empty for a branch that is deleted or has no reflog."""
    entries = reflogs.described(root, f"refs/heads/{branch}", limit=_MAX_ENTRIES)
    return [BranchLogEntry(commit, ReflogMessage.parse(message)) for commit, message in entries]


def committed_since(root: str, branch: str, at: float) -> list[str]:
    """The commits that were made on ``branch`` since that Unix time, newest first, even if it has dropped them."""
    made = (commit for commit, action in reflog(root, branch) if action.verb == "commit")
    return [commit.id for commit in made if commit.committed_at >= int(at)]


def originals(log: list[BranchLogEntry], commit: Commit) -> list[str]:
    """The commits from which rebases and amends have made ``commit``; itself, if ``log`` does not tell.

    Their makers own its content. Whoever has only rebased it does not.
    """
    ids = [entry.commit.id for entry in log]
    start = ids.index(commit.id) if commit.id in ids else 0
    found = []
    for at, (earlier, action) in enumerate(log[start:], start):
        if action.verb == "commit" and (earlier.authored, earlier.subject) == (commit.authored, commit.subject):
            found.append(earlier.id)
            if action.step != "amend" or at + 1 == len(log):
                return found
            commit = log[at + 1].commit
    return [*found, commit.id]


@lru_cache(maxsize=32)
def _listed(common_dir: str, _stamp: object) -> Mapping[str, str]:
    repository = git.Access(git.scrubbed(os.environ), ("--git-dir", common_dir))
    return {ref.removeprefix("refs/heads/"): tip for ref, tip in ref_lists.tips(repository, "refs/heads").items()}
