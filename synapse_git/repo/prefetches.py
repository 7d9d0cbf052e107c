"""Keep and read the result of a fetch that the user has not asked for.

Such a fetch must not move ``origin/main``. ``git push --force-with-lease`` takes that ref for what the user has seen,
and would erase a colleague's commit. So the fetch writes below ``refs/prefetch/``.

The prefetched commit counts only until the next ordinary fetch, since main may have been rewound in between. Git keeps
no time for a ref, and clocks can be wrong. So the ref's name ends in a digest of what an ordinary fetch changes: the
remote-tracking ref, and the FETCH_HEAD files. After such a fetch, `tip` looks for another name, and finds nothing.

Functions may raise `CheckoutError`.
"""

from synapse_git.base import digests, files
from synapse_git.repo import checkout, git
from synapse_git.repo.branch_refs import Ref
from synapse_git.repo.mainlines import Mainlines
from synapse_git.repo.remotes import RemoteBranch

REFS = "refs/prefetch/synapse"


def folder(branch: RemoteBranch) -> str:
    """Return the folder that has the branch's prefetched refs, including the outdated ones."""
    return f"{REFS}/{branch.short}"


def current_ref(mainlines: Mainlines, branch: RemoteBranch) -> str:
    """Return the ref that a prefetch of ``branch`` must write if it starts now."""
    tracking = mainlines.refs.get(branch.ref)
    fetched_commit = tracking.commit if tracking else ""
    git_dirs = checkout.all_git_dirs(mainlines.common_dir)
    fetched_at = max(files.written_at(f"{git_dir}/FETCH_HEAD") for git_dir in git_dirs)
    digest = digests.of("sha256", f"{fetched_commit} {fetched_at}".encode()).hex()
    return f"{folder(branch)}/{digest[:12]}"


def tip(mainlines: Mainlines, branch: RemoteBranch) -> Ref | None:
    """Return the remote-tracking ref, with the prefetched commit if a prefetch has run since the last ordinary fetch.

    Return None if there is neither a remote-tracking ref nor such a prefetch.
    """
    if commit := git.commit_id(mainlines.common_dir, current_ref(mainlines, branch)):
        return Ref(branch.ref, commit, committed_at=0.0, leads_to="", upstream="")
    return mainlines.refs.get(branch.ref)


def newest(mainlines: Mainlines, ref: Ref) -> Ref:
    """Return the `tip` for a remote-tracking ``ref``. Return any other ref unchanged."""
    branch = mainlines.remote_branch(ref.name)
    if not branch:
        return ref
    return tip(mainlines, branch) or ref
