"""List a clone's HEADs, branches and stashes. Functions may raise `CheckoutError`."""

from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.repo import commit_lists, operations, reflogs, refs
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.mainlines import Mainlines


class RefTip(NamedTuple):
    """A branch or a detached HEAD. ``git_dir`` is that of the checkout that has it, or ''."""

    ref: str
    commit: str
    git_dir: str = ""


class Stashed(NamedTuple):
    """A stash entry, which was made ``at`` a Unix time on the commit ``head``.

    ``trees`` are its commits of the files and of the index. ``untracked`` has its commit of untracked files, if any.
    """

    head: str
    at: float
    trees: tuple[str, ...]
    untracked: tuple[str, ...]

    @classmethod
    def of(cls, entry: Commit) -> Stashed:
        # An entry's parents are HEAD, the index and, after `git stash -u`, the untracked files.
        head, index, untracked = entry.parents[0], entry.parents[1:2], entry.parents[2:]
        return cls(head, entry.committed_at, trees=(entry.id, *index), untracked=untracked)


def head(common_dir: str, git_dir: str) -> RefTip:
    """Return the HEAD of a checkout. Its commit is '' if it has none yet."""
    branch = refs.branch(git_dir)
    ref = LOCAL + branch if branch else reflogs.head_ref(common_dir, git_dir)
    commit = refs.head(git_dir)
    # A worktree that is being made has a HEAD of zeros.
    return RefTip(ref, commit if commit.strip("0") else "", git_dir)


def tips(mainlines: Mainlines, heads: Iterable[RefTip], since: float) -> list[RefTip]:
    """List all ``heads``, and the local and fetched branches with a commit after the Unix time ``since``."""
    by_ref = {}
    for ref in mainlines.refs.values():
        is_symbolic = bool(ref.leads_to)
        if ref.committed_at > since and not is_symbolic:
            by_ref[ref.name] = RefTip(ref.name, ref.commit)
    # A HEAD replaces the entry of its branch, since it also names the checkout.
    by_ref |= {tip.ref: tip for tip in heads if tip.commit}
    return list(by_ref.values())


def stashes(common_dir: str, git_dirs: Iterable[str]) -> list[Stashed]:
    entries = list(refs.stash(common_dir))
    # What `--autostash` has put aside is not in the stash's list.
    for git_dir in git_dirs:
        entries += operations.autostashes(git_dir)
    if not entries:
        return []
    return [Stashed.of(entry) for entry in commit_lists.describe(common_dir, *entries, ancestors=False)]


def pushed(mainlines: Mainlines) -> set[str]:
    """Return the names of the remote branches to which this clone has pushed."""
    # Git may give a reflog's name in its short form, such as `origin/logo`.
    short_names = {ref.removeprefix(FETCHED) for ref, _commit in reflogs.pushes(mainlines.common_dir)}
    return {mainlines.name_of(FETCHED + short_name) for short_name in short_names}
