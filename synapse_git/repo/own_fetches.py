"""Find the commits that `tidy` or `land` has fetched, and that the user may never have seen.

``git push --force-with-lease`` overwrites whatever the remote-tracking ref has, and takes that for seen. Say Bob amends
his pushed commit while Ana pushes on top of it. Git rejects his push as stale, unless `tidy` has fetched her commit
meanwhile. So our fetches are marked in the reflog, and the ``pre-push`` hook asks `unseen`.
"""

from itertools import takewhile
from typing import NamedTuple

from synapse_git.repo import commit_lists, git, partial_clones, ref_lists, reflogs
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.reflogs import RefMove
from synapse_git.repo.remotes import RemoteBranch

REFLOG_ACTION = "fetch for synapse-git"
"""The value of ``GIT_REFLOG_ACTION`` for our fetches. Git begins their reflog messages with it."""

# The reflog messages that `land` leaves on a branch. In the branch's own worktree, they are Git's usual ones.
_LANDING = ("land: ", "rebase", "merge ")
# Only the newest tips of the local branches are searched, so that they fit on a command line.
_MAX_TIPS = 2000


class _OwnFetches(NamedTuple):
    """Our fetches since the user's last one. ``before`` is the ref's earlier commit, or '' if it is new."""

    before: str
    began_at: int


def unseen(here: Checkout, branch: RemoteBranch, old: str, new: str, *, is_detached: bool) -> list[Commit]:
    """List the commits that a push drops, that only our fetches have brought, and that no local branch has ever had.

    The push moves ``branch`` from the commit ``old`` to ``new``, which is '' for a deletion. ``is_detached`` means that
    it sends a detached HEAD, whose history then counts like a branch's. Raises: CheckoutError.
    """
    fetches = _latest_own_fetches(here.root, branch, old)
    if not fetches:
        return []
    # A deleted branch loses nothing that it has in common with another remote branch.
    remaining = [new] if new else [f"--exclude={branch.short}", "--remotes"]
    fetched_by_user = [fetches.before] if fetches.before else []
    if commit_lists.is_empty(here.root, *_range(old, without=fetched_by_user + remaining)):
        return []
    had_locally = _local_tips(here.root, new, fetched_at=fetches.began_at, with_head=is_detached)
    dropped = commit_lists.describe(here.root, *_range(old, without=fetched_by_user + remaining + had_locally))
    return _without_copies(here, dropped, old, new)


def _range(tip: str, without: list[str]) -> list[str]:
    """Return the arguments of ``git rev-list`` for the history of ``tip``, less that of some other revisions."""
    return [tip, "--not", *without]


def _latest_own_fetches(root: str, branch: RemoteBranch, tip: str) -> _OwnFetches | None:
    """Return the fetches that have moved a remote-tracking ref to ``tip``, if they were ours."""
    newest_first = reflogs.of(root, branch.ref)
    ours = list(takewhile(lambda move: move.message.startswith(f"{REFLOG_ACTION}:"), newest_first))
    if not ours or ours[0].commit != tip:
        return None
    # Ask Git for the earlier tip, as in `origin/x@{2}`. `git clone` logs nothing, so it may have no entry of its own.
    steps_back = "@{" + str(len(ours)) + "}"
    return _OwnFetches(before=git.commit_id(root, branch.ref + steps_back), began_at=ours[-1].at)


def _without_copies(here: Checkout, dropped: list[Commit], old: str, new: str) -> list[Commit]:
    """Leave out the commits of which the push has a copy, as after a cherry-pick. Those are not lost."""
    if not dropped or not new:
        return dropped
    with partial_clones.skipping_missing_objects(here.common_dir):
        not_copied = set(commit_lists.ids(here.root, *commit_lists.not_copied(old, new)))
        return [commit for commit in dropped if commit.id in not_copied]
    # A partial clone could not compare the commits.
    return dropped


def _local_tips(root: str, pushed: str, *, fetched_at: int, with_head: bool) -> list[str]:
    """List the present and then the former tips of the local branches whose commits the user has seen."""
    tips = ref_lists.tips(root, LOCAL)
    if with_head:
        tips["HEAD"] = pushed
    logs = reflogs.read(root, tips)
    # `land` rebases a branch onto what it has fetched, without showing those commits to anybody. So a branch that was
    # rebased or merged since the fetch counts only if the user is pushing it.
    seen = [name for name, tip in tips.items() if tip == pushed or not _has_landed(logs[name], since=fetched_at)]
    present = [tips[name] for name in seen]
    newest_moves_first = sorted((*logs[name] for name in seen), key=lambda move: move.at, reverse=True)
    without_duplicates = dict.fromkeys(present + [move.commit for move in newest_moves_first])
    return list(without_duplicates)[:_MAX_TIPS]


def _has_landed(log: list[RefMove], since: int) -> bool:
    return any(move.message.startswith(_LANDING) and move.at >= since for move in log)
