"""Keep a rebase or a merge from overwriting an ignored file, which Git does without asking. Start at `protect`."""

import os
from collections.abc import Collection, Iterator

from synapse_git.base import path_lists, repo_paths
from synapse_git.landing.model import branches, uncommitted_files
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.repo import ancestry, commit_logs, git
from synapse_git.repo.checkout import Checkout


def protect(here: Checkout, branch: Branch, main: Branch, last: str) -> None:
    """Raise NotLanded if combining the branch with main would overwrite an untracked or ignored file in its worktree.

    The commit ``last`` and its ancestors are not rebased or merged again. Raises: CheckoutError.
    """
    # A rebase writes each commit in turn, so a file also counts if a later commit deletes or moves it again.
    own_commits = (branch.commit, f"^{main.commit}", f"^{last}")
    added_by_branch = {*commit_logs.paths(here.common_dir, *own_commits, only="A", with_merges=True)}
    base = ancestry.merge_base(here.common_dir, branch.commit, last) or last
    added_by_main = _added(here, base, main.commit)
    written = {*commit_logs.paths(here.common_dir, *own_commits), *_added(here, branch.commit, main.commit)}
    written.update(_relocated(branch.root, base, added_by_branch, main.commit, added_by_main))
    written.update(_relocated(branch.root, base, added_by_main, branch.commit, added_by_branch))
    uncommitted = uncommitted_files.blocking(branch.root, written)
    if uncommitted and (paths := uncommitted_files.untracked(branch.root, uncommitted)):
        names = path_lists.few(paths)
        detail = f"combining it with {main.shown} would overwrite untracked files in its worktree: {names}"
        raise NotLanded(Reason.IN_THE_WAY, detail, "Move them away, then land again", paths=paths)


def _relocated(root: str, base: str, added: Collection[str], other: str, other_added: Collection[str]) -> Iterator[str]:
    """Yield the paths to which Git may move the files that one side has ``added`` since the commit ``base``.

    Say one side adds old/x, and the ``other`` side renames old to new. Git then writes new/x, which neither side has.
    Which rename Git detects depends on its version and settings. So if a folder is gone on the other side, each folder
    that has got files there counts as its possible new name.
    """
    if not added or not other_added:
        return
    gone = _folders(root, base) - _folders(root, other)
    filled = {*repo_paths.upwards(os.path.dirname(path)) for path in other_added}
    # A folder that is not on disk has no file to lose.
    new_names = [folder for folder in filled if os.path.isdir(f"{root}/{folder}")]
    for path in added:
        for folder in gone.intersection(repo_paths.upwards(os.path.dirname(path))):
            candidates = (os.path.join(name, path.removeprefix(f"{folder}/")) for name in new_names)
            yield from (candidate for candidate in candidates if os.path.lexists(f"{root}/{candidate}"))


def _added(here: Checkout, old: str, new: str) -> set[str]:
    return {path for path, letter in branches.changes(here, old, new).items() if letter == "A"}


def _folders(root: str, commit: str) -> set[str]:
    return set(git.output(root, "ls-tree", "-r", "-d", "-z", "--name-only", commit).split("\0")[:-1])
