"""Look up the refs of a checkout as they are before a command line runs, and cache the answers for that line."""

from functools import cache

from synapse_git.repo import ancestry, commit_lists, git, ref_lists, refs, remotes


class PresentRefs:
    """A cached view of one checkout's refs. Methods may raise `CheckoutError`.

    Attributes:
        branch: the current branch, or '' for a detached HEAD.
        head: the commit at HEAD, or '' before the first commit.
    """

    def __init__(self, root: str, git_dir: str) -> None:
        self.root = root
        self.branch = refs.branch(git_dir)
        self.head = refs.head(git_dir)
        self._commit_id = cache(git.commit_id)
        self._output = cache(git.output)
        self._merge_base = cache(ancestry.merge_base)
        self._ids = cache(commit_lists.ids)
        self._push_ref = cache(ref_lists.push_ref)

    def commit(self, revision: str) -> str:
        """Return the commit that ``revision`` names, or '' if there is none."""
        if revision in ("HEAD", f"refs/heads/{self.branch}"):
            return self.head
        return self._commit_id(self.root, revision)

    def full_name(self, revision: str) -> str:
        """Return the full name of the ref that a name like ``@{-1}`` or ``main@{upstream}`` stands for, or ''."""
        name = self._output(
            self.root, "rev-parse", "--verify", "--quiet", "--symbolic-full-name", revision, ok=(0, 1, 128)
        )
        return name if name.startswith("refs/") else ""

    def merge_base(self, ours: str, theirs: str) -> str:
        return self._merge_base(self.root, ours, theirs, missing="empty")

    def listed(self, *revisions: str) -> list[str]:
        """Return the commits that ``git cherry-pick`` would take for these revisions and ranges."""
        return list(self._ids(self.root, *revisions, untrusted=True, ancestors=False, missing="empty"))

    def fetched_ref(self, branch: str) -> str:
        """Return the remote-tracking ref from which ``git switch`` would create ``branch``. The ref may not exist."""
        at_origin = f"refs/remotes/origin/{branch}"
        if self.commit(at_origin):
            return at_origin
        return f"refs/remotes/{remotes.primary(self.root)}/{branch}"

    def push_ref(self, branch: str) -> str:
        """Return the remote branch to which a bare ``git push`` sends ``branch``, or '' if Git's settings name none."""
        return self._push_ref(self.root, branch or "HEAD")
