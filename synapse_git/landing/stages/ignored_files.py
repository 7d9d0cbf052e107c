"""Keep a rebase or a merge from overwriting an ignored file, which Git does without asking. Start at `protect`."""

import os
from collections.abc import Collection, Iterator
from typing import NamedTuple

from synapse_git.base import path_lists, repo_paths
from synapse_git.landing.model import branches, uncommitted_files
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.repo import ancestry, commit_logs, git
from synapse_git.repo.checkout import Checkout


class _Side(NamedTuple):
    """One of the two branches: its tip, and the files that it has added since their common base."""

    commit: str
    added: Collection[str]


def protect(here: Checkout, branch: Branch, main: Branch, last: str) -> None:
    """Raise NotLanded if combining the branch with main would overwrite an untracked or ignored file in its worktree.

    The commit ``last`` and its ancestors are not rebased or merged again. Raises: CheckoutError.
    """
    to_be_written = _paths_to_be_written(here, branch, main, last)
    in_the_way = uncommitted_files.blocking(branch.root, to_be_written)
    if not in_the_way:
        return
    if untracked := uncommitted_files.untracked(branch.root, in_the_way):
        names = path_lists.few(untracked)
        detail = f"combining it with {main.shown} would overwrite untracked files in its worktree: {names}"
        raise NotLanded(Reason.IN_THE_WAY, detail, "Move them away, then land again", paths=untracked)


def _paths_to_be_written(here: Checkout, branch: Branch, main: Branch, last: str) -> set[str]:
    """Return the paths that Git may write while it combines the branch with main."""
    # A rebase writes each commit in turn, so a file also counts if a later commit deletes or moves it again.
    own_commits = (branch.commit, f"^{main.commit}", f"^{last}")
    changed_by_branch = commit_logs.paths(here.common_dir, *own_commits)
    only_in_main = _added(here, branch.commit, main.commit)

    base = ancestry.merge_base(here.common_dir, branch.commit, last) or last
    added_by_branch = set(commit_logs.paths(here.common_dir, *own_commits, only="A", with_merges=True))
    branch_side = _Side(branch.commit, added_by_branch)
    main_side = _Side(main.commit, _added(here, base, main.commit))
    moved_by_main = _in_renamed_folders(branch.root, base, adding=branch_side, renaming=main_side)
    moved_by_branch = _in_renamed_folders(branch.root, base, adding=main_side, renaming=branch_side)
    return {*changed_by_branch, *only_in_main, *moved_by_main, *moved_by_branch}


def _in_renamed_folders(root: str, base: str, *, adding: _Side, renaming: _Side) -> Iterator[str]:
    """Yield the paths on disk to which Git may move one side's new files, because the other side renamed their folder.

    Say one side adds old/x, and the other side renames old to new. Git then writes new/x, which neither side has.
    Which rename Git detects depends on its version and settings. So if a folder is gone on the renaming side, each
    folder that has got files there counts as its possible new name.
    """
    if not adding.added or not renaming.added:
        return
    vanished_folders = _folders(root, base) - _folders(root, renaming.commit)
    folders_with_new_files = {*_folders_above(path) for path in renaming.added}
    # A folder that is not on disk has no file to lose.
    new_folders = [folder for folder in folders_with_new_files if os.path.isdir(f"{root}/{folder}")]
    for path in adding.added:
        for old_folder in vanished_folders.intersection(_folders_above(path)):
            within_folder = path.removeprefix(f"{old_folder}/")
            for new_folder in new_folders:
                new_path = os.path.join(new_folder, within_folder)
                if os.path.lexists(f"{root}/{new_path}"):
                    yield new_path


def _folders_above(path: str) -> Iterator[str]:
    return repo_paths.upwards(os.path.dirname(path))


def _added(here: Checkout, old: str, new: str) -> set[str]:
    return {path for path, letter in branches.changes(here, old, new).items() if letter == "A"}


def _folders(root: str, commit: str) -> set[str]:
    return set(git.output(root, "ls-tree", "-r", "-d", "-z", "--name-only", commit).split("\0")[:-1])
