"""List the pushed branches that Git cannot merge into their base, as items that need the user's attention.

A host such as GitHub refuses to merge such a pull request even if only the changelog conflicts. By then, the agent that
pushed the branch has often finished.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.merging import merged_branches
from synapse_git.protocol.items import Item, Kind
from synapse_git.repo import branch_refs, checkout, commit_lists, git_config, pushed_branches
from synapse_git.repo.bases import REMEMBERED_KEY, Bases
from synapse_git.repo.branch_refs import FETCHED, LOCAL, Ref
from synapse_git.repo.mainlines import Mainlines
from synapse_git.views import marks
lazy from synapse_git.merging import inherited_commits, trial_merge


class _PushedBranch(NamedTuple):
    local: Ref
    pushed: Ref
    base: Ref


def by_branch(repository: str, roots: Mapping[str, str]) -> dict[str, Item]:
    """Return an item for each unmergeable pushed branch, by branch name.

    ``roots`` maps a branch's name to the root of its worktree. Raises: CheckoutError.
    """
    known = Bases(Mainlines(repository, branch_refs.read(repository, LOCAL, FETCHED)))
    candidates = [*_pushed_branches(known, roots)]
    if not candidates:
        return {}
    pairs = [(branch.pushed.commit, branch.base.commit) for branch in candidates]
    directory, items = checkout.work_tree(repository, os.environ), {}
    conflicts = trial_merge.conflicting_paths(directory, repository, git_config.cached(repository).settings, pairs)
    for branch, paths in zip(candidates, conflicts, strict=True):
        if paths and not _is_merged(known, branch) and _is_own_proposal(known, branch):
            items[branch.local.short] = _item(repository, roots.get(branch.local.short, ""), branch, paths)
    return items


def _pushed_branches(known: Bases, roots: Mapping[str, str]) -> Iterator[_PushedBranch]:
    """Yield the pushed branches that have a worktree or a recent commit, and whose base is known for certain."""
    mainlines = known.mainlines
    for local in mainlines.refs.values():
        if not local.name.startswith(LOCAL) or not (local.is_recent or local.short in roots):
            continue
        remote_branch = pushed_branches.find(known, local.short)
        if remote_branch is None or remote_branch.ref not in mainlines.refs:
            continue
        # Prefer the base that is stored for the branch in Git's configuration. Use the inferred base only if it is the
        # sole candidate (`is_clear`), and exists on the remote.
        inferred = known.of(local.name, local.commit)
        stored = mainlines.refs.get(FETCHED + mainlines.setting(local.short, REMEMBERED_KEY))
        if base := stored or (inferred.is_clear and inferred.line.remote):
            yield _PushedBranch(local, mainlines.refs[remote_branch.ref], base)


def _is_merged(known: Bases, branch: _PushedBranch) -> bool:
    """Return true if the base already has the branch's changes, on the remote or through a local `synapse-git land`.

    Merging such a branch a second time often conflicts, but that needs no report.
    """
    bases = [branch.base, *known.of(branch.local.name, branch.local.commit).line.refs]
    common_dir = known.mainlines.common_dir
    tips = {branch.pushed.commit, branch.local.commit}
    return any(merged_branches.has_changes_of(common_dir, base.commit, tip) for base in bases for tip in tips)


def _is_own_proposal(known: Bases, branch: _PushedBranch) -> bool:
    """Return true unless the branch is a copy of somebody else's branch, or is stacked on another pushed branch.

    The other branch may be the real base of a stacked branch.
    """
    local, _, base = branch
    commits = inherited_commits.unmerged(known.mainlines.common_dir, local.name, local.commit, base.name, base.commit)
    return not known.origins.is_copy(local.name) and not any(commit.is_pushed for commit in commits)


def _item(repository: str, root: str, branch: _PushedBranch, paths: Sequence[str]) -> Item:
    local, pushed, base = branch
    name, files = repo_paths.show(local.short), path_lists.few(paths)
    text = f"{name} is pushed, but conflicts with {repo_paths.show(base.short)} in {files}"
    if unpushed := commit_lists.count(repository, local.commit, f"^{pushed.commit}", f"^{base.commit}"):
        text += f". It has {texts.count(unpushed, 'unpushed commit')}"
    advice = f"Update and push it: synapse-git land --pr {texts.shell_operand(local.short)}"
    key = marks.key("unmergeable push", repository, local.short)
    # The item has no marks, so `synapse-git seen` cannot dismiss it. The pull request stays blocked until somebody
    # acts.
    return Item(Kind.CONFLICT, key, max(pushed.committed_at, base.committed_at), repository, root, text, advice)
