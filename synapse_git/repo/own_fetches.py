"""Find the commits that `tidy` or `land` has fetched, and that the user may never have seen.

``git push --force-with-lease`` overwrites whatever the remote-tracking ref has, and takes that for seen. Say Bob amends
his pushed commit while Ana pushes on top of it. Git rejects his push as stale, unless `tidy` has fetched her commit
meanwhile. So our fetches are marked in the reflog, and the ``pre-push`` hook asks `unseen`.
"""

from itertools import takewhile

from synapse_git.repo import commit_lists, git, partial_clones, ref_lists, reflogs
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.remotes import RemoteBranch

REFLOG_ACTION = "fetch for synapse-git"
"""The value of ``GIT_REFLOG_ACTION`` for our fetches. Git begins their reflog messages with it."""

# The reflog messages that `land` leaves on a branch. In the branch's own worktree, they are Git's usual ones.
_LANDING = ("land: ", "rebase", "merge ")
# Only the newest tips of the local branches are searched, so that they fit on a command line.
_MAX_TIPS = 2000


def unseen(here: Checkout, branch: RemoteBranch, old: str, new: str, *, is_detached: bool) -> list[Commit]:
    """List the commits that a push drops, that only our fetches have brought, and that no local branch has ever had.

    The push moves ``branch`` from the commit ``old`` to ``new``, which is '' for a deletion. ``is_detached`` means that
    it sends a detached HEAD, whose history then counts like a branch's. Raises: CheckoutError.
    """
    root = here.root
    log = reflogs.of(root, branch.ref)
    ours = [*takewhile(lambda move: move.message.startswith(f"{REFLOG_ACTION}:"), log)]
    if not ours or ours[0].commit != old:
        return []
    # Ask Git for the tip before our fetches: `git clone` logs nothing, so that tip may have no entry of its own.
    before = git.commit_id(root, f"{branch.ref}@{{{len(ours)}}}")
    # A deleted branch loses nothing that it has in common with another remote branch.
    kept = [new] if new else [f"--exclude={branch.short}", "--remotes"]
    dropped = [old, "--not", *filter(None, [before]), *kept]
    if commit_lists.is_empty(root, *dropped):
        return []
    seen = _local_tips(root, new, fetched_at=ours[-1].at, with_head=is_detached)
    commits = commit_lists.describe(root, *dropped, *seen)
    # A commit of which the push has a copy, as after a cherry-pick, is not lost.
    if commits and new:
        with partial_clones.skipping_missing_objects(here.common_dir):
            without_copy = set(commit_lists.ids(root, *commit_lists.not_copied(old, new)))
            return [commit for commit in commits if commit.id in without_copy]
    return commits


def _local_tips(root: str, pushed: str, *, fetched_at: int, with_head: bool) -> list[str]:
    """List the present and former tips of the local branches, whose commits count as seen.

    `land` checks out what it has fetched, and rebases a branch onto it, without showing those commits to anybody. So
    HEAD, and a branch that was rebased or merged since ``fetched_at``, count only if they are what is ``pushed``.
    """
    tips = ref_lists.tips(root, LOCAL)
    if with_head:
        tips["HEAD"] = pushed
    logs = reflogs.read(root, tips)
    present, moves = [], []
    for name, tip in tips.items():
        has_landed = any(move.message.startswith(_LANDING) and move.at >= fetched_at for move in logs[name])
        if tip == pushed or not has_landed:
            present.append(tip)
            moves += logs[name]
    moves.sort(key=lambda move: move.at, reverse=True)
    return [*dict.fromkeys([*present, *(move.commit for move in moves)])][:_MAX_TIPS]
