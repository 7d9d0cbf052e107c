"""Check the commit at which `split` or `new` starts a branch.

The changes to move may conflict with that commit, or the commit may bring unmerged commits into the new branch.
"""

from collections.abc import Iterator

from synapse_git.base import texts
from synapse_git.changes.commit import committing as commit
from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.isolation.alone import own_changes
from synapse_git.isolation.split import rebased_changes
from synapse_git.isolation.split.moving import Obstacle
from synapse_git.merging import inherited_commits
from synapse_git.repo import bases, checkout, refs
from synapse_git.repo.branch_refs import LOCAL


def obstacles(work: CheckoutChanges, writer: str, start: str, shown: str) -> Iterator[Obstacle]:
    """Yield the files in which the changes of ``writer``, an agent or the user, conflict with the commit ``start``.

    ``shown`` is the name by which the user has given that commit. Raises: CheckoutError.
    """
    for part in commit.parts(work.files(), written_by(writer)):
        if index.file_at(work.tree, start, part.file.path) == part.file.base:
            continue
        content = own_changes.change_of(part, written_by(writer)).content
        if rebased_changes.content_on(start, work, part.file, content) is None:
            yield Obstacle(part.file.path, detail=f"the changes conflict with the version in {texts.safe(shown)}")


def commits_along(root: str, verb: str) -> str:
    """Return a note about the unmerged commits that the new branch at ``root`` starts with, or '' if there are none.

    ``verb`` is the command that has created the branch. Raises: CheckoutError.
    """
    git_dir = checkout.at(root)
    common_dir, ref, tip = refs.common_dir(git_dir), LOCAL + refs.branch(git_dir), refs.head(git_dir)
    # The "mainline" is the long-lived branch, such as main, that the new branch is based on. `published` is its
    # remote-tracking ref, or its local ref if it has no other.
    mainline = bases.read(common_dir).of(ref, tip).line
    base = mainline.published
    commits = inherited_commits.unmerged(common_dir, ref, tip, base.name, base.commit)
    if not commits:
        return ""
    # The branch may have both the user's unpushed commits on main and a feature's commits on top of them. The unpushed
    # commits are usually wanted, so report only the feature's.
    beyond_main = [commit for commit in commits if not commit.is_of_base]
    if mainline.local and 0 < len(beyond_main) < len(commits):
        base, commits = mainline.local, beyond_main
    sources = " and ".join(map(texts.safe, inherited_commits.by_source(commits))) or "HEAD"
    start = texts.shell(base.short)
    rebase = f"git -C {texts.shell(root)} rebase --autostash --onto {start} {tip[:12]}"
    return (
        f"the branch has {texts.count(len(commits), 'commit')} that {texts.safe(base.short)} lacks, "
        f"from {sources}: {inherited_commits.named(commits)}. Such commits land with it, and "
        f"`{verb} --from {start}` starts without them. To drop them now: {rebase}"
    )
